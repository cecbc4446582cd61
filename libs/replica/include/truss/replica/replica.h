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
  /// An application that sets `raft.applied` must store the URLs, and add the peers at each start.
  virtual void change_members(const raft::ConfChangeV2& /*change*/) {}
};

struct Options {
  /// `id` is required, and `async_storage_writes` is rejected. Set `applied` only if the
  /// application stores its state durably: it then receives only what follows that index.
  /// `pre_vote`, `check_quorum` and `step_down_on_removal` are always on, and a
  /// `max_size_per_message` without a limit means 1 MiB.
  raft::Config raft{};
  /// The initial members, in any order, which must be the same on each of them. They are used only
  /// for a new directory. Leave this empty on a node that joins a running cluster.
  std::vector<raft::Peer> members{};
  std::uint64_t cluster_id = 1;  ///< a directory of another cluster is rejected
  /// The replica takes a snapshot after this many entries, and after a membership change. Not 0.
  std::uint64_t snapshot_entries = 10'000;
  /// The entries before a snapshot that stay in memory. A follower that lags further receives the
  /// snapshot.
  std::uint64_t catch_up_entries = 5'000;
  wal::Options wal{};  ///< the replica writes the sync record even if `sync_record` is false
  /// Lets open() create the log in a directory that has none. Set this only for a node's first
  /// start. Otherwise, a node that has lost its volume can bootstrap a second cluster.
  bool create_if_missing = false;
  /// The replica also takes a snapshot when the entries after the last one have this many bytes,
  /// and at least as many as that snapshot. Not 0.
  std::uint64_t snapshot_bytes = 64 << 20;
  /// The limit on the bytes of the `catch_up_entries`.
  std::uint64_t catch_up_bytes = 64 << 20;
};

/// A raft node that stores its log and snapshots in a directory, and recovers from them.
/// See docs/guides/drive-raft.md. Thread: one at a time, which may block on the disk.
class Replica {
 public:
  /// Recovers the node from `dir`, or creates it there if `create_if_missing` is set. The parent of
  /// `dir` must exist. The objects that are passed by mutable reference must outlive the replica.
  /// Errors: kInvalidArgument for options that cannot work; kFailedPrecondition for the directory
  /// of another node; kUnavailable if it is in use; kCorruption if it has lost data; kNotFound
  /// if it has no log and `create_if_missing` is false; I/O.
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
  /// kCorruption is final if a leader has shown that this node has lost its log: replace the node.
  /// Durability: a quorum has an entry on disk before it is applied.
  [[nodiscard]] Result<> process(Application& application);

 private:
  class Impl;
  explicit Replica(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::replica
