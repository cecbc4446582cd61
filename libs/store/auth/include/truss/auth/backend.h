#pragma once

#include <functional>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/schema/buckets.h"

namespace truss::auth {

/// Where the store keeps its records: buckets `auth`, `authUsers` and `authRoles`.
/// Thread: the one that changes the store.
class AuthBackend {
 public:
  virtual ~AuthBackend() = default;
  virtual void put(schema::BucketId bucket, ByteView key, ByteView value) = 0;
  virtual void remove(schema::BucketId bucket, ByteView key) = 0;
  /// Visits a bucket in key order, with all that was written before. Errors: those of `visit`, and
  /// of reading.
  virtual Result<> for_each(schema::BucketId bucket,
                            const std::function<Result<>(ByteView key, ByteView value)>& visit) = 0;
};

}  // namespace truss::auth
