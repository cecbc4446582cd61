#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/archive/host.h"
#include "truss/archive/object_header.h"
#include "truss/archive/s3.h"
#include "truss/archive/store.h"

// An archive has one directory per timeline, which is a history without a missing revision. Its
// objects are base backups and segments (later changes).
namespace truss::archive {

/// Returns true for an S3 address, even a mistyped one, and for a directory that holds a timeline.
bool names_archive(FileSystem& fs, const std::string& address);
/// Returns the store for a directory or for `s3://BUCKET/PREFIX`, without accessing it.
/// *Errors:* kInvalidArgument for an address that looks like a mistyped URL; those of s3_store().
Result<std::unique_ptr<Store>> open_store(const Host& host, const std::string& address,
                                          RetryPolicy retries = {});

/// A base backup and the segments that follow it without a gap. Every revision in it can be
/// restored.
struct Span {
  ObjectHeader base_backup;
  ObjectHeader end;  ///< The last segment, or the base backup if no segment reaches the base
                     ///< backup's revision.
};

/// The listing of one timeline's directory.
struct Timeline {
  /// Consecutive segment numbers, including `last`.
  struct Run {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  /// A file that no restore reads: an unfinished object or a request for a base backup.
  struct Extra {
    ObjectId id;
    std::string name;  ///< The full name in the store.
  };
  std::uint64_t number = 0;
  std::vector<std::uint64_t> base_backups{};
  std::vector<Run> segments{};
  std::vector<Extra> extras{};
};

/// An object that is missing, corrupt or unreadable.
struct Problem {
  ObjectId id;
  std::string what;               ///< One line that names the object.
  Code code = Code::kCorruption;  ///< For an unreadable object, the code of the store's error.

  bool in_cold_storage() const { return code == Code::kUnavailable; }
};

/// The contents of an archive, according to its listing and a few headers. Lists are oldest first.
struct Catalog {
  std::vector<Timeline> timelines;
  std::vector<Span> spans;
  std::vector<Problem> problems;
  std::optional<ObjectHeader> last_segment;  ///< The newest segment whose header is readable.

  /// Returns the spans that are not part of a longer span.
  std::vector<Span> longest_spans() const;
  /// Returns the ID of every listed base backup, readable or not.
  std::vector<ObjectId> base_backups() const;
  /// Returns the span that begins with `base_backup`, or null if that base backup's header cannot
  /// be read.
  const Span* span_of(const ObjectId& base_backup) const;
  /// Returns the known times of base backups: those in their own headers, and those that later base
  /// backups record.
  BaseBackupTimes base_backup_times() const;
  /// Returns the base backups that retention must keep: the last backup of each timeline whose
  /// automatic successor no operator has confirmed. Whatever cannot be read is assumed to be
  /// needed.
  std::vector<ObjectId> held_base_backups() const;
  /// Returns the last segment of each timeline that has withdrawn (declared invalid) revisions.
  std::vector<ObjectHeader> withdrawals() const;
  /// Returns a line that says why the archiver cannot continue the archive, or "" if it can.
  std::string alert() const;
};
/// Lists the store and reads the headers of the base backups and of the last segments. An object
/// that cannot be read becomes a Problem, so it blocks only the restores that need it. *Errors:*
/// those of a store that cannot be listed or reached; kFailedPrecondition for a newer format;
/// kCanceled once the optional `stop` returns true.
Result<Catalog> read_catalog(Store& store, const std::function<bool()>& stop = {});

/// Selects a past state. Without a time or revision, it selects the latest state.
struct Point {
  std::optional<Time> time{};
  std::int64_t revision = 0;
  std::uint64_t timeline = 0;  ///< 0 allows any timeline.
};

struct Location {
  /// The spans that hold the point, newest base backup first. All belong to one timeline. For a
  /// time, each span ends with the epoch (a period without a clock jump) that the time refers to.
  std::vector<Span> spans;
  std::vector<std::string> warnings{};  ///< Remarks on how the point was interpreted.
};
/// Finds the spans that hold `point`. *Errors:* kOutOfRange, with the nearest points that exist;
/// kInvalidArgument if the point is ambiguous; a Problem's code if that problem may hide the point;
/// kFailedPrecondition if the latest state is known to be stale and `point` names no timeline.
Result<Location> locate(Store& store, const Catalog& catalog, const Point& point);

struct VerifyResult {
  std::uint64_t objects = 0;
  std::uint64_t bytes = 0;
  std::vector<Problem> problems;
};
/// Reads every object and checks its digests and its link to the previous object. Needs no key.
/// `progress` receives the number of bytes read so far. *Errors:* those of an unreachable store.
Result<VerifyResult> verify(Store& store, const Catalog& catalog,
                            const std::function<void(std::uint64_t)>& progress = {});

}  // namespace truss::archive
