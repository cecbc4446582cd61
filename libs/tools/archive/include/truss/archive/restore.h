#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/archive/catalog.h"
#include "truss/archive/keys.h"
#include "truss/snaptool/restore.h"

namespace truss::archive {

/// An archive, open for reading, as it was when it was listed.
struct Archive {
  Host host;
  std::unique_ptr<Store> store;
  Catalog catalog;
  Keys keys;
  /// Told what the user must know although the work goes on, such as a damaged base that was passed
  /// over.
  std::function<void(const std::string&)> warn;
};

/// The state that was taken from an archive.
struct Moment {
  std::uint64_t timeline = 0;
  std::int64_t revision = 0;
  Time seen{};            ///< by when the cluster had reached it
  std::string members{};  ///< `NAME=PEER_URL,…` of then
};

struct RestoreOptions {
  Point point{};
  /// A directory for each. `snapshot` is left aside; `bump_revision` is the first one's.
  std::vector<snaptool::RestoreOptions> members{};
  /// Go on at the archived revision, with the history before it. Otherwise, unless `bump_revision`
  /// says how far, at the second next billion above all that the archive has seen, without history.
  bool keep_revisions = false;
  bool dry_run = false;  ///< read the segments, make nothing
};

struct Restored {
  Moment moment;
  std::vector<snaptool::Restored> members;
};

/// Makes data directories with the state of a moment. The ids of members and cluster depend on that
/// state, so members that were restored to different moments refuse each other. Memory grows with
/// the keys that changed since the base, and those with a lease.
/// *Errors:* those of spans_with() and snaptool::restore(); kCorruption naming the object;
/// kFailedPrecondition without its key. *Durability:* each directory is there whole, or not at all.
Result<Restored> restore(const Archive& archive, Process& process, Logger& log,
                         const RestoreOptions& options, const snaptool::Progress& progress = {});

/// The keys of a moment as a db in the scratch folder, which goes when it is closed.
/// *Errors:* as restore().
Result<snaptool::DbFile> open_db(const Archive& archive, const Point& point,
                                 const snaptool::Progress& progress = {});

}  // namespace truss::archive
