#pragma once

#include <map>
#include <memory>
#include <vector>

#include "log_directory.h"
#include "truss/raft/raw_node.h"

namespace truss::replica {

/// Makes each Ready of a raft node durable, and hands its work to an owner in the order that raft
/// requires. Handing an entry over does not release it: the owner decides what its snapshots cover.
/// Replica and Node both run on this class. Thread: one at a time, which may block on the disk.
class ReadyLoop {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void send(std::vector<raft::Message> messages) = 0;
    /// The log begins after this snapshot. That happens at a restart, and if the leader sends one.
    virtual Result<> restore(const raft::Snapshot& snapshot) = 0;
    /// Receives every committed entry. For a membership change, call change_members().
    virtual void apply(const raft::Entry& entry) = 0;
    /// All entries that the read must see have been handed over.
    virtual void read(ByteView context) = 0;
    /// Ends the work of one Ready.
    virtual void finish_ready() = 0;
  };

  ReadyLoop(LogDirectory& log, Logger& logger, Owner& owner)
      : log_(log), logger_(logger), owner_(owner) {}

  /// Creates the raft node on the open log. Raft replays all entries after the snapshot, because it
  /// needs their membership changes.
  Result<> start(raft::Config config, Random& random);
  raft::RawNode& node() { return *node_; }

  /// Errors: as for Replica::process(). The next call continues with the step that has failed.
  Result<> process();
  /// Applies a membership change to raft. Returns whether the members have changed.
  Result<bool> change_members(const raft::ConfChangeV2& change);
  /// Returns the last entry or snapshot that has been handed over, and the members at that point.
  const raft::SnapshotMetadata& handed_over() const { return handed_over_; }

 private:
  Result<> process_ready();
  void send(std::size_t begin, std::size_t end);
  Result<> restore_if_behind();
  void serve_reads();

  LogDirectory& log_;
  Logger& logger_;
  Owner& owner_;
  std::unique_ptr<raft::RawNode> node_;
  raft::Ready* ready_ = nullptr;  ///< set until advance()
  bool ready_saved_ = false;
  raft::SnapshotMetadata handed_over_;
  std::uint64_t dropped_reads_ = 0;
  std::multimap<raft::Index, SharedBytes> reads_;
};

/// A node ignores a snapshot that does not list it.
bool lists(const raft::Snapshot& snapshot, raft::NodeId id);

/// Whether to log this occurrence of a problem: the 1st, 2nd, 4th, 8th and so on.
bool is_logged(std::uint64_t occurrence);

}  // namespace truss::replica
