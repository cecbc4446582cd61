#include "calls/stream_record.h"

#include "audit/audit_log.h"
#include "calls/permit.h"
#include "codec/wire_peek.h"

namespace truss::api {
namespace {

/// A response of at least this size may wait long for its client, or never be delivered. Its bytes
/// are therefore kept in `pending_bytes_`, and settle() counts them later. The value is no less
/// than the server's `stream_high_water`, so on_writable(), which calls settle(), follows such a
/// response.
constexpr std::size_t kPendingResponseBytes = 1U << 20;

/// What accounting needs of a WatchResponse.
struct WatchResponseSummary {
  bool created = false;
  bool canceled = false;
  std::uint64_t events = 0;
  ByteView first_key;
};

/// Reads `created` (field 3), `canceled` (field 4) and `events` (field 11). An event's key is field
/// 1 of its field 2.
WatchResponseSummary summarize_watch_response(ByteView fields) {
  WatchResponseSummary out;
  for (PbReader in(fields); in.next();) {
    if (in.field() == 3) out.created = true;
    if (in.field() == 4) out.canceled = true;
    if (in.field() == 11 && out.events++ == 0)
      out.first_key = peek_text(peek_text(in.bytes(), 2), 1);
  }
  return out;
}

}  // namespace

StreamRecord::StreamRecord(const Context& context, UsageMeter& meter, const Method& method,
                           const CallInfo& info)
    : clock_(context.clock),
      meter_(meter),
      method_(method),
      audit_(info.audit != nullptr && info.audit->covers(method, RequestKind::kOther) ? info.audit
                                                                                      : nullptr),
      caller_(info.caller),
      user_(user_of(context, info)) {
  if (caller_.opens_connection) add_usage({}, {.connections = 1});
}

void StreamRecord::add_usage(ByteView key, const Usage& usage) {
  meter_.add(clock_.now(), client_, key, usage, false);
}

void StreamRecord::received(const SharedBytes& request, std::size_t bytes) {
  bytes_in_.fetch_add(bytes, std::memory_order_relaxed);
  const RequestSummary summary = summarize(method_.profile, request.view());
  Usage usage = usage_of_request(summary.kind, bytes);
  // Field 1 of a WatchRequest is the create request.
  usage.watches = summary.kind == RequestKind::kWatch && peek_bytes(request.view(), 1) ? 1 : 0;
  add_usage(summary.first_key, usage);
  if (!method_.client_streaming) {
    const std::lock_guard lock(mutex_);
    if (request_.view().empty()) request_ = request;  // the services ignore further requests
  } else if (audit_ != nullptr) {
    audit_->log_stream_message({.method = method_,
                                .caller = caller_,
                                .user = user_,
                                .request = request.view(),
                                .bytes_in = bytes});
  }
}

void StreamRecord::sent(ByteView fields, std::size_t count, std::size_t bytes) {
  settle();
  const Usage usage{.bytes_out = bytes};
  if (method_.profile.shape == RpcShape::kWatch) return sent_watch_responses(fields, count, usage);
  std::unique_lock lock(mutex_);
  const SharedBytes request = request_;
  lock.unlock();
  add_response(summarize(method_.profile, request.view()).first_key, usage);
}

/// Consecutive responses of a list are counted together while their keys have the same prefix.
void StreamRecord::sent(const net::MessageSeries& messages) {
  if (!messages.is_list()) return sent(messages.tail(), messages.count(), messages.size_bytes());
  settle();
  Usage usage;
  ByteView key;
  ByteView prefix;
  for (std::size_t place = 0; !messages.over(place);) {
    const net::MessageSeries::Message message = messages.take_message(place);
    const WatchResponseSummary response = summarize_watch_response(message.tail);
    const ByteView next_prefix = usage_prefix(response.first_key);
    if (usage.events > 0 && next_prefix != prefix) add_response(key, std::exchange(usage, {}));
    key = response.first_key;
    prefix = next_prefix;
    usage.events += response.events;
    usage.bytes_out += message.size();
  }
  add_response(key, usage);
}

void StreamRecord::add_response(ByteView key, Usage usage) {
  if (usage.bytes_out >= kPendingResponseBytes) {
    const std::lock_guard lock(mutex_);
    pending_key_ = key;
    pending_bytes_ += std::exchange(usage.bytes_out, 0);
  }
  bytes_out_.fetch_add(usage.bytes_out, std::memory_order_relaxed);
  add_usage(key, usage);
}

/// Counts the pending bytes, except for `discarded` bytes that the client will never receive.
void StreamRecord::settle(std::size_t discarded) {
  if (pending_bytes_.load(std::memory_order_relaxed) == 0) return;
  const std::lock_guard lock(mutex_);
  const std::uint64_t pending = pending_bytes_.exchange(0);
  if (ended_ || pending <= discarded) return;
  bytes_out_.fetch_add(pending - discarded, std::memory_order_relaxed);
  add_usage(pending_key_, {.bytes_out = pending - discarded});
}

void StreamRecord::sent_watch_responses(ByteView fields, std::size_t count, Usage usage) {
  const WatchResponseSummary response = summarize_watch_response(fields);
  usage.events = response.events * count;
  // A response with both `created` and `canceled` rejects a watch. With only one, it opens or
  // closes one.
  usage.failed = response.created && response.canceled ? count : 0;
  add_response(response.first_key, usage);
  if (response.created == response.canceled) return;
  const std::lock_guard lock(mutex_);
  const auto watches = static_cast<std::int64_t>(count);
  if (!ended_) add_open_watches(response.created ? watches : -std::min(watches, open_watches_));
}

void StreamRecord::add_open_watches(std::int64_t change) {
  open_watches_ += change;
  if (change != 0) meter_.add_open_watches(client_, change);
}

void StreamRecord::ended(const Error& status) {
  settle();
  const std::lock_guard lock(mutex_);
  ended_ = true;
  add_open_watches(-open_watches_);
  // Cancellation is the usual way for a client to end a stream.
  if (status.code != Code::kOk && status.code != Code::kCanceled) {
    // A stream that fails before any request bytes have arrived counts as one request.
    add_usage({}, {.other_requests = bytes_in_ == 0, .failed = 1});
  }
  if (audit_ == nullptr) return;
  audit_->log_call({.method = method_,
                    .caller = caller_,
                    .user = user_,
                    .request = request_.view(),
                    .error = status.code == Code::kOk ? nullptr : &status,
                    .took = clock_.now() - start_,
                    .bytes_in = bytes_in_,
                    .bytes_out = bytes_out_},
                   nullptr);
}

}  // namespace truss::api
