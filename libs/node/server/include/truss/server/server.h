#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <memory>

#include "truss/auth/nop_tokens.h"
#include "truss/auth/store.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_identity.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/common/random.h"
#include "truss/server/cluster.h"
#include "truss/server/config.h"
#include "truss/server/kv.h"
#include "truss/server/leases.h"
#include "truss/server/maintenance.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

class DiskReserve;
class NamingLogger;

/// Everything outside that a member touches. All must outlive it.
struct Environment {
  Runtime& runtime;
  FileSystem& files;
  Random& random;  ///< used by start() and then by the raft thread only
  Logger& logger;
  Process& process;
  Transport& transport;
  PeerQueries& queries = NullPeerQueries::instance();
  auth::TokenProvider& tokens = auth::NopTokens::instance();
  DiskReserve* reserve = nullptr;  ///< what `files` draw on; null: a full disk ends the member
  /// On the disk of a directory, if that is known. May be null.
  std::optional<std::uint64_t> (*free_bytes)(const std::string& dir) = nullptr;
  cluster::ExtensionPort* extension_port =
      nullptr;  ///< null: peers are served only after the start
  /// Saves a snapshot from the client API of another member to `path`, blocking. May be null.
  std::function<Result<>(const std::string& client_url, ClusterId cluster, const std::string& path)>
      download_database{};
  /// Asks the owner to stop the server, delete its database and start it again. It must only post.
  std::function<void()> discard_database = nullptr;
  /// Identifies a path in `files`. If it is null, a missing WAL is never replaced.
  IdentifyFile identify_file = nullptr;
  /// Starts the member again in this process, as after a crash. Returns only if it cannot.
  std::function<void(std::string_view why)> restart = nullptr;
  /// Is told the members' names. It is usually the same object as `logger`. May be null.
  NamingLogger* names = nullptr;
  /// Whether another member's client API serves a linearizable read. It blocks, and may be null.
  std::function<bool(const std::string& client_url, ClusterId cluster)> has_quorum{};
  /// Whether the WAL segment that was opened as `path` has been deleted since the first call for
  /// it. It blocks, is called on the WAL's executor once the server runs, and may be null.
  std::function<bool(const std::string& path)> is_deleted{};
  /// Whether the process has memory that no client needs, after its data has grown by
  /// `new_bytes`. Only then may the log exceed Config::max_log_bytes for a member that receives a
  /// snapshot, and may the old key index stay while that of a received snapshot is built. Any
  /// thread may call it, and it may be null.
  std::function<bool(std::uint64_t new_bytes)> has_spare_memory{};

  recovery::Services for_recovery() const {
    return {runtime,       files,      logger,         process,
            queries,       free_bytes, extension_port, download_database,
            identify_file, has_quorum};
  }
};

/// One node of the cluster: proposes, agrees, makes durable, applies, answers. What it can be asked
/// for stands in its parts, which live as long as it: `server.leases().grant(…)`.
///
/// Thread: every method may be called from any thread unless it says otherwise. A callback runs
/// once, on a thread of the server (or inside the call, when the answer is known at once); it must
/// not block and must not call stop(). After stop() all open callbacks have run.
class Server {
 public:
  using ApplyCallback = server::ApplyCallback;
  using DoneCallback = server::DoneCallback;

  /// Opens or creates the data directory, replays the log and starts the threads. Returns with the
  /// member running, maybe without a leader yet.
  /// Errors: one line naming file, offset and what to do; nothing in the directory was changed when
  /// it is locked, of a newer version, damaged, half made, or needs what this member can't honour.
  /// A member that joins (`--initial-cluster-state existing`, no log yet), and one that founds a
  /// cluster with others, first asks its peers through Environment::queries and waits for them
  /// here: some seconds at most while they don't answer. What answers there must not need the
  /// calling thread.
  /// Durability: a new directory and its first entries are on disk when it returns.
  static Result<std::unique_ptr<Server>> start(Config config, Environment environment);

  /// Without stop() before it the member ends as in a crash: nothing answered is lost, but the next
  /// start replays more. Callbacks that are still open fail with `etcdserver: server stopped`.
  virtual ~Server() = default;
  /// Ends all work: open requests get `etcdserver: server stopped`. Idempotent. Not from a
  /// callback.
  virtual void stop() = 0;

  /// Runs `ready` once the member has published itself, or at once if it has: the moment from
  /// which clients are served.
  virtual void on_ready(absl::AnyInvocable<void()> ready) = 0;
  /// Runs `gone` once if this member turns out to be removed from the cluster for good: a second
  /// after it applied its own removal, or when a peer says so (TransportSink::removed). The owner
  /// then stops the server and ends with exit code 0. On a thread of the server: it must only post.
  virtual void on_removed(absl::AnyInvocable<void()> gone) = 0;
  /// Runs `lost` each time this member has seen no leader at three looks in a row, one election
  /// time-out apart: streams of clients that asked for a leader end then. On a thread of the
  /// server: it must only post. Set once, before clients are served.
  virtual void on_leader_lost(std::function<void()> lost) = 0;
  /// Runs `changed` with the current serving state, and then with each new state. It runs on a
  /// thread of the server, and must only post. There is one such callback.
  virtual void on_serving_changed(std::function<void(ServingState)> changed) = 0;
  /// The serving state. This call is cheap; Maintenance::status() also has the causes.
  virtual ServingState serving_state() const = 0;

  virtual Kv& kv() const = 0;
  virtual Leases& leases() const = 0;
  virtual Cluster& cluster() const = 0;
  virtual Downgrades& downgrades() const = 0;
  virtual Maintenance& maintenance() const = 0;
  virtual truss::cluster::LocalMember& for_peers() const = 0;

  /// Keys, leases, users and members (ascending by id) as this member has applied them.
  virtual mvcc::Store& store() = 0;
  virtual lease::Lessor& lessor() = 0;
  virtual const auth::AuthStore& auth_store() const = 0;
  virtual std::shared_ptr<const std::vector<Member>> members() const = 0;

  virtual raft::NodeId member_id() const = 0;
  virtual ClusterId cluster_id() const = 0;
  virtual CompatLevel level() const = 0;
  virtual const Config& config() const = 0;
  /// Current raft term, for response headers. Cheap.
  virtual raft::Term term() const = 0;
  /// The leader that this member knows, or raft::kNoNode. This call is cheap.
  virtual raft::NodeId leader_id() const = 0;
};

}  // namespace truss::server
