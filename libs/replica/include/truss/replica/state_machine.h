#pragma once

#include <functional>
#include <span>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/raft/types.h"

namespace truss::replica {

/// A committed proposal.
struct Command {
  raft::Index index{};   ///< ascending, but not consecutive
  ByteView data{};       ///< valid until apply() returns
  std::string result{};  ///< what apply() stores here goes to the caller of Node::propose()
};

/// Takes the next piece of a snapshot, of any size.
using Sink = std::function<Result<>(ByteView piece)>;
/// Returns the next piece of a snapshot, which is valid until the next call. The pieces are not
/// those that the Sink received. An empty piece marks the end.
using Source = std::function<Result<ByteView>()>;
/// Writes a captured state. It must stop at the first error of the sink, and return that error.
using SnapshotWriter = std::move_only_function<Result<>(const Sink&)>;

/// The state that a Node replicates. See docs/guides/replicated-service.md.
///
/// Thread: the node's apply thread, one call at a time. The methods may block without delaying
/// raft. They must not throw, destroy the node or use its blocking calls.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  /// Applies commands in order, with the same effect on every node. An error stops the node, so
  /// report an invalid command in its `result` instead.
  [[nodiscard]] virtual Result<> apply(std::span<Command> batch) = 0;

  /// Captures the current state. The returned writer runs on another thread while apply() and
  /// restore() continue, so it must own a copy or a read transaction. After an error of either
  /// step, the node logs a warning, keeps its log and tries again later.
  [[nodiscard]] virtual Result<SnapshotWriter> snapshot() = 0;

  /// Replaces the whole state with what a SnapshotWriter of this or another node has written.
  /// `index` is that of the last command in it. A state on disk must be replaced atomically. An
  /// error stops the node.
  [[nodiscard]] virtual Result<> restore(const Source& source, raft::Index index) = 0;

  /// A state on disk returns the index of the last command that would survive a power failure. It
  /// may flush buffered commands first. After a restart, it receives only later commands, and the
  /// node discards older log entries without writing a snapshot. An error stops the node.
  [[nodiscard]] virtual Result<raft::Index> durable_index() { return raft::Index(); }
};

}  // namespace truss::replica
