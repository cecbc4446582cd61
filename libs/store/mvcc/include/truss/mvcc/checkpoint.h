#pragma once

#include <memory>
#include <string>

#include "truss/bolt/sound_root.h"
#include "truss/mvcc/store.h"

/// The checkpoint of the key index, which spares a start from reading the values.
///
/// It is a directory of segments. A segment describes some leaves of the bucket `key`: their sizes,
/// and their records without the values. A start walks the database's tree, and uses a description
/// only if the tree still has a leaf of that bolt::LeafName. It reads all other leaves. The index
/// and the free pages thus always come from the present tree, however old the checkpoint is.
namespace truss::mvcc {

struct LoadedCheckpoint {
  bolt::SoundRoot root;                ///< the newest state of the database, and its pages
  std::shared_ptr<LoadedIndex> index;  ///< for StoreOptions and CheckpointWriter
  std::uint64_t skipped_bytes = 0;     ///< of the leaves that the checkpoint describes
  std::uint64_t read_bytes = 0;        ///< of the other leaves
};

/// Builds the key index of the database at `db` with the checkpoint in `dir`. Changes no file.
/// Errors: kNotFound if there is no checkpoint. After any error, the caller rebuilds the index.
/// Thread: one that may block.
Result<LoadedCheckpoint> load_checkpoint(FileSystem& fs, const std::string& dir,
                                         const std::string& db);

/// Returns the path of the empty file without which the checkpoint in `dir` is not used. Removing
/// it makes the next start read and verify all leaves, except those that a CheckpointWriter has
/// verified since. Any thread or a signal handler may remove it.
std::string checkpoint_marker(const std::string& dir);

/// Keeps the checkpoint up to date. It reads only committed pages of the database, and never the
/// index in memory. It syncs nothing, and a failure only makes the next start slower.
class CheckpointWriter {
 public:
  /// All references must outlive the writer.
  struct Dependencies {
    FileSystem& fs;
    Executor& executor;  ///< Its tasks block. Stop it before the writer is destroyed.
    Clock& clock;
    const Process& process;
    Logger& logger;
    Backend& backend;
    const Store& store;
    std::string dir;
    std::uint64_t min_database_bytes;  ///< A smaller database gets no checkpoint.
  };

  /// Starts the background work. It continues the checkpoint that `loaded` came from, or replaces
  /// any existing one if `loaded` is null.
  CheckpointWriter(Dependencies dependencies, LoadedIndex* loaded);
  ~CheckpointWriter();

  /// Removes all segments, which may name deleted keys, and begins a new checkpoint. `done` runs on
  /// the executor, when the removal is durable. Errors: I/O. Thread: any.
  void discard(std::function<void(Result<>)> done);
  /// Describes the remaining leaves, for a few seconds at most. The executor must be stopped.
  void finish();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::mvcc
