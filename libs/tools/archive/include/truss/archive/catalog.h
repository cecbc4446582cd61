#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/archive/head.h"
#include "truss/archive/host.h"
#include "truss/archive/store.h"

namespace truss::archive {

/// True for `s3://…`, and for a folder with a timeline in it.
bool names_archive(FileSystem& fs, const std::string& address);
/// A folder or `s3://BUCKET/PREFIX`. Asks nothing of it yet. *Errors:* as s3_store().
Result<std::unique_ptr<Store>> open_store(const Host& host, const std::string& address);

/// A base and the segments that follow it without a gap: all in between can be restored.
struct Span {
  Head base;
  Head end;  ///< the last segment, or the base again; its revision and time are at least the base's
};

/// The names in the folder of one timeline.
struct Timeline {
  struct Run {
    std::uint64_t first = 0;
    std::uint64_t last = 0;  ///< included
  };
  std::uint64_t number = 0;
  std::vector<std::uint64_t> bases{};
  std::vector<Run> segments{};
  std::vector<ObjectId> unfinished{};  ///< files of an archiver that writes now, or was killed
};

struct Damage {
  ObjectId id;
  std::string what;  ///< one line that names the object
};

/// What an archive holds, as far as names and a few heads tell. Everything is oldest first.
struct Catalog {
  std::vector<Timeline> timelines;
  std::vector<Span> spans;
  std::vector<Damage> damage;

  /// The spans that are no part of a longer one.
  std::vector<Span> longest_spans() const;
};
/// Lists the store, and reads the heads of the bases and of the last segments.
/// *Errors:* those of the store; kFailedPrecondition for a later format.
Result<Catalog> read_catalog(Store& store);

/// A moment of the past; the last one if neither time nor revision is given.
struct Point {
  std::optional<Time> time{};
  std::int64_t revision = 0;
  std::uint64_t timeline = 0;  ///< 0: any
};
/// The spans that hold `point`, all of one timeline, the one with the newest base first.
/// *Errors:* kOutOfRange, with what there is instead; kInvalidArgument if two timelines hold it;
/// kCorruption if damage may hide it.
Result<std::vector<Span>> spans_with(const Catalog& catalog, const Point& point);

struct Verified {
  std::uint64_t objects = 0;
  std::uint64_t bytes = 0;
  std::vector<Damage> damage;
};
/// Reads every object, and compares its digests and its link to the one before. Needs no key.
/// `progress` is told the bytes read. *Errors:* those of the store.
Result<Verified> verify(Store& store, const Catalog& catalog,
                        const std::function<void(std::uint64_t)>& progress = {});

/// Removes what no restore to `horizon` or later needs; never the newest base. The base that
/// becomes the oldest is read through first. Ends early once `stop` says so. Returns: how many
/// objects went. *Errors:* kCorruption if that base is damaged; those of the store.
Result<std::uint64_t> prune(Store& store, Time horizon, const std::function<bool()>& stop);

}  // namespace truss::archive
