#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>

#include "truss/api/api.h"
#include "truss/common/clock.h"
#include "truss/net/channel.h"

namespace truss::api {

/// Sends spans to a collector, by OTLP over gRPC without TLS, one batch at a time: when 512 have
/// come together, or after five seconds. A batch that the collector can't take now is tried again
/// for a minute. Spans that don't fit into the queue meanwhile are dropped, and counted in the log.
///
/// Thread: any.
class SpanExporter {
 public:
  /// \param resource  OTLP's Resource message, encoded: whose the spans are
  SpanExporter(const Tracing& options, std::string resource, Clock& clock, Logger& logger);
  ~SpanExporter();  ///< what is queued is sent, if that takes no longer than a second
  SpanExporter(const SpanExporter&) = delete;
  SpanExporter& operator=(const SpanExporter&) = delete;

  /// \param span  OTLP's Span message, encoded
  void add(std::string span);

 private:
  void tick();
  void flush();
  void send_next();
  void send(const SharedBytes& batch, Duration pause);
  void failed(const SharedBytes& batch, Duration pause, const Error& why);

  const std::string address_;
  const net::CallOptions call_;
  const std::string resource_;
  Clock& clock_;
  Logger& logger_;

  std::mutex mutex_;  ///< guards this paragraph
  std::condition_variable idle_;
  std::deque<std::string> queue_;
  std::uint64_t dropped_ = 0;  ///< since the last tick
  bool sending_ = false;       ///< send_next() is due, now or when a batch is done
  bool flushing_ = false;      ///< a batch needn't be full

  bool closed_ = false;  ///< on thread_: the channel is about to go
  net::IoThread thread_;
  net::Channel collector_;
};

}  // namespace truss::api
