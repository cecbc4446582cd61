#include <cerrno>
#include <utility>

#include "rejoin_support.h"
#include "truss/client/error_kind.h"
#include "truss/common/own_files.h"
#include "truss/recovery/lost_data.h"
#include "truss/rejoin/rejoin.h"

/// The steps of Rejoin that change the cluster's membership, the directory and the configuration.
namespace truss::rejoin {

/// Checks that the WAL can be created, and creates the marker file.
Result<> Rejoin::begin(bool voter) {
  TRUSS_TRY(make_dirs(env_.files, dir_.member));
  TRUSS_TRY(make_dirs(env_.files, parent_path(dir_.wal)));
  const bool provided = exists(env_.files, dir_.wal);
  const std::string probe = provided ? join_path(dir_.wal, "repair.tmp") : dir_.wal;
  TRUSS_TRY(provided ? create_anew(env_.files, probe).transform([](const auto&) {})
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

}  // namespace truss::rejoin
