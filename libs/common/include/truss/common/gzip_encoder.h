#pragma once

#include <memory>
#include <string>

#include "truss/common/bytes.h"

namespace truss {

/// Compresses one stream in the gzip format (RFC 1952), favoring speed over size. Thread: one.
class GzipEncoder {
 public:
  GzipEncoder();
  ~GzipEncoder();
  GzipEncoder(const GzipEncoder&) = delete;
  GzipEncoder& operator=(const GzipEncoder&) = delete;

  /// Compresses the next `bytes`, which must be below 4 GiB, and returns the output that is ready.
  /// With `last`, it returns all remaining output, and no further call is allowed.
  std::string add(ByteView bytes, bool last);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace truss
