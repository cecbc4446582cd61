#include "services/watch_service.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "calls/permit.h"
#include "codec/proto_bytes.h"
#include "truss/mvcc/burst_budget.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/watch.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;

constexpr std::int64_t kNoWatch = -1;
constexpr std::size_t kGrpcOverheadBytes = 512 * 1024;
constexpr std::size_t kSendHighWater = 1u << 20;
/// All streams divide these among themselves: the bytes of encoded responses that are not sent yet,
/// and the bytes of queued events if there is no memory limit.
constexpr std::size_t kAllUnsentWatchBytes = 32 << 20;
constexpr std::size_t kAllQueuedWatchBytes = 256 << 20;
constexpr std::size_t kMinWatchShare = 256 << 10;
/// Streams share the encoding of a single event of this size. A smaller one is cheaper to repeat.
constexpr std::size_t kMinSharedEventBytes = 1 << 10;
constexpr std::size_t kMaxBurstBytes = 1u << 30;
/// Events of this size stay below 4 MiB as JSON.
constexpr std::size_t kMaxJsonEventBytes = 2u << 20;
/// A response with events of this size, or with so many previous values to look up, takes too long
/// for a slice. It is sent from a separate executor.
constexpr std::size_t kLargeWatchResponseBytes = 512 << 10;
constexpr std::size_t kManyPreviousValues = 64;
/// The gateway converts each message to JSON, so a byte costs about this many times as much.
constexpr std::size_t kJsonCostFactor = 32;
constexpr std::size_t kWatchRequestsPerSlice = 32;
constexpr std::size_t kWatchResponsesPerSlice = 128;
/// A stream with so many unhandled requests or bytes is not read.
constexpr std::size_t kMaxWaitingWatchRequests = 1024;
constexpr std::size_t kMaxWaitingWatchBytes = 1 << 20;
/// Requests are not handled while so many responses wait, because most requests add one.
constexpr std::size_t kMaxQueuedWatchResponses = 2 * mvcc::WatchQueue::kLimit;
/// Kubernetes' reads wait until its watch cache has reached the store's revision, but it requests
/// progress only every 100 ms. For a little longer than that, its stream is told of new revisions.
constexpr Duration kFollowUpPeriod = std::chrono::milliseconds(120);
constexpr Duration kFollowUpInterval = std::chrono::milliseconds(5);
constexpr std::string_view kCompacted = "etcdserver: mvcc: required revision has been compacted";

// An error as Go's gRPC spells it.
std::string status_text(const Error& error) {
  return "rpc error: code = " + std::string(code_name(error.code)) + " desc = " + error.message;
}

std::size_t share_of_stream(const Context& context, std::size_t total) {
  return total / std::max<std::size_t>(context.watch_streams, 1);
}

// Returns how many bytes of events a stream may queue. Streams that catch up at the same time fill
// the memory faster than it is sampled, so they divide a fixed part of the limit among themselves.
std::size_t watch_queue_room(const Context& context) {
  const std::size_t room = context.unsent_limit(mvcc::WatchQueue::kRoom);
  const MemoryGate& gate = context.memory_gate;
  const std::size_t total = gate.is_set() ? gate.limit() / 32 : kAllQueuedWatchBytes;
  return std::min(room, std::max(share_of_stream(context, total), kMinWatchShare));
}

// Returns how many bytes of events all streams together may queue beyond their own room.
std::size_t watch_burst_limit(const Context& context) {
  if (!context.memory_gate.is_set()) return kMaxBurstBytes;
  if (context.memory.is_short()) return 0;
  return std::min<std::size_t>(context.memory_gate.limit() / 4, kMaxBurstBytes);
}

// Charges the watches of one stream to its client.
class WatchMemory {
 public:
  WatchMemory(const Context& context, const CallInfo& info)
      : account_(context.client_memory, net::ClientMemory::Kind::kWatches, info.caller.address),
        is_limited_(context.client_memory != nullptr) {}

  // Makes room for a watch. The caller must then call add().
  Result<> reserve(const mvcc::WatchRequest& request) {
    if (account_.grow_to(total_ + bytes_of(request))) return {};
    return Unexpected(account_.rejection());
  }
  // `id` is kNoWatch if the store has rejected the watch.
  void add(std::int64_t id, const mvcc::WatchRequest& request) {
    if (is_limited_ && id != kNoWatch) total_ += bytes_[id] = bytes_of(request);
    account_.shrink_to(total_);
  }
  void remove(std::int64_t id) {
    if (const auto node = bytes_.extract(id)) total_ -= node.mapped();
    account_.shrink_to(total_);
  }

 private:
  // The hub keeps the keys in the watch's broadcast, in its group and in the index of groups.
  static std::size_t bytes_of(const mvcc::WatchRequest& request) {
    return 768 + 3 * (request.key.size() + request.range_end.size());
  }

  net::ClientMemory::Account account_;
  const bool is_limited_;
  absl::flat_hash_map<std::int64_t, std::size_t> bytes_;  // by watch ID
  std::size_t total_ = 0;
};

// One client stream and its watches.
//
// The callbacks note what has happened in `inbox_` and queue a slice in one of the two rounds. Only
// one slice is queued or running at a time, and it owns the rest of the state.
class WatchSession final : public net::StreamHandler,
                           public DrainRound::Stream,
                           public std::enable_shared_from_this<WatchSession> {
 public:
  WatchSession(Context& context, DrainRound& round, DrainRound& large_round, const CallInfo& info,
               std::shared_ptr<StreamPort> port)
      : context_(context),
        round_(round),
        large_round_(large_round),
        info_(info),
        port_(std::move(port)),
        client_(std::hash<std::string_view>()(client_key(info))),
        connection_(std::hash<std::string_view>()(info.caller.address)) {}
  // The hub may wake this object until the watches are gone.
  ~WatchSession() override { watches_.reset(); }

  void start(std::shared_ptr<mvcc::BurstBudget> bursts) {
    ++context_.watch_streams;
    queue_ = std::make_shared<mvcc::WatchQueue>(
        [this](std::size_t bytes) { notify(bytes, [](Inbox&) {}); }, mvcc::WatchQueue::kLimit,
        [&context = context_] { return watch_queue_room(context); }, std::move(bursts));
    watches_ = context_.server.store().watch_stream(queue_);
    schedule_progress();
  }

  void on_message(SharedBytes message) override {
    notify(0, [&](Inbox& inbox) {
      inbox.request_bytes += message.size();
      inbox.requests.push_back(std::move(message));
      const bool is_full = inbox.requests.size() >= kMaxWaitingWatchRequests ||
                           inbox.request_bytes >= kMaxWaitingWatchBytes;
      if (is_full && !std::exchange(inbox.is_paused, true)) port_->pause_receiving(true);
    });
  }
  void on_writable() override {
    notify(DrainRound::kSliceBytes, [](Inbox&) {});
  }
  void on_done(const Error&) override {
    report_replay_time();
    notify(0, [](Inbox& inbox) { inbox.is_done = true; });
    // The destructor waits for the hub's lock, so the connection's thread must not run it.
    round_.executor().post([self = shared_from_this()] { self->release(); });
  }

  void drain(DrainRound& round) override {
    read_inbox();
    report_replay_time();
    const bool is_large_round = &round == &large_round_;
    const bool more_requests = !closed_ && handle_requests();
    const bool more_progress = !closed_ && report_progress();
    const bool more_output = !closed_ && send_responses(round, is_large_round);
    if (is_large_round) std::this_thread::yield();  // writers first
    if (more_output && sending_ && is_large(*sending_))
      return large_round_.add(handle(), sending_->event_bytes);
    const bool has_room = !closed_ && has_room_for_responses();
    end_slice(more_output || (has_room && (more_requests || more_progress)));
  }

 private:
  struct Inbox {
    std::deque<SharedBytes> requests;
    std::size_t request_bytes = 0;
    std::optional<Result<auth::AuthInfo>> identity;  // for `identifying_`
    std::optional<std::size_t> woken;  // since the last slice began, with so much output
    bool is_paused = false;
    bool is_progress_due = false;
    bool is_follow_up_due = false;
    bool is_done = false;
    bool has_slice = false;  // queued or running
  };

  template <class Change>
  void notify(std::size_t bytes, Change change) {
    {
      const std::lock_guard lock(mutex_);
      change(inbox_);
      inbox_.woken = std::max(bytes, inbox_.woken.value_or(0));
      if (std::exchange(inbox_.has_slice, true)) return;
    }
    round_.add(handle(), cost_of(bytes));
  }

  void read_inbox() {
    std::unique_lock lock(mutex_);
    inbox_.woken.reset();
    const bool is_done = inbox_.is_done;
    const auto identity = std::exchange(inbox_.identity, std::nullopt);
    if (std::exchange(inbox_.is_progress_due, false)) progress_from_ = INT64_MIN;
    const bool is_follow_up_due = std::exchange(inbox_.is_follow_up_due, false);
    lock.unlock();
    if (is_done) close();
    if (is_follow_up_due && !closed_) follow_up_progress();
    if (identity && !closed_) create(*std::exchange(identifying_, std::nullopt), *identity);
  }

  void report_replay_time() {
    if (const Duration time = queue_->take_replay_time(); time > Duration::zero())
      port_->add_work(time);
  }

  void end_slice(bool has_more) {
    std::unique_lock lock(mutex_);
    inbox_.has_slice = has_more || inbox_.woken;
    if (!inbox_.has_slice) return;
    const std::size_t cost = has_more ? DrainRound::kSliceBytes : cost_of(*inbox_.woken);
    lock.unlock();
    round_.add(handle(), cost);
  }

  DrainRound::Handle handle() { return {weak_from_this(), client_, connection_}; }
  std::size_t cost_of(std::size_t bytes) const {
    return info_.from_gateway ? bytes * kJsonCostFactor : bytes;
  }
  bool has_room_for_responses() const { return queue_->size() < kMaxQueuedWatchResponses; }

  // Returns whether requests may be left. They wait while a user is being found out.
  bool handle_requests() {
    for (std::size_t left = kWatchRequestsPerSlice; !identifying_; --left) {
      if (left == 0 || !has_room_for_responses()) return true;
      const std::optional<SharedBytes> message = next_request();
      if (!message) break;
      take(parse<WatchRequest>(message->view()));
    }
    return false;
  }

  std::optional<SharedBytes> next_request() {
    const std::lock_guard lock(mutex_);
    if (inbox_.requests.empty()) return std::nullopt;
    SharedBytes message = std::move(inbox_.requests.front());
    inbox_.requests.pop_front();
    inbox_.request_bytes -= message.size();
    const bool has_room = inbox_.requests.size() < kMaxWaitingWatchRequests / 2 &&
                          inbox_.request_bytes < kMaxWaitingWatchBytes / 2;
    if (has_room && std::exchange(inbox_.is_paused, false)) port_->pause_receiving(false);
    return message;
  }

  // Returns whether more may be sent right away. If the connection is full, on_writable comes.
  bool send_responses(DrainRound& round, bool is_large_round) {
    std::size_t cost = 0;
    for (std::size_t left = kWatchResponsesPerSlice; port_->queued_bytes() < send_limit(); --left) {
      if (!sending_ && !next_response()) return false;
      if (left == 0 || cost >= DrainRound::kSliceBytes) return true;
      if (is_large(*sending_) && !is_large_round) return true;
      if (sent_ == 0 && !complete_response()) return false;
      const std::size_t sent_before = sent_;
      is_worth_sharing(*sending_) && !splits(*sending_) ? send_alike(round) : send_one();
      cost += cost_of(sending_->event_bytes) * (sent_ - sent_before);
      if (sent_ <= sending_->others.size()) continue;
      note_sent(*sending_);
      sending_.reset();
      frame_.reset();
    }
    return false;
  }

  bool is_worth_sharing(const mvcc::WatchResponse& response) const {
    return !response.others.empty() || response.events.size() > 1 ||
           (response.event_bytes >= kMinSharedEventBytes && !info_.from_gateway);
  }

  // Whether sending the response to its next watch is too much work for a slice.
  bool is_large(const mvcc::WatchResponse& response) const {
    if (frame_ && !info_.from_gateway) return false;
    if (cost_of(response.event_bytes) >= kLargeWatchResponseBytes) return true;
    const auto lacks_previous = [](const mvcc::Event& e) { return !e.prev_kv && !e.is_create(); };
    return sent_ == 0 && response.prev_kv && response.events.size() > kManyPreviousValues &&
           std::any_of(response.events.begin(), response.events.end(), lacks_previous);
  }

  void take(const WatchRequest& request) {
    switch (request.request_union_case()) {
      case WatchRequest::kCreateRequest:
        ask_for(request.create_request());
        break;
      case WatchRequest::kCancelRequest:
        cancel(request.cancel_request().watch_id());
        break;
      case WatchRequest::kProgressRequest:
        report_progress_now();
        if (info_.from_watch_cache) extend_follow_ups();
        break;
      case WatchRequest::REQUEST_UNION_NOT_SET:
        break;
    }
  }

  // Only a watch's beginning is judged: one that is open stays so when the permission goes.
  void ask_for(const WatchCreateRequest& request) {
    if (request.start_revision() < 0) return refuse(std::string(kCompacted));
    auto by = identify(context_, info_);
    if (by || !is_token_ahead(context_, info_)) return create(request, by);
    identifying_ = request;
    when_identified(context_, info_, [self = shared_from_this()](Result<auth::AuthInfo> found) {
      self->notify(0, [&](Inbox& inbox) { inbox.identity = std::move(found); });
    });
  }

  void create(const WatchCreateRequest& r, const Result<auth::AuthInfo>& by) {
    const ByteView key = r.key().empty() ? ByteView("\0", 1) : ByteView(r.key());
    const Result<> fine =
        by ? context_.server.auth_store().is_range_permitted(*by, key, r.range_end())
           : Result<>(Unexpected(by.error()));
    if (!fine) return refuse(status_text(fine.error()));
    mvcc::WatchRequest request{.key = r.key(),
                               .range_end = r.range_end(),
                               .start_revision = r.start_revision(),
                               .watch_id = r.watch_id(),
                               .prev_kv = r.prev_kv(),
                               .fragment = r.fragment(),
                               .progress_notify = r.progress_notify()};
    for (const int filter : r.filters()) {
      if (filter == WatchCreateRequest::NOPUT) request.no_put = true;
      if (filter == WatchCreateRequest::NODELETE) request.no_delete = true;
    }
    if (auto status = memory_.reserve(request); !status) return refuse(status_text(status.error()));
    const std::int64_t id = watches_->create(request);
    memory_.add(id, request);
    if (id != kNoWatch && r.progress_notify()) progress_[id] = true;
  }

  void report_progress_now() {
    if (watches_->size() > 0) watches_->request_progress();
  }

  void extend_follow_ups() {
    const MonoTime now = context_.clock.now();
    if (!std::exchange(follow_up_until_, now + kFollowUpPeriod)) schedule_follow_up(now);
  }

  // All streams use the same instants, so that one wake-up serves them.
  void schedule_follow_up(MonoTime now) {
    const MonoTime when = now - now.time_since_epoch() % kFollowUpInterval + kFollowUpInterval;
    round_.executor().post_at(when, [weak = weak_from_this()] {
      if (auto self = weak.lock())
        self->notify(0, [](Inbox& inbox) { inbox.is_follow_up_due = true; });
    });
  }

  // The hub queues a report behind all events up to its revision, and only if no watch of the
  // stream is behind. Reports must not fill the queue of a client that is not reading.
  void follow_up_progress() {
    const bool is_new = context_.server.store().current_revision() > reported_revision_;
    if (is_new && port_->queued_bytes() < send_limit()) report_progress_now();
    const MonoTime now = context_.clock.now();
    now < follow_up_until_ ? schedule_follow_up(now) : follow_up_until_.reset();
  }

  // A watch refused before the store sees it.
  void refuse(std::string reason) {
    mvcc::WatchResponse response;
    response.watch_id = kNoWatch;
    response.revision = context_.server.store().current_revision();
    response.created = true;
    response.canceled = true;
    response.cancel_reason = std::move(reason);
    queue_->offer(response, true);
  }

  void cancel(std::int64_t id) {
    if (!watches_->cancel(id)) return;
    progress_.erase(id);
    memory_.remove(id);
  }

  // Only from 3.7 on, which tells of it.
  void note_sent(const mvcc::WatchResponse& response) {
    if (context_.level() < server::CompatLevel::k37) return;
    const Duration took = context_.clock.now() - taken_at_;
    Observed::WatchSends& sends = context_.observed.watch_sends;
    if (response.created || response.canceled) return sends.controls.add(took);
    if (response.events.empty()) return sends.progress.add(took);
    sends.events.add(took);
    sends.each_event.add(took / static_cast<std::int64_t>(response.events.size()));
  }

  // Gets the oldest response ready to be sent to its watches.
  bool next_response() {
    sending_ = rest_ ? std::exchange(rest_, std::nullopt) : queue_->take();
    if (!sending_) return false;
    if (context_.level() >= server::CompatLevel::k37) taken_at_ = context_.clock.now();
    if (sending_->watch_id == kNoWatch && !sending_->created)
      reported_revision_ = sending_->revision;
    sent_ = 0;
    return !sending_->corrupt || fail_over(sending_->cancel_reason);
  }

  // Adds the previous values, and leaves the revisions that make the response too large for later.
  bool complete_response() {
    auto rest = watches_->fill_and_split(
        *sending_, info_.from_gateway ? kMaxJsonEventBytes : mvcc::WatchQueue::kMaxResponseBytes);
    if (!rest) return fail_over(rest.error().message);
    rest_ = *std::move(rest);
    return true;
  }

  // Ends the stream because this member's history is corrupt. Clients resume their watches after
  // Unavailable, whereas they give up a canceled watch. Returns false.
  bool fail_over(std::string why) {
    port_->finish({Code::kUnavailable, std::move(why)});
    close();
    return false;
  }

  // Names the next watch of the response.
  std::int64_t next_watch() {
    const mvcc::WatchResponse& response = *sending_;
    const std::int64_t id = sent_ == 0 ? response.watch_id : response.others[sent_ - 1];
    ++sent_;
    if (progress_.empty()) return id;
    if (response.canceled) progress_.erase(id);
    const auto it = progress_.find(id);
    if (it != progress_.end() && !response.events.empty()) it->second = false;
    return id;
  }

  // Sends the response to the next of its watches.
  void send_one() {
    mvcc::WatchResponse& response = *sending_;
    response.watch_id = next_watch();
    if (splits(response)) return send_fragments(response);
    port_->send(encode_watch(context_.header(), response, 0, response.events.size(), false));
  }

  // ... to as many of them as there is room for, one at least.
  void send_alike(DrainRound& round) {
    if (!frame_) frame_ = round.frame_of(context_.header(), *sending_);
    const std::size_t each = frame_->head.size() + frame_->tail.size();
    const std::size_t limit = send_limit();
    const std::size_t queued = std::min(port_->queued_bytes(), limit);
    const std::size_t room = info_.from_gateway ? 0 : limit - queued;
    const std::size_t end = sent_ + std::max<std::size_t>(1, room / each);
    net::MessageSeries::Marks ids;
    while (sent_ <= sending_->others.size() && sent_ < end) add_watch_id(ids, next_watch());
    port_->send_series({frame_->head, ids, frame_->tail});
  }

  std::size_t send_limit() const {
    const std::size_t share = share_of_stream(context_, kAllUnsentWatchBytes);
    return context_.unsent_limit(std::clamp(share, kUnsentWhenShort, kSendHighWater));
  }
  std::size_t fragment_limit() const {
    return context_.server.config().max_request_bytes + kGrpcOverheadBytes;
  }
  bool splits(const mvcc::WatchResponse& response) const {
    return response.fragment && response.events.size() > 1 &&
           watch_size(context_.header(), response) >= fragment_limit();
  }

  // Pieces below the limit, each of one event at least; all but the last say `fragment`.
  void send_fragments(const mvcc::WatchResponse& response) {
    const Header header = context_.header();
    const std::size_t limit = fragment_limit();
    mvcc::WatchResponse empty = response;
    empty.events = {};
    const std::size_t base = watch_size(header, empty) + 2;  // and the fragment flag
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
      port_->send(encode_watch(header, response, first, last, more));
      first = last;
    }
  }

  // Every interval: watches that were quiet since the last one get an empty response.
  void schedule_progress() {
    const std::lock_guard lock(mutex_);
    if (is_released_) return;
    const Duration interval = context_.options.watch_progress_notify_interval;
    timer_ = round_.executor().post_at(context_.clock.now() + interval, [weak = weak_from_this()] {
      if (auto self = weak.lock())
        self->notify(0, [](Inbox& inbox) { inbox.is_progress_due = true; });
    });
  }
  // Returns whether watches are left for the next slice.
  bool report_progress() {
    if (!progress_from_) return false;
    auto it = progress_.lower_bound(*progress_from_);
    for (std::size_t left = kWatchRequestsPerSlice; it != progress_.end(); ++it, --left) {
      progress_from_ = it->first;
      if (left == 0) return true;
      if (std::exchange(it->second, true)) watches_->request_progress(it->first);
    }
    progress_from_.reset();
    schedule_progress();
    return false;
  }

  void close() {
    closed_ = true;
    release();
    watches_.reset();
  }
  void release() {
    const std::lock_guard lock(mutex_);
    if (std::exchange(is_released_, true)) return;
    --context_.watch_streams;
    round_.executor().cancel(timer_);
  }

  Context& context_;
  DrainRound& round_;
  DrainRound& large_round_;
  const CallInfo info_;
  std::shared_ptr<StreamPort> port_;
  const std::size_t client_;
  const std::size_t connection_;
  std::mutex mutex_;  // guards the next three
  Inbox inbox_;
  TimerId timer_ = TimerId::kNone;
  bool is_released_ = false;
  std::optional<WatchCreateRequest> identifying_;  // its user is not known yet
  std::shared_ptr<mvcc::WatchQueue> queue_;
  std::unique_ptr<mvcc::WatchStream> watches_;
  WatchMemory memory_{context_, info_};
  std::optional<mvcc::WatchResponse> sending_;  // taken, and not yet sent to all its watches
  std::optional<mvcc::WatchResponse> rest_;     // the revisions that were split off `sending_`
  std::optional<WatchFrame> frame_;             // of their messages, once several were alike
  std::size_t sent_ = 0;                        // how many of its watches have it
  MonoTime taken_at_{};
  std::map<std::int64_t, bool> progress_;  // watches with progress_notify: quiet since last time
  std::optional<std::int64_t> progress_from_;  // the ID at which the periodic report continues
  std::optional<MonoTime> follow_up_until_;    // set while a follow-up report is scheduled or due
  std::int64_t reported_revision_ = 0;         // by the last progress report for the whole stream
  bool closed_ = false;
};

}  // namespace

WatchService::WatchService(Context& context, Runtime& runtime)
    : context_(context),
      bursts_(
          std::make_shared<mvcc::BurstBudget>([&context] { return watch_burst_limit(context); })) {
  rounds_.emplace_back(context.watches);
  for (std::size_t i = 1; i < context.options.watch_threads; ++i) {
    threads_.push_back(runtime.make_relay("api-watch-" + std::to_string(i), Lent::kNo));
    rounds_.emplace_back(*threads_.back());
  }
  for (std::size_t i = 0; i < rounds_.size(); ++i) {
    threads_.push_back(runtime.make_executor("api-events-" + std::to_string(i)));
    large_rounds_.emplace_back(*threads_.back());
  }
}

void WatchService::stop() {
  for (const auto& thread : threads_) thread->stop();
}

void WatchService::register_methods(MethodTable& table) {
  table.add_stream("/etcdserverpb.Watch/Watch",
                   [this](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     const std::size_t i = streams_opened_++ % rounds_.size();
                     auto session = std::make_shared<WatchSession>(
                         context_, rounds_[i], large_rounds_[i], info, std::move(port));
                     session->start(bursts_);
                     return session;
                   });
}

}  // namespace truss::api
