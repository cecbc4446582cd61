#pragma once

#include <atomic>
#include <mutex>
#include <string>

#include "calls/context.h"
#include "calls/finished_call.h"
#include "truss/net/message_series.h"
#include "usage/usage_meter.h"

namespace truss::api {

/// Counts and audits one streaming call, message by message, so that an open stream already shows
/// in the usage report. Thread: any.
class StreamRecord {
 public:
  StreamRecord(const Context& context, UsageMeter& meter, const Method& method,
               const CallInfo& info);

  /// `request` is canonical, or empty if it was malformed. `bytes` is its size as received.
  void received(const SharedBytes& request, std::size_t bytes);
  /// Counts `count` messages of `bytes` in total. They all contain the encoded fields of `fields`.
  /// A large response can wait long for its client, so its bytes are pending until the next call
  /// of sent(), settle() or ended().
  void sent(ByteView fields, std::size_t count, std::size_t bytes);
  /// Counts a series. A list must consist of watch responses with events.
  void sent(const net::MessageSeries& messages);
  /// Counts the pending bytes, except for `discarded` bytes that the client will never receive.
  void settle(std::size_t discarded = 0);
  void add_work(Duration time) { add_usage({}, {.work = time}); }
  /// Call it once.
  void ended(const Error& status);

 private:
  void sent_watch_responses(ByteView fields, std::size_t count, Usage usage);
  void add_response(ByteView key, Usage usage);
  void add_open_watches(std::int64_t change);
  void add_usage(ByteView key, const Usage& usage);

  const Clock& clock_;
  UsageMeter& meter_;
  const Method& method_;
  AuditLog* const audit_;  // null unless the audit log covers the call
  const Caller caller_;
  const std::string user_;
  const UsageClient client_{caller_, user_};
  const MonoTime start_ = clock_.now();
  std::atomic<std::uint64_t> bytes_in_{0};
  std::atomic<std::uint64_t> bytes_out_{0};
  std::atomic<std::uint64_t> pending_bytes_{0};

  std::mutex mutex_;         // guards the rest
  SharedBytes request_;      // the request of a method that takes only one
  std::string pending_key_;  // the key to which `pending_bytes_` is charged
  std::int64_t open_watches_ = 0;
  bool ended_ = false;
};

}  // namespace truss::api
