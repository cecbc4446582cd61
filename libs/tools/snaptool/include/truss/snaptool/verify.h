#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "truss/schema/content_check.h"
#include "truss/snaptool/db_file.h"

namespace truss::snaptool {

/// The state of the SHA-256 hash at the end of a file.
enum class Trailer : std::uint8_t {
  kSkipped,  ///< The caller did not want it verified.
  kAbsent,
  kLost,  ///< The file is truncated or has extra bytes, so a trailer cannot be located.
  kWrong,
  kVerified,
};

/// What verify() has found in a file.
struct Inventory : schema::Contents {
  Trailer trailer = Trailer::kSkipped;
  bool page_checksums = false;  ///< every page has a checksum
  std::uint64_t page_bytes = 0;
  std::uint64_t image_bytes = 0;
  std::uint64_t faults = 0;
  /// The kinds of those faults. A fault of the trailer or of a page is kUnreadable.
  std::set<schema::FaultKind> kinds{};
  std::string key_without_lease{};  ///< the key of the first kMissingLease
  bool truncated = false;  ///< the file ends before its last page; no other fault is reported
  /// A required trailer is absent, and every other fault is a missing lease, which is no damage.
  bool lacks_only_trailer = false;
  bool running = false;   ///< a member has the database open
  bool in_parts = false;  ///< only bolt::check_live() completed, so no record was read

  void count(schema::FaultKind kind);
  /// Whether there are faults, and all of them have one of these kinds.
  bool has_only(std::initializer_list<schema::FaultKind> allowed) const;
};

/// One line for each fault; `place` is `trailer`, `pages`, or a bucket's name.
using FaultSink = std::function<void(std::string_view place, const std::string& what)>;

/// Checks that a restore from the file would work. It verifies the SHA-256 trailer, both meta pages
/// and every page with its checksum, and runs schema::check_contents(). A missing trailer is a
/// fault, unless `skip_hash_check` is set or the file is a member's database. The check continues
/// after a fault. A running member's database is checked in place.
/// *Errors:* only what keeps it from reading at all: I/O, kNotFound, kUnavailable.
Result<Inventory> verify(FileSystem& fs, const std::string& path, bool skip_hash_check,
                         const FaultSink& fault, const Progress& progress = {});

}  // namespace truss::snaptool
