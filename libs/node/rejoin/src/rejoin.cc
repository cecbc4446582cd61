#include "truss/rejoin/rejoin.h"

#include <algorithm>
#include <cerrno>
#include <future>
#include <map>
#include <set>
#include <utility>

#include "truss/client/error_kind.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/await.h"
#include "truss/common/own_files.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/peer_poll.h"

/// Implements --rejoin for a member that has lost its data. prepare() finds the cluster, checks the
/// preconditions, writes the marker file, removes the old identity, adds a new one, and configures
/// the member to join. finish() then requests the promotion.
///
/// An identity is a member ID with its peer URLs. A directory is "wiped" if the member bootstrapped
/// it again after losing its data (see LostData::Kind::kWiped). A member "has run" once it has
/// published its client URLs. `claim_resources` binds the ports, and runs before any change.
namespace truss::rejoin {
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
/// than five seconds, an outdated member list, and another member that is joining.
bool is_transient(const Error& error) {
  using enum client::ErrorKind;
  const client::ErrorKind kind = client::kind_of(error);
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded ||
         kind == kMemberNotFound || kind == kTooFewStartedMembers || kind == kTooManyLearners ||
         kind == kUnsupportedByLearner || kind == kPeerUrlsExist;
}

/// Sends a query to each URL concurrently, and returns the results in the order of `urls`. A result
/// that is `decisive` ends the wait for the others.
template <class T>
std::vector<Result<T>> query_all(Executor& executor, const std::vector<std::string>& urls,
                                 typename recovery::PeerPoll<T>::Question query,
                                 typename recovery::PeerPoll<T>::Decisive decisive) {
  std::promise<std::vector<Result<T>>> promise;
  auto future = promise.get_future();
  recovery::PeerPoll<T>::begin(
      recovery::one_target_per_url(urls), std::move(query),
      [done = std::move(promise)](auto all) mutable { done.set_value(std::move(all)); },
      std::move(decisive));
  return await(executor, std::move(future));
}

bool share_a_url(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

std::vector<std::string> peer_urls_except(const std::vector<cluster::Member>& members,
                                          raft::NodeId id) {
  std::vector<std::string> urls;
  for (const cluster::Member& member : members) {
    if (member.id != id) urls.insert(urls.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  return urls;
}

/// Returns how many of `members` respond at one of their URLs. Waits for `enough` of them at most.
std::size_t count_responding(const Rejoin::Environment& env,
                             const std::vector<client::Member>& members, std::size_t enough) {
  std::vector<std::string> urls;
  std::map<std::string, std::uint64_t> owners;
  for (const client::Member& member : members) {
    for (const std::string& url : member.peer_urls) {
      urls.push_back(url);
      owners[tidy_url(url)] = member.id;
    }
  }
  const auto query = [&queries = env.queries, owners](const std::string& url, auto done) {
    queries.members(url, kRejoinQueryTimeout,
                    [id = owners.at(url),
                     answer = std::move(done)](const Result<cluster::PeerMembers>& list) mutable {
                      answer(list.map([id](const auto&) { return id; }));
                    });
  };
  // The poll may outlive this call, so its predicate owns its state.
  auto is_enough = [enough, seen = std::set<std::uint64_t>()](const auto& id) mutable {
    if (id) seen.insert(*id);
    return seen.size() >= enough;
  };
  std::set<std::uint64_t> responding;
  for (const auto& id : query_all<std::uint64_t>(env.executor, urls, query, is_enough)) {
    if (id) responding.insert(*id);
  }
  return responding.size();
}

/// No server is older than its cluster's version, so a server of that version is the oldest one.
bool is_oldest_server(const Result<cluster::PeerVersions>& versions) {
  const auto own = versions ? cluster::parse_version(versions->server) : std::nullopt;
  const auto agreed = versions ? cluster::parse_version(versions->cluster) : std::nullopt;
  return own && agreed && own->minor_only() == agreed->minor_only();
}

/// Ends a poll of `urls` once half of them have given a `decisive` answer. A server at a voter's
/// URL may have founded another cluster, but fewer than half can have while this one has a quorum.
template <class Decisive>
auto confirmed_by_half(const std::vector<std::string>& urls, Decisive decisive) {
  return [left = (urls.size() + 1) / 2, decisive](const auto& answer) mutable {
    return decisive(answer) && --left == 0;
  };
}

Unexpected refuse(std::string why) { return fail(Code::kFailedPrecondition, std::move(why)); }

}  // namespace

Rejoin::Rejoin(server::Config& config, Environment env)
    : config_(config), env_(std::move(env)), dir_(config_.dir()) {}

// --- Recognizing this member -----------------------------------------------------------------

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

// --- Finding the cluster ---------------------------------------------------------------------

std::vector<Rejoin::MemberList> Rejoin::member_lists_at(
    const std::vector<std::string>& urls, std::function<bool(const MemberList&)> decisive) const {
  const auto query = [this](const auto& url, auto done) {
    env_.queries.members(url, kRejoinQueryTimeout, std::move(done));
  };
  return query_all<cluster::PeerMembers>(env_.executor, urls, query, std::move(decisive));
}

/// The cluster's ID cannot be computed from the flags after the cluster has grown or been restored.
/// A member that is configured to bootstrap therefore also accepts a cluster with another ID, but
/// only if that cluster lists the member by name or is waiting for it. A list in which this member
/// has run is preferred, because the others may be outdated.
std::optional<cluster::PeerMembers> Rejoin::find_cluster() const {
  std::vector<std::string> others;
  for (const auto& [name, urls] : config_.initial_cluster) {
    if (name != config_.name) others.insert(others.end(), urls.begin(), urls.end());
  }
  // A member that is joining or rejoining accepts a cluster with any ID.
  const bool expects_any = !config_.new_cluster || has_begun() || is_marked_wiped();
  const auto is_acceptable = [&](const MemberList& list) {
    if (!list || std::ranges::none_of(list->members, server::has_run)) return false;
    const cluster::Member* self = find_self(list->members);
    const bool knows_self = self != nullptr && (self->name == config_.name || self->name.empty());
    return expects_any || knows_self || list->cluster == bootstrap_cluster_id(config_);
  };
  const auto is_preferred = [&](const MemberList& list) {
    const cluster::Member* self = is_acceptable(list) ? find_self(list->members) : nullptr;
    return self != nullptr && server::has_run(*self);
  };
  std::optional<cluster::PeerMembers> found;
  for (MemberList& list : member_lists_at(others, is_preferred)) {
    if (is_preferred(list)) return *std::move(list);
    if (!is_acceptable(list)) continue;
    if (!found || find_self(list->members) != nullptr) found = *std::move(list);
  }
  return found;
}

/// Returns nullopt if the member may be one of the initial members of a new cluster.
Result<std::optional<cluster::PeerMembers>> Rejoin::wait_for_cluster() const {
  auto found = find_cluster();
  if (found || (config_.new_cluster && !has_begun() && !is_marked_wiped())) return found;
  if (config_.initial_cluster.size() <= 1) {
    return refuse(
        "--rejoin: --initial-cluster lists no other member; add the names and peer URLs of the "
        "other members to it");
  }
  env_.logger.warn("no other member of --initial-cluster responds; waiting until one responds", {});
  const MonoTime until = env_.clock.now() + kRejoinTimeout;
  while (!found && env_.clock.now() < until && env_.sleep(kRejoinPause)) found = find_cluster();
  if (found) return found;
  return fail(
      Code::kUnavailable,
      "--rejoin: no other member of --initial-cluster responds; start the other members first");
}

// --- Preconditions ---------------------------------------------------------------------------

Result<> Rejoin::check_not_running(const cluster::Member* self) const {
  std::vector<std::string> urls = own_urls();
  if (self != nullptr && self->peer_urls != urls) {
    urls.insert(urls.end(), self->peer_urls.begin(), self->peer_urls.end());
  }
  const auto responds = [](const MemberList& list) { return list.has_value(); };
  if (std::ranges::none_of(member_lists_at(urls, responds), responds)) return {};
  return refuse("--rejoin: " + config_.name +
                " is running and responds at its peer URL; stop it first, or check --name");
}

/// Checks that the cluster will accept the new identity after `old` has been removed, because that
/// removal makes the member's old data directory useless. The rules are those of Reconfiguration.
Result<> Rejoin::check_can_return(const std::vector<client::Member>& members,
                                  const client::Member& old) const {
  std::uint32_t learners = 0;
  std::vector<client::Member> other_voters;
  std::vector<std::string> voter_urls;
  for (const client::Member& other : members) {
    if (other.id == old.id) continue;
    const bool is_namesake = other.name == config_.name && old.name != config_.name;
    if (is_namesake || share_a_url(other.peer_urls, own_urls())) {
      return refuse("this member's name and peer URLs match two members, " +
                    cluster::id_text(old.id) + " and " + cluster::id_text(other.id) +
                    "; check --name and --initial-advertise-peer-urls");
    }
    if (other.is_learner) {
      ++learners;
      continue;
    }
    other_voters.push_back(other);
    voter_urls.insert(voter_urls.end(), other.peer_urls.begin(), other.peer_urls.end());
  }
  const std::size_t voters = other_voters.size();
  TRUSS_ASSIGN(const cluster::CompatLevel level, check_version(voter_urls));
  const std::uint32_t limit = level < cluster::CompatLevel::k36 ? 1 : config_.max_learners;
  if (learners >= limit && old.is_learner && !was_voter()) {
    return refuse("the cluster has no free learner slot (the limit is " + std::to_string(limit) +
                  "); promote or remove a learner");
  }
  // Unless all voters are needed, those that respond must be a majority even with one more member.
  const bool needs_all =
      (level == cluster::CompatLevel::k34 && config_.strict_reconfig_check) || voters == 1;
  const std::size_t needed = needs_all ? voters : (voters + 1) / 2 + 1;
  if (voters == 1 && !old.is_learner) {
    return refuse(std::string("a cluster of two has no quorum without this member; restart the "
                              "other member once with "
                              "--force-new-cluster ") +
                  cluster::kRevisionBumpFlags +
                  ", and add this member again (see docs/guides/disaster-recovery.md)");
  }
  const std::size_t responding = count_responding(env_, other_voters, needed);
  if (responding >= needed) return {};
  return fail(Code::kUnavailable,
              "only " + std::to_string(responding) + " of the " + std::to_string(voters) +
                  " other voting members respond, but adding a member requires " +
                  std::to_string(needed));
}

/// Checks that this member can join at the cluster's version. Returns the lowest level of the
/// servers, whose rules apply to a membership change even if the cluster's version is still 3.0.
Result<cluster::CompatLevel> Rejoin::check_version(const std::vector<std::string>& urls) const {
  const auto versions = query_all<cluster::PeerVersions>(
      env_.executor, urls,
      [this](const auto& url, auto done) {
        env_.queries.version(url, kRejoinQueryTimeout, std::move(done));
      },
      confirmed_by_half(urls, is_oldest_server));
  std::optional<cluster::Version> agreed;
  std::optional<cluster::Version> oldest;
  std::vector<std::string> responding;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const auto& response = versions[i];
    if (response || response.error().code == Code::kCanceled) responding.push_back(urls[i]);
    if (!response) continue;
    const auto own = cluster::parse_version(response->server);
    if (own && (!oldest || *own < *oldest)) oldest = own;
    const auto version = cluster::parse_version(response->cluster);
    if (version && (!agreed || *version > *agreed)) agreed = version->minor_only();
  }
  if (!agreed) return fail(Code::kUnavailable, "no other member reports the cluster's version");
  const cluster::CompatLevel highest = config_.compat.value_or(cluster::kNewestLevel);
  if (*agreed > cluster::version_of(highest).minor_only()) {
    return refuse("the cluster's version is newer than this member's compatibility level " +
                  std::string(cluster::level_name(highest)) +
                  "; run the archive or image for that version, or check --compat");
  }
  // The response is linearizable, so all members of a cluster give the same one.
  const auto downgrades = query_all<bool>(
      env_.executor, responding,
      [this](const auto& url, auto done) {
        env_.queries.downgrade_enabled(url, kRejoinQueryTimeout, std::move(done));
      },
      confirmed_by_half(urls, [](const Result<bool>& enabled) { return enabled.has_value(); }));
  if (std::ranges::any_of(downgrades,
                          [](const auto& enabled) { return enabled.value_or(false); })) {
    return refuse("the cluster is being downgraded; wait until the downgrade has finished");
  }
  return cluster::nearest_level(oldest.value_or(*agreed));
}

// --- Replacing the identity ------------------------------------------------------------------

Result<> Rejoin::prepare(const std::function<Result<>()>& claim_resources) {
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

/// Checks that the WAL can be created, and creates the marker file.
Result<> Rejoin::begin(bool voter) {
  TRUSS_TRY(make_dirs(env_.files, dir_.member));
  TRUSS_TRY(make_dirs(env_.files, parent_path(dir_.wal)));
  const bool provided = exists(env_.files, dir_.wal);
  const std::string probe = provided ? join_path(dir_.wal, "repair.tmp") : dir_.wal;
  TRUSS_TRY(provided ? create_anew(env_.files, probe).map([](const auto&) {})
                     : env_.files.make_dir(probe));
  TRUSS_TRY(env_.files.remove(probe));
  TRUSS_TRY(env_.files.open(voter ? dir_.rejoin_as_voter() : dir_.rejoin_as_learner(),
                            {.write = true, .create = true}));
  TRUSS_TRY(env_.files.sync_dir(dir_.member));
  // An earlier attempt may have created these directories and ended before it synced them.
  for (std::string dir = config_.data_dir; parent_path(dir) != dir;) {
    const Result<> synced = env_.files.sync_dir(dir = parent_path(dir));
    if (!synced && synced.error().sys_errno == EIO) return synced;
  }
  return env_.files.sync_dir(config_.data_dir);
}

/// Acts on the current member list, so it can be repeated after a failure at any step.
Result<> Rejoin::replace_identity(MembershipClient& client) {
  TRUSS_ASSIGN(const auto members, client.members());
  const client::Member* self = find_self(members);
  if (self == nullptr && !has_begun()) return refuse("this member has just been removed");
  const bool old = self != nullptr && is_old_identity(*self);
  if (old) {
    TRUSS_TRY(check_can_return(members, *self));
    TRUSS_TRY(begin(was_voter() || !self->is_learner));
    TRUSS_TRY(client.remove(self->id));
    env_.logger.info("removed this member's old identity",
                     {{"member-id", cluster::id_text(self->id)}});
  }
  if (old || self == nullptr) TRUSS_TRY(add_identity(client));
  TRUSS_ASSIGN(const auto after, client.members());
  configure_join(after);
  return {};
}

/// Another member can hold or take the last learner slot. A former voter then returns as a voter,
/// which needs no larger quorum than the cluster needed with the old identity.
Result<> Rejoin::add_identity(MembershipClient& client) {
  const Result<> added = client.add(own_urls(), true);
  const bool no_slot = client::failed_with(added, client::ErrorKind::kTooManyLearners);
  if (!no_slot || !was_voter()) return added;
  env_.logger.info("the cluster has no free learner slot; rejoining as a voting member");
  return client.add(own_urls(), false);
}

/// Removes the files of a member that was bootstrapped by mistake. Its database is kept, because a
/// member that bootstrapped alone may have accepted writes. The marker is removed last.
Result<> Rejoin::discard_wiped_directory() {
  if (!is_marked_wiped()) return {};
  if (exists(env_.files, dir_.db)) {
    const std::string first = dir_.discarded_db();
    std::string kept = first;
    for (int n = 1; exists(env_.files, kept); ++n) kept = first + "." + std::to_string(n);
    TRUSS_TRY(env_.files.rename(dir_.db, kept));
    env_.logger.warn(
        "moved this member's database aside, because it was created after the member lost its data",
        {{"path", kept}});
  }
  for (const auto& [dir, kind] :
       {std::pair(dir_.wal, OwnFile::kWal), {dir_.snap, OwnFile::kState}}) {
    if (!exists(env_.files, dir)) continue;
    TRUSS_TRY(remove_own_files(env_.files, dir, kind));
    TRUSS_TRY(env_.files.sync_dir(dir));
  }
  TRUSS_TRY(env_.files.sync_dir(dir_.member));
  return server::clear_lost_data(env_.files, config_);
}

/// The other members are listed under their IDs, because names can be empty or repeated.
void Rejoin::configure_join(const std::vector<client::Member>& members) {
  cluster::InitialCluster all;
  for (const client::Member& m : members) {
    all[has_own_urls(m.peer_urls) ? config_.name : cluster::id_text(m.id)] = m.peer_urls;
  }
  config_.initial_cluster = std::move(all);
  config_.new_cluster = false;
  // Startup fetches the member list from any member, which must have applied the change by then.
  (void)env_.sleep(kRejoinPause);
}

// --- While the server runs -------------------------------------------------------------------

Result<> Rejoin::finish(server::Server& self) {
  TRUSS_TRY(watch_bootstrap(self));
  promote(self);
  return {};
}

/// A member that bootstrapped while its peers were down may have computed another cluster ID than
/// theirs. The transport then rejects all of their messages, so the server cannot notice the loss.
Result<> Rejoin::watch_bootstrap(server::Server& self) {
  const auto has_nothing = [&] {
    const server::Status status = self.maintenance().status();
    return status.leader == raft::kNoNode && self.store().current_revision() <= 1 &&
           status.committed.value() <= config_.initial_cluster.size();
  };
  if (!config_.new_cluster || has_begun()) return {};
  while (has_nothing() && env_.sleep(kRejoinPause)) {
    const auto known = find_cluster();
    if (!known || known->cluster == self.cluster_id() || !has_nothing()) continue;
    TRUSS_TRY(server::save_lost_data(env_.files, config_, {}));  // marks the directory as wiped
    return refuse(
        "--rejoin: this member bootstrapped a new cluster while no other member "
        "responded, but it belongs to cluster " +
        cluster::id_text(known->cluster) + "; start it again to rejoin that cluster");
  }
  return {};
}

void Rejoin::promote(const server::Server& self) {
  const auto promotion = [&](MembershipClient& client) {
    const Result<> done = client.promote(self.member_id().value());
    return client::failed_with(done, client::ErrorKind::kMemberNotLearner) ? Result<>() : done;
  };
  (void)env_.files.remove(dir_.rejoin_as_learner());
  if (!was_voter()) return;
  std::string logged_error;
  while (env_.sleep(kRejoinPause)) {
    const Result<> done = send_to_any_voter({self.cluster_id(), *self.members()}, promotion);
    if (done) {
      (void)env_.files.remove(dir_.rejoin_as_voter());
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
