#include <algorithm>

#include "truss/recovery/lost_data.h"
#include "truss/rejoin/rejoin.h"

/// The part of Rejoin that examines this member's directory and finds the member in a member list.
namespace truss::rejoin {

bool Rejoin::is_marked_wiped() const {
  const auto loss = server::load_lost_data(env_.files, config_).value_or(std::nullopt);
  return loss && loss->kind == server::LostData::Kind::kWiped;
}

bool Rejoin::has_data() const {
  const bool is_kept = config_.force_new_cluster || exists(env_.files, dir_.lost_commit());
  if (is_marked_wiped() && !is_kept) return false;
  const auto names = env_.files.list(dir_.wal);
  if (!names && names.error().code != Code::kNotFound) return true;  // Startup reports the error.
  const auto is_segment = [](const std::string& name) { return name.ends_with(".wal"); };
  return (names && std::any_of(names->begin(), names->end(), is_segment)) ||
         exists(env_.files, dir_.db);
}

/// Returns whether a marker file shows that this start or an earlier one has begun a rejoin.
bool Rejoin::has_begun() const {
  return was_voter() || exists(env_.files, dir_.rejoin_as_learner());
}

bool Rejoin::was_voter() const { return exists(env_.files, dir_.rejoin_as_voter()); }

/// Returns the peer URLs that the new identity gets.
std::vector<std::string> Rejoin::own_urls() const {
  const auto initial = config_.initial_cluster.find(config_.name);
  const bool advertised =
      config_.advertise_peer_urls_given || initial == config_.initial_cluster.end();
  return advertised ? config_.advertise_peer_urls : initial->second;
}

bool Rejoin::has_own_urls(const std::vector<std::string>& peer_urls) const {
  const auto same = [&](const std::vector<std::string>& own) {
    return std::is_permutation(own.begin(), own.end(), peer_urls.begin(), peer_urls.end());
  };
  const auto initial = config_.initial_cluster.find(config_.name);
  return same(own_urls()) || (initial != config_.initial_cluster.end() && same(initial->second));
}

/// Finds this member by its peer URLs or, if it has moved, by a name that only one member has.
template <class Member>
const Member* Rejoin::find_self(const std::vector<Member>& members) const {
  const Member* named = nullptr;
  int namesakes = 0;
  for (const Member& member : members) {
    if (has_own_urls(member.peer_urls)) return &member;
    if (member.name != config_.name || member.client_urls.empty()) continue;
    named = &member;
    ++namesakes;
  }
  return namesakes == 1 ? named : nullptr;
}

/// Whether this member has used the identity. A wiped member may have lost its data before it had
/// published its initial identity.
template <class Member>
bool Rejoin::is_old_identity(const Member& member) const {
  if (!member.client_urls.empty()) return true;
  const raft::NodeId initial =
      cluster::compute_member_id(member.peer_urls, config_.initial_cluster_token);
  return raft::NodeId(member.id) == initial && is_marked_wiped();
}

template const cluster::Member* Rejoin::find_self(const std::vector<cluster::Member>&) const;
template const client::Member* Rejoin::find_self(const std::vector<client::Member>&) const;
template bool Rejoin::is_old_identity(const cluster::Member&) const;
template bool Rejoin::is_old_identity(const client::Member&) const;

}  // namespace truss::rejoin
