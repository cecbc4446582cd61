// send() takes one response at a time from the queue into `sending_`. It splits off the later
// revisions of a response that is too large (`rest_`), and then sends the response to each of its
// watches: `watch_id` first, then `others`. There are three ways to send it: as one encoding that
// many watches share, as fragments, or encoded for a single watch.
// `sent_` counts the watches that have received `sending_`. One call of send() is a slice: a
// bounded amount of work, after which other streams get the executor.

#include "services/watch_sender.h"

#include <algorithm>
#include <utility>

namespace truss::api {
namespace {

/// The fragment limit is the maximum request size plus this allowance.
constexpr std::size_t kGrpcOverheadBytes = 512 * 1024;
/// The most unsent bytes that one stream may have, however few streams there are.
constexpr std::size_t kSendHighWater = 1u << 20;
/// All streams divide this many bytes of encoded, unsent responses among themselves, but at most a
/// sixteenth of the memory limit.
constexpr std::size_t kAllUnsentWatchBytes = 32 << 20;
/// Without a memory limit, watch streams take their shares from this many bytes.
constexpr std::uint64_t kAssumedMemoryLimit = std::uint64_t{8} << 30;
/// A stream may queue this much while all streams together stay within an eighth of the limit.
constexpr std::size_t kUsualWatchShare = 256 << 10;
/// A stream may queue this much, however many streams there are.
constexpr std::size_t kMinWatchShare = 16 << 10;
/// Streams share the encoding of a single event of this size. A smaller one is cheaper to repeat.
constexpr std::size_t kMinSharedEventBytes = 1 << 10;
/// Events of this size stay below 4 MiB as JSON.
constexpr std::size_t kMaxJsonEventBytes = 2u << 20;
/// A response with events of this size, or with this many previous values to look up, takes too
/// long for a slice. It is sent from a separate executor.
constexpr std::size_t kLargeWatchResponseBytes = 512 << 10;
constexpr std::size_t kManyPreviousValues = 64;
/// The gateway converts each message to JSON, so a byte costs about this many times as much.
constexpr std::size_t kJsonCostFactor = 32;
constexpr std::size_t kWatchResponsesPerSlice = 128;

std::uint64_t watch_memory_limit(const Context& context) {
  return context.memory_gate.is_set() ? context.memory_gate.limit() : kAssumedMemoryLimit;
}

/// Returns one stream's part of `total` bytes that all open watch streams share.
std::size_t watch_stream_share(const Context& context, std::uint64_t total) {
  return total / std::max<std::size_t>(context.watch_streams, 1);
}

}  // namespace

/// A stalled stream holds up to three times its capacity: one response that is being sent, the
/// queue, and one response that did not fit into the queue.
std::size_t watch_queue_capacity(const Context& context) {
  const std::size_t share = watch_stream_share(context, watch_memory_limit(context));
  const std::size_t at_least = std::clamp(share / 8, kMinWatchShare, kUsualWatchShare);
  return std::min(context.unsent_limit(mvcc::WatchQueue::kRoom), std::max(share / 32, at_least));
}

/// Returns whether more can be sent right away.
Result<bool> WatchSender::send(mvcc::WatchQueue& queue, mvcc::WatchStream& watches,
                               DrainRound& round, bool may_send_large) {
  const std::size_t max_bytes =
      from_gateway_ ? kMaxJsonEventBytes : mvcc::WatchQueue::kMaxResponseBytes;
  std::size_t cost = 0;
  for (std::size_t left = kWatchResponsesPerSlice; has_room(); --left) {
    if (!sending_) {
      TRUSS_ASSIGN(const bool has_response, take_response(queue));
      if (!has_response) return false;
    }
    if (left == 0 || cost >= DrainRound::kSliceBytes) return true;
    if (has_large_response() && !may_send_large) return true;
    if (sent_ == 0) {
      TRUSS_ASSIGN(rest_, watches.fill_and_split(*sending_, max_bytes));
    }
    const std::size_t sent_before = sent_;
    send_to_next_watches(round);
    cost += cost_of(sending_->event_bytes) * (sent_ - sent_before);
    if (sent_ <= sending_->others.size()) continue;
    record_send_time(*sending_);
    sending_.reset();
    frame_.reset();
  }
  return false;
}

/// Whether the current response needs the executor for large responses. It does not once its shared
/// encoding (`frame_`) exists, unless the gateway must still convert each copy to JSON.
bool WatchSender::has_large_response() const {
  if (!sending_ || (frame_ && !from_gateway_)) return false;
  const mvcc::WatchResponse& response = *sending_;
  if (cost_of(response.event_bytes) >= kLargeWatchResponseBytes) return true;
  const auto lacks_previous = [](const mvcc::Event& e) { return !e.prev_kv && !e.is_create(); };
  return sent_ == 0 && response.prev_kv && response.events.size() > kManyPreviousValues &&
         std::any_of(response.events.begin(), response.events.end(), lacks_previous);
}

std::size_t WatchSender::cost_of(std::size_t bytes) const {
  return from_gateway_ ? bytes * kJsonCostFactor : bytes;
}

/// Makes the oldest response the current one. Returns false if there is none.
Result<bool> WatchSender::take_response(mvcc::WatchQueue& queue) {
  sending_ = rest_ ? std::exchange(rest_, std::nullopt) : queue.take();
  if (!sending_) return false;
  if (sending_->corrupt) return fail(Code::kCorruption, sending_->cancel_reason);
  if (context_.level() >= server::CompatLevel::k37) taken_at_ = context_.clock.now();
  if (sending_->watch_id == kNoWatch && !sending_->created)
    progress_.reported_revision = sending_->revision;
  sent_ = 0;
  return true;
}

/// Counts the current response as sent to one more watch, and returns the ID of that watch.
std::int64_t WatchSender::next_watch() {
  const mvcc::WatchResponse& response = *sending_;
  const std::int64_t id = sent_ == 0 ? response.watch_id : response.others[sent_ - 1];
  ++sent_;
  auto& is_quiet = progress_.is_quiet;
  if (is_quiet.empty()) return id;
  if (response.canceled) is_quiet.erase(id);
  const auto it = is_quiet.find(id);
  if (it != is_quiet.end() && !response.events.empty()) it->second = false;
  return id;
}

/// Sends the current response to at least one more of its watches.
void WatchSender::send_to_next_watches(DrainRound& round) {
  mvcc::WatchResponse& response = *sending_;
  const bool is_worth_sharing = !response.others.empty() || response.events.size() > 1 ||
                                (response.event_bytes >= kMinSharedEventBytes && !from_gateway_);
  const bool needs_fragments = response.fragment && response.events.size() > 1 &&
                               watch_size(context_.header(), response) >= fragment_limit();
  if (is_worth_sharing && !needs_fragments) return send_shared_encoding(round);
  response.watch_id = next_watch();
  if (needs_fragments) return send_fragments(response);
  port_.send(encode_watch(context_.header(), response, 0, response.events.size(), false));
}

/// Sends one encoding to as many watches as there is room for.
void WatchSender::send_shared_encoding(DrainRound& round) {
  if (!frame_) frame_ = round.frame_of(context_.header(), *sending_);
  const std::size_t bytes_per_watch = frame_->head.size() + frame_->tail.size();
  const std::size_t limit = send_limit();
  const std::size_t queued = std::min(port_.queued_bytes(), limit);
  const std::size_t room = from_gateway_ ? 0 : limit - queued;
  const std::size_t end = sent_ + std::max<std::size_t>(1, room / bytes_per_watch);
  net::MessageSeries::Marks ids;
  while (sent_ <= sending_->others.size() && sent_ < end) add_watch_id(ids, next_watch());
  port_.send_series({frame_->head, ids, frame_->tail});
}

/// Each fragment has at least one event, and is otherwise below the limit.
void WatchSender::send_fragments(const mvcc::WatchResponse& response) {
  const Header header = context_.header();
  const std::size_t limit = fragment_limit();
  mvcc::WatchResponse empty = response;
  empty.events = {};
  const std::size_t base = watch_size(header, empty) + 2;  // 2 bytes for the fragment flag
  std::size_t first = 0;
  while (first < response.events.size()) {
    std::size_t last = first + 1;
    std::size_t size = base + event_size(response.events[first]);
    while (last < response.events.size()) {
      size += event_size(response.events[last]);
      if (size >= limit) break;
      ++last;
    }
    const bool more = last < response.events.size();
    port_.send(encode_watch(header, response, first, last, more));
    first = last;
  }
}

/// etcd has these metrics since 3.7.
void WatchSender::record_send_time(const mvcc::WatchResponse& response) {
  if (context_.level() < server::CompatLevel::k37) return;
  const Duration took = context_.clock.now() - taken_at_;
  Observed::WatchSends& sends = context_.observed.watch_sends;
  if (response.created || response.canceled) return sends.controls.add(took);
  if (response.events.empty()) return sends.progress.add(took);
  sends.events.add(took);
  sends.each_event.add(took / static_cast<std::int64_t>(response.events.size()));
}

std::size_t WatchSender::send_limit() const {
  const std::size_t share = watch_stream_share(
      context_, std::min<std::uint64_t>(kAllUnsentWatchBytes, watch_memory_limit(context_) / 16));
  return context_.unsent_limit(std::clamp(share, kUnsentWhenShort, kSendHighWater));
}

std::size_t WatchSender::fragment_limit() const {
  return context_.server.config().max_request_bytes + kGrpcOverheadBytes;
}

}  // namespace truss::api
