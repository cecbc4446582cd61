#include "services/watch_service.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "calls/permit.h"
#include "codec/proto_bytes.h"
#include "services/watch_sender.h"
#include "truss/mvcc/cost.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/watch.h"
#include "truss/mvcc/watch_lock.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;

constexpr std::size_t kWatchRequestsPerTimeSlice = 32;
/// A stream with this many unhandled requests or bytes is not read.
constexpr std::size_t kMaxWaitingWatchRequests = 1024;
constexpr std::size_t kMaxWaitingWatchBytes = 1 << 20;
/// A larger request is not handled on its connection's thread.
constexpr std::size_t kMaxDirectRequestBytes = 4 << 10;
/// Requests are not handled while this many acknowledgments wait, because most requests add one.
constexpr std::size_t kMaxQueuedWatchResponses = 2 * mvcc::WatchQueue::kLimit;
/// Kubernetes' reads wait until its watch cache has reached the store's revision, but it requests
/// progress only every 100 ms. After each request, its stream therefore gets "follow-ups" for a
/// little longer than that: unrequested progress reports for new revisions.
constexpr Duration kFollowUpPeriod = std::chrono::milliseconds(120);
constexpr Duration kFollowUpInterval = std::chrono::milliseconds(5);
/// Kubernetes stores its objects under this prefix by default, and its last compaction in this key.
constexpr std::string_view kKubernetesPrefix = "/registry/";
constexpr std::string_view kKubernetesCompactionKey = "compact_rev_key";
/// A stream that must poll its connection doubles the interval while its client takes nothing.
constexpr Duration kFirstPollInterval = std::chrono::milliseconds(1);
constexpr Duration kLastPollInterval = std::chrono::milliseconds(250);
constexpr std::string_view kCompacted = "etcdserver: mvcc: required revision has been compacted";

// Formats an error as Go's gRPC library does.
std::string status_text(const Error& error) {
  return "rpc error: code = " + std::string(code_name(error.code)) + " desc = " + error.message;
}

// One client stream. It handles the client's requests, and decides when progress is reported.
//
// The path of an event: WatchHub offers it to `queue_`, which calls notify(). A DrainRound then
// calls drain(), where `sender_` encodes the event and passes it to the connection.
//
// The callbacks record what has happened in `inbox_` and queue a time slice for drain(). It runs in
// `round_`, or in `large_round_` if the next response is large. Only one time slice is queued or
// running at a time, and it owns the rest of the state. A simple request on an idle stream gets its
// time slice immediately, on the connection's thread.
// Progress is reported on request, periodically for quiet watches with `progress_notify`
// (report_progress()), and as follow-ups for Kubernetes (follow_up_progress()).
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
        connection_(net::MemoryAccount::connection_of(info.caller.address)) {}
  // The hub may wake this object until the watches are gone.
  ~WatchSession() override { watches_.reset(); }

  void start(WatchBuffers& buffers) {
    memory_.emplace(buffers, connection_, weak_from_this(), [this] { notify(0, [](Inbox&) {}); });
    sender_.emplace(context_, *port_, info_.from_gateway, progress_, *memory_);
    queue_ = std::make_shared<mvcc::WatchQueue>(
        [this](std::size_t bytes) { notify(bytes, [](Inbox&) {}); }, mvcc::WatchQueue::kLimit,
        [&buffers] { return buffers.queue_bytes(); }, buffers.bursts(), &*memory_);
    watches_ = context_.server.store().watch_stream(queue_);
    schedule_progress();
  }

  void on_message(SharedBytes message) override {
    const bool is_simple = is_simple_request(message.view());
    const bool is_idle = record(0, [&](Inbox& inbox) {
      inbox.request_bytes += message.size();
      inbox.requests.push_back(std::move(message));
      const bool is_full = inbox.requests.size() >= kMaxWaitingWatchRequests ||
                           inbox.request_bytes >= kMaxWaitingWatchBytes;
      if (is_full && !std::exchange(inbox.is_paused, true)) port_->pause_receiving(true);
    });
    if (!is_idle) return;
    if (!is_simple || mvcc::is_watch_lock_busy(context_.server.store()))
      return round_.add(handle(), 0);
    run_time_slice(round_, Reach::kWithoutEvents);
  }
  void on_writable() override {
    notify(DrainRound::kTimeSliceBytes, [](Inbox&) {});
  }
  void on_done(const Error&) override {
    report_replay_time();
    notify(0, [](Inbox& inbox) { inbox.is_done = true; });
    // The destructor waits for the hub's lock, so the connection's thread must not run it.
    round_.executor().post([self = shared_from_this()] { self->release(); });
  }

  void drain(DrainRound& round) override {
    run_time_slice(round, &round == &large_round_ ? Reach::kLarge : Reach::kSmall);
  }

 private:
  using Reach = WatchSender::Reach;

  struct Inbox {
    std::deque<SharedBytes> requests;
    std::size_t request_bytes = 0;
    std::optional<Result<auth::AuthInfo>> identity;  // the user of `identifying_`
    // The output size, if the stream was notified since the time slice began.
    std::optional<std::size_t> woken;
    bool is_paused = false;  // reading from the client is paused
    bool is_progress_due = false;
    bool is_follow_up_due = false;
    bool has_polled = false;
    bool is_done = false;         // the call has ended
    bool has_time_slice = false;  // a time slice is queued or running
  };

  // A watch with a start revision is not simple, because its replay holds the hub's lock while it
  // reads from the disk.
  bool is_simple_request(ByteView message) const {
    return !info_.from_gateway && message.size() <= kMaxDirectRequestBytes &&
           parse<WatchRequest>(message).create_request().start_revision() == 0;
  }

  void run_time_slice(DrainRound& round, Reach reach) {
    bool more_requests = read_inbox();
    report_replay_time();
    if (more_requests && !closed_) {
      handle_requests();
      // The responses are sent below, so their notifications must not cause another time slice.
      more_requests = read_inbox();
    }
    const bool more_progress = !closed_ && report_progress();
    const bool more_output = !closed_ && send_responses(round, reach);
    if (!closed_) continue_replays();
    if (!closed_) poll_if_needed();
    if (reach == Reach::kLarge) std::this_thread::yield();  // lets writers run first
    if (more_output && sender_->has_large_response())
      return large_round_.add(handle(), sender_->response_bytes());
    const bool has_room = !closed_ && has_capacity_for_responses();
    end_time_slice(more_output || (has_room && (more_requests || more_progress)));
  }

  // Applies `change` to the inbox. `bytes` is the size of the pending output. Returns whether the
  // stream had no time slice, in which case the caller must provide one. Thread: any.
  template <class Change>
  bool record(std::size_t bytes, Change change) {
    const std::scoped_lock lock(mutex_);
    change(inbox_);
    inbox_.woken = std::max(bytes, inbox_.woken.value_or(0));
    return !std::exchange(inbox_.has_time_slice, true);
  }

  // Like record(), but it queues the time slice.
  template <class Change>
  void notify(std::size_t bytes, Change change) {
    if (record(bytes, change)) round_.add(handle(), sender_->cost_of(bytes));
  }

  // Returns whether requests are ready to be handled.
  bool read_inbox() {
    std::unique_lock lock(mutex_);
    const bool has_requests = !inbox_.requests.empty();
    inbox_.woken.reset();
    const bool is_done = inbox_.is_done;
    const auto identity = std::exchange(inbox_.identity, std::nullopt);
    // A periodic report starts at the lowest watch ID.
    if (std::exchange(inbox_.is_progress_due, false)) progress_from_ = INT64_MIN;
    const bool is_follow_up_due = std::exchange(inbox_.is_follow_up_due, false);
    if (std::exchange(inbox_.has_polled, false)) is_polling_ = false;
    lock.unlock();
    if (is_done) close();
    if (is_follow_up_due && !closed_) follow_up_progress();
    if (identity && !closed_) create(*std::exchange(identifying_, std::nullopt), *identity);
    return has_requests && !identifying_;
  }

  // Charges the client for the time that its watches spent reading events from history.
  void report_replay_time() {
    if (const Duration time = queue_->take_replay_time(); time > Duration::zero())
      port_->add_work(time);
  }

  void end_time_slice(bool has_more) {
    std::unique_lock lock(mutex_);
    inbox_.has_time_slice = has_more || inbox_.woken;
    if (!inbox_.has_time_slice) return;
    const std::size_t cost =
        has_more ? DrainRound::kTimeSliceBytes : sender_->cost_of(*inbox_.woken);
    lock.unlock();
    round_.add(handle(), cost);
  }

  DrainRound::Handle handle() { return {weak_from_this(), client_, connection_}; }
  bool has_capacity_for_responses() const {
    return queue_->acknowledgments() < kMaxQueuedWatchResponses;
  }

  // Requests wait while the user of a new watch is being identified.
  void handle_requests() {
    for (std::size_t left = kWatchRequestsPerTimeSlice; left > 0; --left) {
      if (identifying_ || !has_capacity_for_responses()) return;
      const std::optional<SharedBytes> message = next_request();
      if (!message) return;
      take(parse<WatchRequest>(message->view()));
    }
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

  // Returns whether more can be sent right away. A corrupt history ends the stream with
  // Unavailable, because clients then resume their watches elsewhere, whereas they give up a
  // canceled watch.
  bool send_responses(DrainRound& round, Reach reach) {
    const Result<bool> has_more = sender_->send(*queue_, *watches_, round, reach);
    if (has_more) return *has_more;
    port_->finish({Code::kUnavailable, has_more.error().message});
    close();
    return false;
  }

  // Lets the hub read the next response from history without waiting for its timer.
  void continue_replays() {
    const bool has_grant = memory_->has_unused_grant();
    if (!has_grant && (!queue_->is_held_back() || memory_->is_waiting())) return;
    if (!sender_->has_room()) return memory_->end_unused_grant();
    if (watches_->resume_replays()) return;
    queue_->clear_held_back();
    if (!sender_->is_sending()) memory_->end_unused_grant();
  }

  void poll_if_needed() {
    if (!sender_->needs_polling() || std::exchange(is_polling_, true)) return;
    if (std::exchange(polled_at_bytes_, sender_->sent_bytes()) != sender_->sent_bytes())
      poll_interval_ = kFirstPollInterval;
    round_.executor().post_at(context_.clock.now() + poll_interval_, [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->notify(0, [](Inbox& inbox) { inbox.has_polled = true; });
    });
    poll_interval_ = std::min(2 * poll_interval_, kLastPollInterval);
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
        if (is_watch_cache()) extend_follow_ups();
        break;
      case WatchRequest::REQUEST_UNION_NOT_SET:
        break;
    }
  }

  // Permissions are checked only when a watch is created. An open watch continues if its permission
  // is revoked.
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
    const Result<> permitted =
        by ? context_.server.auth_store().is_range_permitted(*by, key, r.range_end())
           : Result<>(Unexpected(by.error()));
    if (!permitted) return refuse(status_text(permitted.error()));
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
    const std::size_t bytes = watch_bytes_ + mvcc::WatchStream::memory_bytes_of(request);
    // The margin lets a client replace its watches by slightly larger ones once memory is full.
    if (!charge_.try_grow_to(bytes + bytes / 32) && !charge_.grow_to(bytes))
      return refuse(status_text(charge_.rejection()));
    const std::int64_t id = watches_->create(request);
    if (id != kNoWatch && r.progress_notify()) {
      progress_.is_quiet[id] = true;
      watches_kubernetes_ = watches_kubernetes_ || key.starts_with(kKubernetesPrefix);
    }
    update_charge();
  }

  void update_charge() {
    if (!context_.memory->is_set()) return;
    watch_bytes_ = watches_->memory_bytes();
    charge_.shrink_to(watch_bytes_);
  }

  void report_progress_now() {
    if (watches_->size() > 0) watches_->request_progress();
  }

  // Since Kubernetes 1.33, the watch cache sends no metadata of its own. Its stream requires a
  // leader, and has a watch with `progress_notify`. Other clients use these options too, so the
  // keys must also be those of Kubernetes. The gRPC proxy's streams name another source.
  bool is_watch_cache() const {
    if (info_.from_watch_cache) return true;
    if (names_source_ || !info_.require_leader || progress_.is_quiet.empty()) return false;
    const mvcc::RangeRequest marker{.key = kKubernetesCompactionKey};
    // For one key, the estimate is exact, and unlike a read it appears in no metric.
    return watches_kubernetes_ ||
           mvcc::estimate_cost(context_.server.store(), marker).keys_returned > 0;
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

  // The hub queues a report after all events up to its revision, and only if no watch of the stream
  // is behind. Reports must not fill the queue of a client that is not reading.
  void follow_up_progress() {
    const bool is_new = context_.server.store().current_revision() > progress_.reported_revision;
    if (is_new && sender_->has_room()) report_progress_now();
    const MonoTime now = context_.clock.now();
    now < follow_up_until_ ? schedule_follow_up(now) : follow_up_until_.reset();
  }

  // Rejects a watch before it reaches the store.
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
    progress_.is_quiet.erase(id);
    update_charge();
  }

  // Schedules the next periodic report, in which each watch without an event since the last one
  // gets an empty response.
  void schedule_progress() {
    const std::lock_guard lock(mutex_);
    if (is_released_) return;
    const Duration interval = context_.options.watch_progress_notify_interval;
    timer_ = round_.executor().post_at(context_.clock.now() + interval, [weak = weak_from_this()] {
      if (auto self = weak.lock())
        self->notify(0, [](Inbox& inbox) { inbox.is_progress_due = true; });
    });
  }
  // Continues the periodic report, if one is due. Returns whether watches are left for the next
  // time slice.
  bool report_progress() {
    if (!progress_from_) return false;
    auto it = progress_.is_quiet.lower_bound(*progress_from_);
    for (std::size_t left = kWatchRequestsPerTimeSlice; it != progress_.is_quiet.end();
         ++it, --left) {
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
  bool is_released_ = false;                       // release() has canceled the timer
  std::optional<WatchCreateRequest> identifying_;  // a request whose user is not known yet
  std::shared_ptr<mvcc::WatchQueue> queue_;
  std::unique_ptr<mvcc::WatchStream> watches_;
  net::MemoryAccount::Charge charge_{context_.memory, net::MemoryAccount::Kind::kWatches,
                                     info_.caller.address};
  std::size_t watch_bytes_ = 0;        // the memory of `watches_`
  std::optional<WatchMemory> memory_;  // set by start()
  const bool names_source_ = info_.call && info_.call->has_metadata("source");
  WatchProgress progress_;
  std::optional<WatchSender> sender_;  // set by start()
  bool watches_kubernetes_ = false;    // a watch with progress_notify began under kKubernetesPrefix
  bool is_polling_ = false;            // the timer of poll_if_needed() is running
  Duration poll_interval_ = kFirstPollInterval;
  std::uint64_t polled_at_bytes_ = 0;
  std::optional<std::int64_t> progress_from_;  // the ID at which the periodic report continues
  std::optional<MonoTime> follow_up_until_;    // set while a follow-up report is scheduled or due
  bool closed_ = false;
};

}  // namespace

WatchService::WatchService(Context& context, Runtime& runtime) : context_(context) {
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
                     session->start(buffers_);
                     return session;
                   });
}

}  // namespace truss::api
