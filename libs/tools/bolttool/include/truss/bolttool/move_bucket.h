#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolttool/image.h"

namespace truss::bolttool {

struct BucketMove {
  std::vector<std::string> from;  ///< names, from the top; not empty
  std::vector<std::string> to;    ///< made if it isn't there; empty: the bucket is removed
  bool flatten = false;           ///< what the buckets directly inside hold moves, not they
};

/// Moves a bucket in `tx`, which is on a copy of `image`. Nothing is written over: a pair whose key
/// has another value at the target stays where it was. Returns how many did.
/// Errors: kInvalidArgument if one of the two lies inside the other; kCorruption if the file has a
/// fault; those of bolt.
Result<std::uint64_t> move_bucket(const Image& image, bolt::Tx& tx, const BucketMove& move);

}  // namespace truss::bolttool
