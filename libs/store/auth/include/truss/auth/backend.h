#pragma once

#include <functional>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/schema/buckets.h"

namespace truss::auth {

/// Storage for the auth store's records, in the buckets `auth`, `authUsers` and `authRoles`.
/// Thread: the thread that modifies the auth store.
class AuthBackend {
 public:
  virtual ~AuthBackend() = default;
  virtual void put(schema::BucketId bucket, ByteView key, ByteView value) = 0;
  virtual void remove(schema::BucketId bucket, ByteView key) = 0;
  /// Visits a bucket's records in key order, including all earlier writes.
  /// Errors: read errors, and any error returned by `visit`.
  virtual Result<> for_each(schema::BucketId bucket,
                            const std::function<Result<>(ByteView key, ByteView value)>& visit) = 0;
};

}  // namespace truss::auth
