#include "truss/recovery/rejoin.h"

#include <algorithm>
#include <future>
#include <utility>

#include "truss/common/await.h"
#include "truss/server/errors.h"
#include "truss/server/lost_data.h"

namespace truss::recovery {
namespace {

constexpr Duration kRejoinQueryTimeout = std::chrono::seconds(3);
constexpr Duration kRejoinPause = std::chrono::seconds(1);
constexpr Duration kRejoinTimeout = std::chrono::minutes(1);

/// Returns the ID that a cluster gets when it is bootstrapped with this configuration.
cluster::ClusterId bootstrap_cluster_id(const server::Config& config) {
  std::vector<raft::NodeId> ids;
  for (const auto& [name, urls] : config.initial_cluster) {
    ids.push_back(cluster::compute_member_id(urls, config.initial_cluster_token));
  }
  return cluster::compute_cluster_id(std::move(ids));
}

/// Whether a retry may succeed. The causes are an election, peers that have been connected for less
/// than five seconds, and an outdated member list.
bool is_transient(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded ||
         error.message == server::errors::member_not_found().message ||
         error.message.ends_with("Peer URLs already exists");
}

}  // namespace

Rejoin::Rejoin(server::Config& config, Environment env)
    : config_(config),
      env_(std::move(env)),
      member_dir_(join_path(config_.data_dir, "member")),
      wal_dir_(config_.wal_dir.empty() ? join_path(member_dir_, "wal") : config_.wal_dir),
      voter_marker_(join_path(member_dir_, "rejoin-as-voter")),
      learner_marker_(join_path(member_dir_, "rejoin-as-learner")) {}

Result<> Rejoin::prepare() {
  if (has_data()) return {};
  const bool begun = exists(env_.files, voter_marker_) || exists(env_.files, learner_marker_);
  const auto known = find_cluster();
  if (!known && !begun) return {};
  if (!known) {
    return fail(
        Code::kUnavailable,
        "--rejoin: no other member of --initial-cluster responds; start the other members first");
  }
  const auto old =
      std::find_if(known->members.begin(), known->members.end(),
                   [this](const auto& m) { return is_self(m.peer_urls) && server::has_run(m); });
  const bool listed = old != known->members.end();
  if (!listed && !begun) return {};
  TRUSS_TRY(check_not_running());
  TRUSS_TRY(begin(exists(env_.files, voter_marker_) || (listed && !old->is_learner)));
  env_.logger.warn("this member has lost its data; rejoining as a learner",
                   {{"data-dir", config_.data_dir}});
  const auto done =
      send_with_retries(*known, [this](MembershipClient& c) { return replace_identity(c); });
  if (done) return {};
  return fail(
      done.error().code,
      "--rejoin: " + done.error().message +
          "; rejoining requires a quorum of the other members, a free learner slot, and permission "
          "to change the membership (--rejoin-user, --rejoin-cert-file); fix the cause and start "
          "the member again to continue");
}

bool Rejoin::has_data() const {
  if (exists(env_.files, server::lost_data_mark(config_))) return false;
  const auto names = env_.files.list(wal_dir_);
  if (!names && names.error().code != Code::kNotFound) return true;  // Startup reports the error.
  const auto is_segment = [](const std::string& name) { return name.ends_with(".wal"); };
  return (names && std::any_of(names->begin(), names->end(), is_segment)) ||
         exists(env_.files, join_path(member_dir_, "snap/db"));
}

bool Rejoin::is_self(const std::vector<std::string>& peer_urls) const {
  const auto same = [&](const std::vector<std::string>& own) {
    return std::is_permutation(own.begin(), own.end(), peer_urls.begin(), peer_urls.end());
  };
  const auto initial = config_.initial_cluster.find(config_.name);
  return same(config_.advertise_peer_urls) ||
         (initial != config_.initial_cluster.end() && same(initial->second));
}

/// Queries these peer URLs concurrently, and returns the member lists of those that respond.
std::vector<cluster::PeerMembers> Rejoin::member_lists_at(
    const std::vector<std::string>& urls) const {
  using Response = Result<cluster::PeerMembers>;
  std::vector<std::future<Response>> responses;
  for (const std::string& url : urls) {
    std::promise<Response> promise;
    responses.push_back(promise.get_future());
    env_.queries.members(url, kRejoinQueryTimeout,
                         [promise = std::move(promise)](Response response) mutable {
                           promise.set_value(std::move(response));
                         });
  }
  std::vector<cluster::PeerMembers> lists;
  for (auto& response : responses) {
    if (Response list = await(env_.executor, std::move(response)))
      lists.push_back(*std::move(list));
  }
  return lists;
}

/// A member that is configured to bootstrap a cluster ignores a different cluster that runs at the
/// same addresses.
std::optional<cluster::PeerMembers> Rejoin::find_cluster() const {
  std::vector<std::string> others;
  for (const auto& [name, urls] : config_.initial_cluster) {
    if (name != config_.name) others.insert(others.end(), urls.begin(), urls.end());
  }
  for (cluster::PeerMembers& list : member_lists_at(others)) {
    const bool matches = !config_.new_cluster || list.cluster == bootstrap_cluster_id(config_);
    if (matches && std::any_of(list.members.begin(), list.members.end(), server::has_run)) {
      return std::move(list);
    }
  }
  return std::nullopt;
}

Result<> Rejoin::check_not_running() const {
  std::vector<std::string> own = config_.advertise_peer_urls;
  if (const auto it = config_.initial_cluster.find(config_.name);
      it != config_.initial_cluster.end()) {
    own.insert(own.end(), it->second.begin(), it->second.end());
  }
  if (member_lists_at(own).empty()) return {};
  return fail(Code::kFailedPrecondition,
              "--rejoin: " + config_.name +
                  " is running and responds at its peer URL; stop it first, or check --name");
}

/// Creates the marker file, and removes a data directory that was bootstrapped by mistake.
Result<> Rejoin::begin(bool voter) {
  const bool was_there = exists(env_.files, config_.data_dir);
  TRUSS_TRY(make_dirs(env_.files, member_dir_));
  TRUSS_TRY(
      env_.files.open(voter ? voter_marker_ : learner_marker_, {.write = true, .create = true}));
  if (const std::string lost = server::lost_data_mark(config_); exists(env_.files, lost)) {
    TRUSS_TRY(remove_all(env_.files, wal_dir_));
    TRUSS_TRY(env_.files.sync_dir(parent_path(wal_dir_)));
    TRUSS_TRY(remove_all(env_.files, join_path(member_dir_, "snap")));
    TRUSS_TRY(env_.files.sync_dir(member_dir_));
    TRUSS_TRY(env_.files.remove(lost));
  }
  TRUSS_TRY(env_.files.sync_dir(member_dir_));
  if (!was_there) TRUSS_TRY(env_.files.sync_dir(parent_path(config_.data_dir)));
  return env_.files.sync_dir(config_.data_dir);
}

/// Acts on the current member list, so it can be repeated after a failure at any step.
Result<> Rejoin::replace_identity(MembershipClient& client) {
  TRUSS_ASSIGN(const auto members, client.members());
  const auto self = std::find_if(members.begin(), members.end(),
                                 [this](const auto& m) { return is_self(m.peer_urls); });
  const bool listed = self != members.end();
  const bool old = listed && !self->client_urls.empty();
  if (old) {
    TRUSS_TRY(client.remove(self->id));
    env_.logger.info("removed this member's old identity",
                     {{"member-id", cluster::id_text(self->id)}});
  }
  if (old || !listed) {
    const auto initial = config_.initial_cluster.find(config_.name);
    const bool named = initial != config_.initial_cluster.end();
    TRUSS_TRY(client.add_learner(named ? initial->second : config_.advertise_peer_urls));
  }
  TRUSS_ASSIGN(const auto after, client.members());
  configure_join(after);
  return {};
}

/// The other members are listed under their IDs, because names can be empty or repeated.
void Rejoin::configure_join(const std::vector<client::Member>& members) {
  cluster::InitialCluster all;
  for (const client::Member& m : members) {
    all[is_self(m.peer_urls) ? config_.name : cluster::id_text(m.id)] = m.peer_urls;
  }
  config_.initial_cluster = std::move(all);
  config_.new_cluster = false;
  // Startup fetches the member list from any member, which must have applied the change by then.
  (void)env_.sleep(kRejoinPause);
}

void Rejoin::promote(const server::Server& self) {
  const auto promotion = [&](MembershipClient& client) {
    const Result<> done = client.promote(self.member_id().value());
    const bool votes =
        !done && done.error().message == server::errors::member_not_learner().message;
    return votes ? Result<>() : done;
  };
  (void)env_.files.remove(learner_marker_);
  if (!exists(env_.files, voter_marker_)) return;
  std::string logged_error;
  while (env_.sleep(kRejoinPause)) {
    const Result<> done = send_to_any_voter({self.cluster_id(), *self.members()}, promotion);
    if (done) {
      (void)env_.files.remove(voter_marker_);
      return env_.logger.info("rejoined: this member has caught up and is a voting member again");
    }
    if (std::exchange(logged_error, done.error().message) != done.error().message) {
      env_.logger.info("this member is still a learner; retrying the promotion",
                       {{"reason", logged_error}});
    }
  }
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

/// Tries the other voters in turn, until the request succeeds or fails permanently.
Result<> Rejoin::send_to_any_voter(const cluster::PeerMembers& known, const Request& request) {
  Result<> last = fail(Code::kUnavailable, "no other voting member has a client URL");
  for (const cluster::Member& other : known.members) {
    if (other.is_learner || is_self(other.peer_urls)) continue;
    for (const std::string& url : other.client_urls) {
      last = env_.connect(url, known.cluster).and_then([&](const auto& client) {
        return request(*client);
      });
      if (last || !is_transient(last.error()) || !env_.sleep(Duration::zero())) return last;
    }
  }
  return last;
}

}  // namespace truss::recovery
