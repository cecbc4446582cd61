#pragma once

#include <cstdint>
#include <functional>

#include "truss/snaptool/key_source.h"

namespace truss::snaptool {

/// A key whose live state differs. The views live during the call that shows it.
struct Difference {
  enum class Kind : std::uint8_t {
    kAdded,    ///< only in B
    kRemoved,  ///< only in A
    kChanged,  ///< other value
    kTouched,  ///< same value, other revision, version or lease
  };
  Kind kind = Kind::kChanged;
  schema::KeyValueView a{};  ///< not of kAdded
  schema::KeyValueView b{};  ///< not of kRemoved
};

struct DiffOptions {
  KeySet range;
  bool touched = false;         ///< show kTouched too
  std::int64_t revision_a = 0;  ///< 0: the newest
  std::int64_t revision_b = 0;
  /// Told of each walk through the files, from 0 on: bytes of records read, of both files' length.
  Progress progress = {};
};

struct DiffCounts {
  std::uint64_t added = 0;
  std::uint64_t removed = 0;
  std::uint64_t changed = 0;
  std::uint64_t touched = 0;
  std::int64_t revision_a = 0;
  std::int64_t revision_b = 0;
  bool a_has_keys = false;  ///< set only by diff_sources()

  bool equal() const { return added + removed + changed + touched == 0; }
};

using DiffSink = std::function<Result<>(const Difference&)>;

/// Compares the live keys of two files exactly, and shows the differences in key order. Both
/// histories are walked side by side by revision; only keys with a record that the other file lacks
/// are looked at further, so two snapshots of one cluster take little more than reading them.
/// *Errors:* kCorruption; kOutOfRange; those of `sink`.
Result<DiffCounts> diff_files(DbFile& a, DbFile& b, const DiffOptions& options,
                              const DiffSink& sink);

/// The same for any two sources, merged by key. `progress` is told of the bytes of keys and values
/// compared, of 0: nobody knows how many there are.
Result<DiffCounts> diff_sources(KeySource& a, KeySource& b, bool touched, const DiffSink& sink,
                                const Progress& progress = {});

/// Compares two members. Without revisions in `options`, two members of one cluster are read at
/// the same revision, so that concurrent writes do not appear as differences. Members that disagree
/// about the current revision are each read at their own. A member that serves only serializable
/// reads first gets five seconds to catch up, for which `wait` sleeps. *Errors:* kUnavailable if
/// the cluster compacts the revision meanwhile; those of the members and of `sink`.
Result<DiffCounts> diff_members(MemberReader a, MemberReader b, const DiffOptions& options,
                                const DiffSink& sink, const std::function<void(Duration)>& wait);

}  // namespace truss::snaptool
