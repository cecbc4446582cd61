#include "services/watch_service.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "calls/permit.h"
#include "codec/proto_bytes.h"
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
constexpr std::size_t kMinWatchShare = 256 << 10;
constexpr std::size_t kLongResponse = 200;  // events
constexpr std::string_view kCompacted = "etcdserver: mvcc: required revision has been compacted";

// An error as Go's gRPC spells it.
std::string status_text(const Error& error) {
  return "rpc error: code = " + std::string(code_name(error.code)) + " desc = " + error.message;
}

// Returns how many bytes of events a stream may queue. Streams that catch up at the same time fill
// the memory faster than it is sampled, so they divide a fixed part of the limit among themselves.
std::size_t watch_queue_room(const Context& context) {
  const std::size_t room = context.unsent_limit(mvcc::WatchQueue::kRoom);
  if (!context.memory_gate.is_set()) return room;
  const std::size_t streams = std::max<std::size_t>(context.watch_streams, 1);
  const std::size_t share = context.memory_gate.limit() / 32 / streams;
  return std::min(room, std::max(share, kMinWatchShare));
}

// One client stream and its watches.
// Lives on: the executor of its round; the StreamHandler callbacks only post.
class WatchSession final : public net::StreamHandler,
                           public DrainRound::Stream,
                           public std::enable_shared_from_this<WatchSession> {
 public:
  WatchSession(Context& context, DrainRound& round, const CallInfo& info,
               std::shared_ptr<StreamPort> port)
      : context_(context), round_(round), info_(info), port_(std::move(port)) {}

  void start() {
    ++context_.watch_streams;
    queue_ = std::make_shared<mvcc::WatchQueue>(
        [weak = weak_from_this(), &round = round_](std::size_t bytes) { round.add(weak, bytes); },
        mvcc::WatchQueue::kLimit, [&context = context_] { return watch_queue_room(context); });
    watches_ = context_.server.store().watch_stream(queue_);
    schedule_progress();
  }

  void on_message(SharedBytes message) override {
    post([message = std::move(message)](WatchSession& self) mutable {
      self.receive(std::move(message));
    });
  }
  void on_writable() override {
    post([](WatchSession& self) { self.drain(); });
  }
  void on_done(const Error&) override {
    post([](WatchSession& self) { self.close(); });
  }

  // Sends what waits, until the connection is full; then on_writable comes.
  void drain() override {
    while (!closed_ && port_->queued_bytes() < send_limit()) {
      if (!sending_ && !next_response()) return;
      const bool worth_sharing = !sending_->others.empty() || sending_->events.size() > 1;
      worth_sharing && !splits(*sending_) ? send_alike() : send_one();
      if (sent_ <= sending_->others.size()) continue;
      note_sent(*sending_);
      const bool was_long = sending_->events.size() > kLongResponse;
      sending_.reset();
      frame_.reset();
      if (was_long) std::this_thread::yield();  // writers first
    }
  }

 private:
  template <class Work>
  void post(Work work) {
    round_.executor().post([self = shared_from_this(), work = std::move(work)]() mutable {
      if (!self->closed_) work(*self);
    });
  }

  // What comes while a user is being found out waits its turn.
  void receive(SharedBytes message) {
    waiting_.push_back(std::move(message));
    if (!identifying_) receive_waiting();
  }

  void receive_waiting() {
    while (!waiting_.empty() && !identifying_) {
      const SharedBytes message = std::move(waiting_.front());
      waiting_.pop_front();
      take(parse<WatchRequest>(message.view()));
    }
    drain();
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
    identifying_ = true;
    when_identified(context_, info_,
                    [self = shared_from_this(), request](Result<auth::AuthInfo> found) {
                      self->post([request, found = std::move(found)](WatchSession& session) {
                        session.identifying_ = false;
                        session.create(request, found);
                        session.receive_waiting();
                      });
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
    const std::int64_t id = watches_->create(request);
    if (id != kNoWatch && r.progress_notify()) progress_[id] = true;
  }

  void report_progress_now() {
    if (watches_->size() > 0) watches_->request_progress();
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
    if (watches_->cancel(id)) progress_.erase(id);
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
    sending_ = queue_->take();
    if (!sending_) return false;
    if (context_.level() >= server::CompatLevel::k37) taken_at_ = context_.clock.now();
    sent_ = 0;
    if (sending_->corrupt) return fail_over(sending_->cancel_reason);
    if (sending_->events.empty() || !sending_->prev_kv) return true;
    const Result<> filled = watches_->fill_prev_kv(*sending_);
    return filled || fail_over(filled.error().message);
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
  void send_alike() {
    if (!frame_) frame_ = round_.frame_of(context_.header(), *sending_);
    const std::size_t each = frame_->head.size() + frame_->tail.size();
    const std::size_t limit = send_limit();
    const std::size_t queued = std::min(port_->queued_bytes(), limit);
    const std::size_t end = sent_ + std::max<std::size_t>(1, (limit - queued) / each);
    net::MessageSeries::Marks ids;
    while (sent_ <= sending_->others.size() && sent_ < end) add_watch_id(ids, next_watch());
    port_->send_series({frame_->head, ids, frame_->tail});
  }

  std::size_t send_limit() const { return context_.unsent_limit(kSendHighWater); }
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
    const Duration interval = context_.options.watch_progress_notify_interval;
    timer_ = round_.executor().post_at(context_.clock.now() + interval, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->report_progress();
    });
  }
  void report_progress() {
    if (closed_) return;
    for (auto& [id, quiet] : progress_) {
      if (quiet) watches_->request_progress(id);
      quiet = true;
    }
    drain();
    schedule_progress();
  }

  void close() {
    if (!std::exchange(closed_, true)) --context_.watch_streams;
    round_.executor().cancel(timer_);
    watches_.reset();
  }

  Context& context_;
  DrainRound& round_;
  const CallInfo info_;
  std::shared_ptr<StreamPort> port_;
  std::deque<SharedBytes> waiting_;  // requests not looked at yet
  bool identifying_ = false;         // the first of them was, and its user isn't known yet
  std::shared_ptr<mvcc::WatchQueue> queue_;
  std::unique_ptr<mvcc::WatchStream> watches_;
  std::optional<mvcc::WatchResponse> sending_;  // taken, and not yet sent to all its watches
  std::optional<WatchFrame> frame_;             // of their messages, once several were alike
  std::size_t sent_ = 0;                        // how many of its watches have it
  MonoTime taken_at_{};
  std::map<std::int64_t, bool> progress_;  // watches with progress_notify: quiet since last time
  TimerId timer_ = TimerId::kNone;
  bool closed_ = false;
};

}  // namespace

WatchService::WatchService(Context& context, Runtime& runtime) : context_(context) {
  rounds_.emplace_back(context.watches);
  for (std::size_t i = 1; i < context.options.watch_threads; ++i) {
    threads_.push_back(runtime.make_relay("api-watch-" + std::to_string(i), Lent::kNo));
    rounds_.emplace_back(*threads_.back());
  }
}

void WatchService::stop() {
  for (const auto& thread : threads_) thread->stop();
}

void WatchService::register_methods(MethodTable& table) {
  table.add_stream(
      "/etcdserverpb.Watch/Watch", [this](const CallInfo& info, std::shared_ptr<StreamPort> port) {
        DrainRound& round = rounds_[streams_opened_++ % rounds_.size()];
        auto session = std::make_shared<WatchSession>(context_, round, info, std::move(port));
        session->start();
        return session;
      });
}

}  // namespace truss::api
