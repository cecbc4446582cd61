#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/archive/catalog.h"
#include "truss/archive/keys.h"
#include "truss/snaptool/key_source.h"
#include "truss/snaptool/restore.h"

// A restore starts from a base backup and applies segments (files of later changes). Both belong to
// a timeline, which is one history of the cluster without a missing revision.
namespace truss::archive {

/// An archive that is open for reading. The catalog shows it as it was when it was listed.
struct Archive {
  Host host;
  std::unique_ptr<Store> store;
  Catalog catalog;
  Keys keys;
  /// Receives problems that do not stop the operation, such as a corrupt base backup that was
  /// skipped.
  std::function<void(const std::string&)> warn;
};

/// Describes the state that a restore selected.
struct RestoredState {
  std::uint64_t timeline = 0;
  std::int64_t revision = 0;
  Time seen{};             ///< The cluster had reached the revision by this time.
  std::string members{};   ///< The cluster's members at that time, as `NAME=PEER_URL,…`.
  std::uint64_t keys = 0;  ///< The number of live keys.
};

struct RestoreOptions {
  Point point{};  ///< The time or revision to restore. The default is the latest state.
  /// One entry per data directory. `snapshot` is ignored. The first entry's `bump_revision` applies
  /// to all members.
  std::vector<snaptool::RestoreOptions> members{};
  /// If true, the cluster continues at the archived revision and keeps its history. Otherwise it
  /// starts without history, `bump_revision` higher, or by default at least a billion higher.
  bool keep_revisions = false;
  bool dry_run = false;  ///< Read the base backup and the segments, but create nothing.
  /// Accept a state whose authentication settings may differ from those in its base backup.
  bool allow_outdated_auth = false;
};

struct Restored {
  RestoredState moment;
  std::vector<snaptool::Restored> members;
};

/// Creates data directories with a past state. The member and cluster IDs depend on that state, so
/// members that were restored to different states reject each other. Memory use grows with the
/// number of keys.
/// *Errors:* those of the store and snaptool::restore(); kOutOfRange or kInvalidArgument for a
/// missing or ambiguous point; kCorruption, naming the object; kFailedPrecondition if the private
/// key is missing, or if the archive lacks the state's authentication settings. *Durability:* each
/// directory appears atomically.
Result<Restored> restore(const Archive& archive, Process& process, Logger& log,
                         const RestoreOptions& options, const snaptool::Progress& progress = {});

/// Builds the database of a past state in an unlinked scratch file. It holds only `keys`, but the
/// whole base backup is verified. *Errors:* those of restore().
Result<snaptool::DbFile> open_db(const Archive& archive, const Point& point,
                                 const snaptool::KeySet& keys = {},
                                 const snaptool::Progress& progress = {});

}  // namespace truss::archive
