#pragma once

#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolt/corruption.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"

/// Finds the corrupt key ranges of a bolt file. In a file without checksums (see
/// Meta::root_checksum), only structural faults and wrong page trailers can be found.
namespace truss::bolt {

/// Where a verification continues. It consists of keys, so it is valid in any later transaction.
struct VerifyPosition {
  std::string bucket;
  std::string key;
  bool done = false;
};

struct Verified {
  std::vector<Corruption> corrupt;  ///< in the order of buckets and keys
  std::uint64_t bytes = 0;          ///< the size of the pages that were read
};

/// Verifies about `max_bytes` of the state that `tx` began with, and advances `position`.
/// \param disk  if not null, the pages are read from this file instead of the memory mapping, and a
///              read error counts as corruption. If the page size is a multiple of kDirectAlign,
///              the file may be opened with OpenOptions::direct.
/// Thread: any, while `tx` is open.
Verified verify_some(const Tx& tx, VerifyPosition& position, std::uint64_t max_bytes,
                     File* disk = nullptr);

/// Verifies the whole state that `tx` began with.
std::vector<Corruption> verify(const Tx& tx, File* disk = nullptr);

/// Verifies the state `meta` of a mapped file.
std::vector<Corruption> verify(const View& view, const Meta& meta);

/// Verifies the newest state of the file at `path`, which may be truncated, unreadable in places,
/// or locked by this process. Nobody may commit to it during the call. The file is not mapped.
/// Errors: kCorruption if neither meta page is valid; I/O.
Result<std::vector<Corruption>> verify_file(FileSystem& fs, const std::string& path);

}  // namespace truss::bolt
