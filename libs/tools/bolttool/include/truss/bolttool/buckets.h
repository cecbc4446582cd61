#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolttool/image.h"

/// Helpers for bolt's own buckets and cursors, which verify every page that they read.
namespace truss::bolttool {

/// Returns the bucket at `path`, or the top level if `path` is empty.
/// Errors: kNotFound, kCorruption.
Result<bolt::Bucket> find_bucket(const Image& image, const std::vector<std::string>& path);

/// Opens the nested bucket that a cursor of `parent` has returned as `kv`. Errors: kCorruption.
Result<bolt::Bucket> open_nested(const Image& image, const bolt::Bucket& parent,
                                 const bolt::KeyValue& kv);

/// Returns the pair or nested bucket with this key, or nullopt. Errors: kCorruption.
Result<std::optional<bolt::KeyValue>> find_pair(const bolt::Bucket& bucket, ByteView key);

/// Visits the pairs in ascending order, or in descending order with `reverse`, until `visit`
/// returns false. Errors: kCorruption, also for a key that is out of order.
Result<> for_each_pair(const Image& image, const bolt::Bucket& bucket, bool reverse,
                       const std::function<bool(const bolt::KeyValue&)>& visit);

}  // namespace truss::bolttool
