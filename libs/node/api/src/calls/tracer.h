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

/// Makes a span of each sampled call, as etcd's instrumentation does, and has it sent to a
/// collector. A client's `traceparent` decides for its calls.
///
/// Thread: any.
class Tracer {
 public:
  Tracer(const Tracing& options, Clock& clock, Logger& logger, std::uint64_t seed);

  /// A call that is over. \param parent  its `traceparent`, or empty
  /// \param message  of its status, beside `code`
  void add(const std::string& service, const std::string& method, std::string_view parent,
           WallTime start, Duration took, Code code, std::string_view message = {});

 private:
  /// A span's first fields, its ids; empty if the call isn't sampled.
  std::string begin_span(std::string_view parent);

  const std::uint64_t sampling_per_million_;
  std::mutex mutex_;
  SeededRandom random_;  ///< guarded by mutex_
  SpanExporter exporter_;
};

}  // namespace truss::api
