// send() takes one response at a time from the queue into `sending_`. It splits off the later
// revisions of a response that is too large (`rest_`), and then sends the response to each of its
// watches: `watch_id` first, then `others`. There are three ways to send it: as one encoding that
// many watches share, as fragments, or encoded for a single watch. The live revisions of a single
// watch pass through all layers as one list of messages, if they were applied together.
// `sent_` counts the watches that have received `sending_`. Each call of send() does a bounded
// amount of work, after which other streams get the executor.

#include "services/watch_sender.h"

#include <algorithm>
#include <utility>

namespace truss::api {
namespace {

/// The fragment limit is the maximum request size plus this allowance.
constexpr std::size_t kGrpcOverheadBytes = 512 * 1024;
/// Streams share the encoding of a single event of this size. A smaller one is cheaper to repeat.
constexpr std::size_t kMinSharedEventBytes = 1 << 10;
/// Events of this size stay below 4 MiB as JSON.
constexpr std::size_t kMaxJsonEventBytes = 2u << 20;
/// A response with events of this size, or with this many previous values to look up, takes too
/// long for a time slice. It is sent from a separate executor.
constexpr std::size_t kLargeWatchResponseBytes = 512 << 10;
constexpr std::size_t kManyPreviousValues = 64;
/// The gateway converts each message to JSON, so a byte costs about this many times as much.
constexpr std::size_t kJsonCostFactor = 32;
constexpr std::size_t kWatchResponsesPerTimeSlice = 128;
/// A list saves a fixed cost for each message, which matters only for small events. Its total size
/// is below any fragment limit.
constexpr std::size_t kMaxListedEventBytes = 4 << 10;
constexpr std::size_t kMaxListBytes = kGrpcOverheadBytes / 2;

bool lacks_previous_values(const mvcc::WatchResponse& response) {
  return response.prev_kv && std::ranges::any_of(response.events, [](const mvcc::Event& event) {
           return !event.prev_kv && !event.is_create();
         });
}

}  // namespace

Result<bool> WatchSender::send(mvcc::WatchQueue& queue, mvcc::WatchStream& watches,
                               DrainRound& round, Reach reach) {
  check_unsent();
  needs_polling_ = false;
  Result<bool> has_more = send_time_slice(queue, watches, round, reach);
  check_unsent();
  return has_more;
}

/// Releases what the client has taken.
void WatchSender::check_unsent() {
  const std::size_t unsent = port_.queued_bytes();
  // Below the mark, no time slice may follow that could release the rest.
  std::size_t kept = 0;
  auto oldest = unsent_.end();
  while (unsent >= kUnsentWhenShort && kept < unsent && oldest != unsent_.begin())
    kept += (*--oldest)->size();
  unsent_.erase(unsent_.begin(), oldest);
  const bool has_room = unsent < memory_.buffers().unsent_bytes();
  needs_polling_ = needs_polling_ || (!has_room && unsent < kUnsentWhenShort);
  memory_.update(sent_bytes_, unsent, has_room);
}

Result<bool> WatchSender::send_time_slice(mvcc::WatchQueue& queue, mvcc::WatchStream& watches,
                                          DrainRound& round, Reach reach) {
  std::size_t cost = 0;
  for (std::size_t left = kWatchResponsesPerTimeSlice;; --left) {
    if (const std::size_t unsent = port_.queued_bytes();
        unsent >= memory_.buffers().unsent_bytes()) {
      needs_polling_ = unsent < kUnsentWhenShort;
      return false;
    }
    if (!sending_) {
      TRUSS_ASSIGN(const bool has_response, take_response(queue));
      if (!has_response) return false;
    }
    if (left == 0 || cost >= DrainRound::kTimeSliceBytes) return true;
    if (reach == Reach::kWithoutEvents && !sending_->events.empty()) return true;
    if (reach != Reach::kLarge && has_large_response()) return true;
    TRUSS_ASSIGN(const bool is_prepared, prepare(watches));
    if (!is_prepared) return false;
    const std::size_t allocated = bytes_to_allocate();
    if (!memory_.may_encode(*sending_, allocated)) return false;
    const std::size_t sent_before = sent_;
    send_to_next_watches(round);
    if (!sending_->events.empty()) memory_.on_encoded(allocated);
    sent_bytes_ += sending_->event_bytes * (sent_ - sent_before);
    cost += cost_of(sending_->event_bytes) * (sent_ - sent_before);
    if (sent_ <= sending_->others.size()) continue;
    record_send_time(*sending_);
    sending_.reset();
    frame_.reset();
  }
}

/// Selects the events of the current response, adds their previous values, and splits off what is
/// too much for it. Returns false if that must wait for memory.
Result<bool> WatchSender::prepare(mvcc::WatchStream& watches) {
  if (is_prepared_) return true;
  const net::MemoryAccount& account = *context_.memory;
  // A stream that must wait discards the selected events and the previous values until afterwards.
  std::optional<mvcc::WatchResponse> unfilled;
  if (account.is_short() && (sending_->selection != nullptr || lacks_previous_values(*sending_)))
    unfilled = sending_;
  if (unfilled && memory_.is_waiting()) return false;
  std::size_t max_bytes = from_gateway_ ? kMaxJsonEventBytes : mvcc::WatchQueue::kMaxResponseBytes;
  if (account.allowance() < mvcc::WatchQueue::kRoom) max_bytes = account.allowance();
  max_bytes = std::min(max_bytes, memory_.replay_window());
  TRUSS_ASSIGN(rest_, watches.fill_and_split(*sending_, max_bytes));
  if (unfilled && !memory_.may_encode(*sending_, sending_->event_bytes)) {
    sending_ = std::move(unfilled);
    rest_.reset();
    return false;
  }
  is_prepared_ = true;
  return true;
}

/// Returns the memory that sending the current response to its next watch takes. It adopts the
/// encoding of another stream that is sending the same events.
std::size_t WatchSender::bytes_to_allocate() {
  const std::size_t bytes = sending_->event_bytes;
  // The gateway's JSON is a third larger, and is the stream's own.
  if (from_gateway_) return bytes + bytes / 3;
  if (is_list_ || needs_fragments()) return bytes;
  if (frame_) return 0;
  WatchBuffers::Encoding known = memory_.buffers().find(WatchBuffers::name_of(*sending_));
  if (known == nullptr) return bytes;
  frame_ = {encode_header_only(context_.header(sending_->revision)), *known};
  unsent_.push_back(std::move(known));
  return 0;
}

/// Whether the current response needs the executor for large responses. It does not once its shared
/// encoding (`frame_`) exists, unless the gateway must still convert each copy to JSON.
bool WatchSender::has_large_response() const {
  if (!sending_ || (frame_ && !from_gateway_)) return false;
  const mvcc::WatchResponse& response = *sending_;
  if (cost_of(response.event_bytes) >= kLargeWatchResponseBytes) return true;
  return !is_prepared_ && response.events.size() > kManyPreviousValues &&
         lacks_previous_values(response);
}

std::size_t WatchSender::cost_of(std::size_t bytes) const {
  return from_gateway_ ? bytes * kJsonCostFactor : bytes;
}

/// Makes the oldest response the current one. Returns false if there is none.
Result<bool> WatchSender::take_response(mvcc::WatchQueue& queue) {
  is_list_ = false;
  const auto as_list = [this](const auto& batch) { return is_list_ = may_send_as_list(batch); };
  sending_ = rest_ ? std::exchange(rest_, std::nullopt) : queue.take(as_list);
  if (!sending_) return false;
  if (sending_->corrupt) return fail(Code::kCorruption, sending_->cancel_reason);
  if (context_.level() >= server::CompatLevel::k37) taken_at_ = context_.clock.now();
  if (sending_->watch_id == kNoWatch && !sending_->created)
    progress_.reported_revision = sending_->revision;
  sent_ = 0;
  is_prepared_ = is_list_;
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
  if (is_list_) return send_list(round);
  mvcc::WatchResponse& response = *sending_;
  const bool is_worth_sharing = !response.others.empty() || response.events.size() > 1 ||
                                (response.event_bytes >= kMinSharedEventBytes && !from_gateway_);
  const bool is_fragmented = needs_fragments();
  if (is_worth_sharing && !is_fragmented && !frame_) encode_frame(round);
  if (frame_) return send_shared_encoding();
  response.watch_id = next_watch();
  if (is_fragmented) return send_fragments(response);
  port_.send(encode_watch(context_.header(), response, 0, response.events.size(), false));
}

bool WatchSender::may_send_as_list(const mvcc::WatchResponse& response) const {
  const std::size_t bytes = response.event_bytes;
  return !from_gateway_ && response.others.empty() &&
         bytes <= std::min(kMaxListBytes, response.events.size() * kMaxListedEventBytes) &&
         port_.queued_bytes() + bytes <= memory_.buffers().unsent_bytes() &&
         !lacks_previous_values(response);
}

void WatchSender::send_list(DrainRound& round) {
  net::MessageSeries::Marks id;
  add_watch_id(id, next_watch());
  WatchFrame frame = round.frame_of(context_.header(), *sending_, true);
  port_.send_series(
      net::MessageSeries::from_list(std::move(frame.tail), count_revisions(*sending_), id));
}

bool WatchSender::needs_fragments() const {
  return !frame_ && sending_->fragment && sending_->events.size() > 1 &&
         watch_size(context_.header(), *sending_) >= fragment_limit();
}

void WatchSender::encode_frame(DrainRound& round) {
  frame_ = round.frame_of(context_.header(), *sending_);
  if (from_gateway_) return;
  if (std::string name = WatchBuffers::name_of(*sending_); !name.empty())
    unsent_.push_back(memory_.buffers().add(std::move(name), frame_->tail));
}

/// Sends one encoding to as many watches as there is room for.
void WatchSender::send_shared_encoding() {
  const std::size_t bytes_per_watch = frame_->head.size() + frame_->tail.size();
  const std::size_t limit = memory_.buffers().unsent_bytes();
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
  const auto messages = static_cast<std::int64_t>(is_list_ ? count_revisions(response) : 1);
  for (std::int64_t i = 0; i < messages; ++i) {
    sends.events.add(took / messages);
    sends.each_event.add(took / static_cast<std::int64_t>(response.events.size()));
  }
}

std::size_t WatchSender::fragment_limit() const {
  return context_.server.config().max_request_bytes + kGrpcOverheadBytes;
}

}  // namespace truss::api
