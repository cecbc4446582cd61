#pragma once

#include "truss/auth/backend.h"
#include "truss/mvcc/backend.h"

namespace truss::apply {

/// Stores the auth store's records in the backend. Thread: apply, or the thread that starts the
/// server.
class AuthRecords final : public auth::AuthBackend {
 public:
  explicit AuthRecords(mvcc::Backend& backend) : backend_(backend) {}
  void put(schema::BucketId bucket, ByteView key, ByteView value) override {
    backend_.put(bucket, key, value);
  }
  void remove(schema::BucketId bucket, ByteView key) override { backend_.remove(bucket, key); }
  Result<> for_each(schema::BucketId bucket,
                    const std::function<Result<>(ByteView, ByteView)>& visit) override {
    return backend_.for_each(bucket, visit);
  }

 private:
  mvcc::Backend& backend_;
};

}  // namespace truss::apply
