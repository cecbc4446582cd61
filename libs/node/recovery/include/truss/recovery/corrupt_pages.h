#pragma once

#include <string>
#include <vector>

#include "truss/bolt/corruption.h"
#include "truss/recovery/quarantine.h"

namespace truss::recovery {

/// What is wrong with a database file.
struct DatabaseCorruption {
  std::string summary;                    ///< one line that names the file
  std::vector<bolt::Corruption> pages{};  ///< empty if the file is unusable as a whole
};

/// Summarizes the first few pages, with their buckets and keys. `pages` is not empty.
DatabaseCorruption corruption_of(std::vector<bolt::Corruption> pages);

/// Records a repair in the quarantine: the summary, and then the meta pages and the corrupt pages
/// of `file` unless it is null, each after a line with its number. Returns the path of the record.
Result<std::string> keep_corrupt_pages(Quarantine& quarantine, File* file,
                                       const DatabaseCorruption& damage);

}  // namespace truss::recovery
