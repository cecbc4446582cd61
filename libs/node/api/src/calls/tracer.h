#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "calls/span_exporter.h"
#include "truss/api/api.h"
#include "truss/common/clock.h"
#include "truss/common/random.h"

namespace truss::api {

/// Creates a span for each sampled call, as etcd's instrumentation does, and exports it to a
/// collector. If a call has a `traceparent` header, that header decides whether it is sampled.
///
/// Thread: any.
class Tracer {
 public:
  Tracer(const Tracing& options, Clock& clock, Logger& logger, std::uint64_t seed);

  /// Records a finished call.
  /// \param parent  the call's `traceparent` header, or empty
  /// \param message  the status message that accompanies `code`
  void add(const std::string& service, const std::string& method, std::string_view parent,
           WallTime start, Duration took, Code code, std::string_view message = {});

 private:
  /// Returns the encoded ID fields of a new span, or an empty string if the call is not sampled.
  std::string begin_span(std::string_view parent);

  const std::uint64_t sampling_per_million_;
  std::mutex mutex_;
  SeededRandom random_;  ///< guarded by mutex_
  SpanExporter exporter_;
};

}  // namespace truss::api
