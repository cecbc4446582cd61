#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"

namespace truss::bolttool {

/// What a file took at one moment.
struct GrowthSample {
  double seconds = 0;  ///< since the first
  std::uint64_t file_bytes = 0;
  std::uint64_t pages = 0;  ///< below the high-water mark
  /// Pages that the next commits may use, or could but for open readers. nullopt: the writer was
  /// faster than the search for them.
  std::optional<std::uint64_t> free_pages;
};

/// What the looks need. Everything is borrowed.
struct GrowthWatch {
  FileSystem& files;
  Clock& clock;
  unsigned threads;  ///< that walk the file at once
  const std::function<void(Duration)>& sleep;
};

/// Looks at a file that somebody may be writing, once a second, or less often if a look takes so
/// long that it would keep a processor busy. Takes no lock and writes nothing.
/// \param go_on  told after each look what share of `length` is over; false ends it
/// Errors: those of Image::open; kCorruption for a file that is damaged, not just overwritten.
Result<std::vector<GrowthSample>> follow_growth(const GrowthWatch& watch, const std::string& path,
                                                Duration length,
                                                const std::function<bool(double done)>& go_on);

/// The samples as a picture.
std::string draw_growth(const std::vector<GrowthSample>& samples, const std::string& title);

}  // namespace truss::bolttool
