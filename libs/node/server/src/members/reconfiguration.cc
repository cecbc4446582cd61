#include "members/reconfiguration.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "truss/server/errors.h"

namespace truss::server {
namespace {

/// As in etcd, a voter counts as connected only if it has been connected for this long.
constexpr Duration kHealthInterval = std::chrono::seconds(5);

std::size_t quorum(std::size_t voters) { return voters / 2 + 1; }

template <class Test>
std::vector<std::string> ids_unless(const std::vector<Member>& members, Test passes) {
  std::vector<std::string> ids;
  for (const Member& member : members) {
    if (!passes(member)) ids.push_back(id_text(member.id));
  }
  return ids;
}

}  // namespace

Reconfiguration::Reconfiguration(std::vector<Member> members, raft::NodeId self,
                                 const Transport& transport, MonoTime now, CompatLevel level,
                                 Logger& logger)
    : self_(self), transport_(transport), now_(now), level_(level), logger_(logger) {
  for (Member& member : members) {
    (member.is_learner ? learners_ : voters_).push_back(std::move(member));
  }
}

/// etcd 3.4.23 requires every voter to be connected. Later releases require a quorum of the
/// enlarged cluster, counting the new member as down.
Result<> Reconfiguration::may_add(bool learner) const {
  const std::size_t voters = voters_.size();
  const bool is_single_member = started() == 1 && voters == 1;
  if (!learner && !is_single_member) {
    TRUSS_TRY(require_started(started() >= quorum(voters + 1), "add"));
  }
  if (level_ == CompatLevel::k34) return require_connected(connected() == voters, "add");
  return require_connected(voters == 1 || connected() >= quorum(voters + 1), "add");
}

Result<> Reconfiguration::may_remove(raft::NodeId id) const {
  const auto target =
      std::find_if(voters_.begin(), voters_.end(), [id](const Member& m) { return m.id == id; });
  if (target == voters_.end()) return {};
  const std::size_t remaining = voters_.size() - 1;
  const std::size_t still_started = started() - (target->started() ? 1 : 0);
  TRUSS_TRY(require_started(still_started >= quorum(remaining), "remove"));
  const bool down = id != self_ && transport_.active_since(id) == MonoTime{};
  if (down) return {};
  return require_connected(connected() >= quorum(remaining) + 1, "remove");
}

/// The promoted learner is counted as an additional voter that has started.
Result<> Reconfiguration::may_promote() const {
  return require_started(started() + 1 >= quorum(voters_.size() + 1), "promote");
}

Result<> Reconfiguration::require_started(bool satisfied, std::string_view request) const {
  if (satisfied) return {};
  const auto missing = ids_unless(voters_, [](const Member& m) { return m.started(); });
  logger_.warn(
      "rejecting member " + std::string(request) +
          " request; after the change, too few voting members would be running to form a quorum",
      {{"voters", std::uint64_t{voters_.size()}}, {"not-started", missing}});
  return Unexpected(errors::member_not_enough_started());
}

Result<> Reconfiguration::require_connected(bool satisfied, std::string_view request) const {
  if (satisfied) return {};
  const auto missing = ids_unless(voters_, [this](const Member& m) { return is_connected(m); });
  logger_.warn(
      "rejecting member " + std::string(request) +
          " request; too few voters have been connected to this member for at least five seconds",
      {{"voters", std::uint64_t{voters_.size()}}, {"not-connected", missing}});
  return Unexpected(errors::unhealthy());
}

bool Reconfiguration::is_connected(const Member& voter) const {
  if (voter.id == self_) return true;
  const MonoTime active = transport_.active_since(voter.id);
  return active != MonoTime{} && active < now_ - kHealthInterval;
}

std::size_t Reconfiguration::connected() const {
  return static_cast<std::size_t>(std::count_if(
      voters_.begin(), voters_.end(), [this](const Member& m) { return is_connected(m); }));
}

std::size_t Reconfiguration::started() const {
  return static_cast<std::size_t>(
      std::count_if(voters_.begin(), voters_.end(), [](const Member& m) { return m.started(); }));
}

}  // namespace truss::server
