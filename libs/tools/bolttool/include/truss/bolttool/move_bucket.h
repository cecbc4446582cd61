#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolttool/image.h"

namespace truss::bolttool {

/// Describes how to move or delete a bucket. A path lists bucket names from the top level down.
struct BucketMove {
  std::vector<std::string> from;  ///< source path; must not be empty
  std::vector<std::string> to;    ///< destination, created if absent; empty deletes the source
  bool flatten = false;           ///< merge the directly nested buckets into the destination
};

/// Moves a bucket within `tx`, which must be a write transaction on a copy of `image`. No value is
/// overwritten: a key that has a different value in the destination stays in the source bucket.
/// Returns the number of such keys.
/// Errors: kInvalidArgument if one bucket contains the other; kCorruption if the file is corrupt;
/// any error from bolt.
Result<std::uint64_t> move_bucket(const Image& image, bolt::Tx& tx, const BucketMove& move);

}  // namespace truss::bolttool
