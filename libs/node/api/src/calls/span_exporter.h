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

/// Sends spans to a collector with OTLP over gRPC, without TLS. It sends one batch at a time, when
/// 512 spans are queued or after five seconds. A batch that fails with a temporary error is retried
/// for a minute. Spans that do not fit into the queue are dropped, and their number is logged.
///
/// Thread: any.
class SpanExporter {
 public:
  /// \param resource  the encoded OTLP Resource message, which identifies the source of the spans
  SpanExporter(const Tracing& options, std::string resource, Clock& clock, Logger& logger);
  ~SpanExporter();  ///< waits up to one second for queued spans to be sent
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

  std::mutex mutex_;  ///< guards the five fields below
  std::condition_variable idle_;
  std::deque<std::string> queue_;
  std::uint64_t dropped_ = 0;  ///< since the last tick
  bool sending_ = false;       ///< send_next() is scheduled, or a batch is in flight
  bool flushing_ = false;      ///< send a batch even if it is not full

  bool closed_ = false;  ///< used on thread_; the channel is about to be destroyed
  net::IoThread thread_;
  net::Channel collector_;
};

}  // namespace truss::api
