#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/common/process.h"
#include "truss/raft/raw_node.h"
#include "truss/wal/wal.h"

namespace truss::replica {

/// What a Replica needs from the service. Only Replica::process() calls these methods. They may
/// propose entries and request reads, but must not throw, step messages or destroy the replica.
class Application {
 public:
  virtual ~Application() = default;
  /// Applies a committed entry that has data, with the same effect on every node. After a restart,
  /// the entries after the last snapshot are applied again.
  virtual void apply(const raft::Entry& entry) = 0;
  /// Returns the whole state, in at most 256 MiB. Include the URLs of peers if they can change.
  virtual SharedBytes snapshot() = 0;
  /// Replaces the whole state with `snapshot.data`, which comes from this node or from the leader.
  [[nodiscard]] virtual Result<> restore(const raft::Snapshot& snapshot) = 0;
  /// Sends messages to peers, usually with peer::Endpoint::send().
  virtual void send(std::vector<raft::Message> messages) = 0;
  /// The state is now recent enough for the read that RawNode::read_index(context) has requested.
  virtual void read(ByteView /*context*/) {}
  /// Raft has applied a membership change. Each initial member is also added by one.
  virtual void change_members(const raft::ConfChangeV2& /*change*/) {}
};

struct Options {
  /// `id` is required, and `async_storage_writes` is rejected. Set `applied` only if the
  /// application stores its state durably: it then receives only what follows that index.
  raft::Config raft{.id = {},
                    .applied = {},
                    .max_size_per_message = 1 << 20,
                    .check_quorum = true,
                    .pre_vote = true,
                    .step_down_on_removal = true};
  /// The initial members, in any order, which must be the same on each of them. They are used only
  /// for a new directory. Leave this empty on a node that joins a running cluster.
  std::vector<raft::Peer> members{};
  std::uint64_t cluster_id = 1;  ///< a directory of another cluster is rejected
  /// The replica takes a snapshot after this many entries, and after a membership change. Not 0.
  std::uint64_t snapshot_entries = 10'000;
  /// The entries before a snapshot that stay in memory. A follower that lags further receives the
  /// snapshot.
  std::uint64_t catch_up_entries = 5'000;
  wal::Options wal{};
};

/// A raft node that stores its log and snapshots in a directory, and recovers from them.
/// See docs/guides/replicated-service.md. Thread: one at a time, which may block on the disk.
class Replica {
 public:
  /// Recovers the node from `dir`, or creates it there. The parent of `dir` must exist. The objects
  /// that are passed by mutable reference must outlive the replica.
  /// Errors: kInvalidArgument for options that cannot work; kFailedPrecondition for the directory
  /// of another node; kUnavailable if it is in use; kCorruption if it has lost data; I/O.
  [[nodiscard]] static Result<std::unique_ptr<Replica>> open(FileSystem& files, Process& process,
                                                             Random& random, Logger& logger,
                                                             const std::string& dir,
                                                             const Options& options);
  ~Replica();
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  /// The node, for ticks, messages, proposals and reads. Do not call its bootstrap(), ready(),
  /// advance() or apply_conf_change().
  raft::RawNode& node();

  /// Makes each Ready of the node durable, and passes its work to `application` in the order that
  /// raft requires. Call it after every batch of inputs. The first call restores the state.
  /// Errors: those of Application::restore(), and a disk that is too full for a leader's snapshot.
  /// The next call then tries again. kFailedPrecondition for a call from `application`. Any other
  /// failed write or sync goes to Process::fatal().
  /// Durability: a quorum has an entry on disk before it is applied.
  [[nodiscard]] Result<> process(Application& application);

 private:
  class Impl;
  explicit Replica(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::replica
