#include "truss/rejoin/rejoin.h"

#include <algorithm>
#include <utility>

#include "rejoin_support.h"
#include "truss/client/error_kind.h"
#include "truss/datadir/replacements.h"

/// Implements --rejoin for a member that has lost its data. prepare() finds the cluster, checks the
/// preconditions, writes the marker file, removes the old identity, adds a new one, and configures
/// the member to join. finish() then requests the promotion.
///
/// An identity is a member ID with its peer URLs. A directory is "wiped" if the member bootstrapped
/// it again after losing its data (see LostData::Kind::kWiped). A member "has run" once it has
/// published its client URLs. `claim_resources` binds the ports, and runs before any change.
namespace truss::rejoin {
namespace {

/// Whether a retry may succeed. The causes are an election, peers that have been connected for less
/// than five seconds, an outdated member list, and another member that is joining.
bool is_transient(const Error& error) {
  using enum client::ErrorKind;
  const client::ErrorKind kind = client::kind_of(error);
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded ||
         kind == kMemberNotFound || kind == kTooFewStartedMembers || kind == kTooManyLearners ||
         kind == kUnsupportedByLearner || kind == kPeerUrlsExist;
}

std::vector<std::string> peer_urls_except(const std::vector<cluster::Member>& members,
                                          raft::NodeId id) {
  std::vector<std::string> urls;
  for (const cluster::Member& member : members) {
    if (member.id != id) urls.insert(urls.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  return urls;
}

}  // namespace

Rejoin::Rejoin(server::Config& config, Environment env)
    : config_(config), env_(std::move(env)), dir_(config_.dir()) {}

Result<> Rejoin::prepare(const std::function<Result<>()>& claim_resources) {
  TRUSS_TRY(datadir::recover_replaced_files(env_.files, dir_));
  if (has_data()) return claim_resources();
  TRUSS_ASSIGN(const auto known, wait_for_cluster());
  if (!known) return claim_resources();
  const cluster::Member* self = find_self(known->members);
  if (self == nullptr && !has_begun()) {
    return refuse("--rejoin: the cluster has no member named " + config_.name +
                  " or with this member's peer URLs; if the member was removed, add it again with "
                  "`etcdctl member add`");
  }
  const bool lost = self == nullptr || is_old_identity(*self);
  // An initial member that has never run normally joins with an empty log instead of bootstrapping.
  // A restored cluster has the same IDs as a new one, and its leader would mistake bootstrap
  // entries for the restored snapshot. The condition below is the exception: such a member
  // bootstraps if check_version() says that it cannot join, as when the cluster has no version.
  if (!lost && !has_begun() && !is_marked_wiped() && config_.new_cluster &&
      known->cluster == bootstrap_cluster_id(config_) &&
      self->id == cluster::compute_member_id(self->peer_urls, config_.initial_cluster_token) &&
      !check_version(peer_urls_except(known->members, self->id))) {
    return claim_resources();
  }
  TRUSS_TRY(check_not_running(self));
  TRUSS_TRY(claim_resources());
  if (!lost && !has_begun()) {
    // The member has been added but never started, so it needs no access to the client API.
    std::vector<client::Member> members;
    for (const cluster::Member& m : known->members) {
      members.push_back({m.id.value(), m.name, m.peer_urls, m.client_urls, m.is_learner});
    }
    configure_join(members);
    return discard_wiped_directory();
  }
  env_.logger.warn("this member has lost its data; rejoining as a learner",
                   {{"data-dir", config_.data_dir}});
  const auto done =
      send_with_retries(*known, [this](MembershipClient& c) { return replace_identity(c); });
  if (done) return discard_wiped_directory();
  const char* const requirements =
      "; rejoining requires a quorum of the other members and permission to "
      "change the membership (--rejoin-user, --rejoin-cert-file); fix the cause and start the "
      "member again to continue";
  const char* const unchanged = "; the member's old identity was not removed";
  return fail(
      done.error().code,
      "--rejoin: " + done.error().message + (has_begun() ? "" : unchanged) +
          (has_begun() || done.error().code != Code::kFailedPrecondition ? requirements : ""));
}

Result<> Rejoin::send_with_retries(const cluster::PeerMembers& known, const Request& request) {
  const MonoTime until = env_.clock.now() + kRejoinTimeout;
  std::string logged_error;
  for (;;) {
    Result<> done = send_to_any_voter(known, request);
    if (done || !is_transient(done.error()) || env_.clock.now() >= until) return done;
    if (std::exchange(logged_error, done.error().message) != done.error().message) {
      env_.logger.warn("cannot rejoin the cluster yet; retrying", {{"error", logged_error}});
    }
    if (!env_.sleep(kRejoinPause)) return done;
  }
}

/// Each attempt prefers another voter, because a voter with a broken link rejects every change.
Result<> Rejoin::send_to_any_voter(const cluster::PeerMembers& known, const Request& request) {
  std::vector<std::string> urls;
  const cluster::Member* self = find_self(known.members);
  for (const cluster::Member& other : known.members) {
    if (other.is_learner || &other == self) continue;
    urls.insert(urls.end(), other.client_urls.begin(), other.client_urls.end());
  }
  if (urls.empty()) return fail(Code::kUnavailable, "no other voting member has a client URL");
  std::rotate(urls.begin(), urls.begin() + attempts_++ % std::ssize(urls), urls.end());
  TRUSS_ASSIGN(const auto client, env_.connect(urls, known.cluster));
  return request(*client);
}

}  // namespace truss::rejoin
