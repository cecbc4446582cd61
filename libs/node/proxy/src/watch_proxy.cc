// Serves a client's Watch stream from SharedWatches.
// - Requests are handled in order. A create request blocks later ones until the member has
//   confirmed it.
// - Responses are written directly until the client's queue is full. They then wait in a
//   WatchBacklog. When that is full too, the watches pause, and on_writable() resumes them.
// - Progress requests are forwarded, and repeated until a response covers all watches of the
//   stream.

#include "watch_proxy.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kFullAt = 1u << 20;  // bytes queued for the client
/// The proxy stops reading from a client that has this many requests waiting.
constexpr std::size_t kMaxWaitingRequests = 64;
/// Other clients' watches can keep the member from responding to a progress request, so the proxy
/// repeats the request for a while.
constexpr Duration kProgressRetryDelay = std::chrono::milliseconds(200);
constexpr int kProgressAttempts = 25;
/// Beyond this many pending progress requests, the oldest one is dropped.
constexpr std::uint64_t kMaxUnansweredProgress = 64;

/// Encodes the watch ID (field 2 of WatchResponse). Appended to a response, it overrides the ID in
/// it, because the last value of a protobuf field wins.
std::string id_field(std::int64_t id) {
  std::string out;
  PbWriter(out).put_varint(2, static_cast<std::uint64_t>(id));
  return out;
}

WatchTerms terms_of(const pb::WatchCreateRequest& request, const KeySpace& space,
                    const net::Metadata& metadata) {
  WatchTerms terms;
  terms.key = request.key().empty() ? std::string(1, '\0') : request.key();
  terms.range_end = request.range_end();
  space.enter(terms.key, terms.range_end);
  terms.filters.assign(request.filters().begin(), request.filters().end());
  terms.prev_kv = request.prev_kv();
  terms.fragment = request.fragment();
  terms.needs_leader =
      std::find(metadata.begin(), metadata.end(),
                std::pair<std::string, std::string>("hasleader", "true")) != metadata.end();
  return terms;
}

/// One client's Watch call. Like a member, it handles the requests one after another.
///
/// Lives on: the proxy's thread.
class ClientStream final : public net::StreamHandler,
                           public std::enable_shared_from_this<ClientStream> {
 public:
  ClientStream(SharedWatches& shared_watches, const KeySpace& space, net::IoThread& thread,
               Clock& clock, net::Metadata metadata, Traffic::Port port)
      : shared_watches_(shared_watches),
        space_(space),
        thread_(thread),
        clock_(clock),
        metadata_(std::move(metadata)),
        port_(std::move(port)) {}

  void on_message(SharedBytes message) override;
  // There is no on_half_close(): a client that has stopped sending still receives events.
  void on_writable() override;
  void on_done(const Error& why) override;

 private:
  class Watch;

  void handle_requests();
  void handle(const SharedBytes& message);
  void create(const pb::WatchCreateRequest& request);
  void created(std::int64_t id, const WatchUpdate& update);
  void cancel(std::int64_t id);
  bool in_use(std::int64_t id) const { return watches_.contains(id) || compacted_.contains(id); }
  void request_progress();
  void ask_progress();
  void report_progress(std::uint64_t requests, const SharedBytes& answer);
  void send(std::int64_t id, const WatchUpdate& update);
  void send(WatchBacklog::Response response);
  void write(WatchBacklog::Response response);
  pb::WatchResponse cancellation(std::int64_t id) const;
  void end(const Error& why);
  std::vector<std::shared_ptr<Watcher>> watchers() const;

  SharedWatches& shared_watches_;
  const KeySpace& space_;
  net::IoThread& thread_;
  Clock& clock_;
  const net::Metadata metadata_;
  Traffic::Port port_;
  WatchBacklog backlog_{shared_watches_.backlog_budget()};  ///< empty unless `full_`
  std::optional<Error> final_status_;                       ///< sent when the backlog is empty
  std::deque<SharedBytes> requests_;                        ///< not handled yet
  std::map<std::int64_t, std::shared_ptr<Watch>> watches_;
  /// Like a member, the proxy reserves the ID of a compacted watch until the client cancels it.
  std::set<std::int64_t> compacted_;
  std::int64_t next_id_ = 0;
  std::uint64_t watches_begun_ = 0;
  std::string header_;  ///< encoded header of the last response sent to the client
  std::uint64_t progress_requests_ = 0;
  std::uint64_t progress_responses_ = 0;  ///< requests that were answered or dropped
  int progress_attempts_ = 0;             ///< attempts left
  TimerId progress_timer_ = TimerId::kNone;
  bool creating_ = false;      ///< a watch waits for its `created` response
  bool automatic_id_ = false;  ///< the proxy chose the ID of that watch
  bool full_ = false;          ///< kFullAt bytes are queued, so responses go to the backlog
  bool over_ = false;          ///< the call has ended, or ends after the backlog
};

class ClientStream::Watch final : public Watcher {
 public:
  Watch(std::weak_ptr<ClientStream> owner, std::int64_t id, const net::Metadata& metadata)
      : id_(id), owner_(std::move(owner)), metadata_(metadata) {}

  const net::Metadata& metadata() const override { return metadata_; }
  bool deliver(const WatchUpdate& update) override {
    const auto owner = owner_.lock();
    if (owner == nullptr || owner->over_) return true;
    if (update.created) owner->created(id_, update);
    if (!update.canceled) {
      owner->send(id_, update);
      return owner->backlog_.has_room(SharedWatches::is_live(*this));
    }
    if (update.compact_revision > 0) owner->compacted_.insert(id_);
    owner->watches_.erase(id_);
    // Like a member, the proxy reports a rejected creation with the watch ID -1.
    owner->send(update.created ? -1 : id_, update);
    return true;
  }
  void lost(const Error& why) override {
    if (const auto owner = owner_.lock()) owner->end(why);
  }

 private:
  const std::int64_t id_;
  const std::weak_ptr<ClientStream> owner_;
  const net::Metadata metadata_;
};

void ClientStream::on_message(SharedBytes message) {
  port_.count_received();
  requests_.push_back(std::move(message));
  if (requests_.size() == kMaxWaitingRequests) port_.pause_receiving(true);
  handle_requests();
}

void ClientStream::handle_requests() {
  while (!over_ && !creating_ && !requests_.empty() && backlog_.has_room(true)) {
    if (requests_.size() == kMaxWaitingRequests) port_.pause_receiving(false);
    const SharedBytes message = std::move(requests_.front());
    requests_.pop_front();
    handle(message);
  }
}

void ClientStream::handle(const SharedBytes& message) {
  pb::WatchRequest request;
  if (!parse(request, message.view())) {
    return end({Code::kInternal,
                "grpc: failed to unmarshal the received message proto: cannot parse invalid "
                "wire-format data"});
  }
  if (request.has_create_request()) create(request.create_request());
  if (request.has_cancel_request()) cancel(request.cancel_request().watch_id());
  if (request.has_progress_request()) request_progress();
}

void ClientStream::create(const pb::WatchCreateRequest& request) {
  std::int64_t id = request.watch_id();
  automatic_id_ = id == 0;
  if (automatic_id_) {
    id = next_id_;
    while (in_use(id)) ++id;
  } else if (in_use(id)) {
    pb::WatchResponse refusal = cancellation(-1);
    refusal.set_created(true);
    refusal.set_cancel_reason("mvcc: duplicate watch ID provided on the WatchStream");
    send({serialize(refusal)});
    return;
  }
  const auto watch = std::make_shared<Watch>(weak_from_this(), id, metadata_);
  watch->terms = terms_of(request, space_, metadata_);
  watch->next = request.start_revision();
  watch->progress = request.progress_notify();
  watches_.emplace(id, watch);
  creating_ = true;
  ++watches_begun_;
  shared_watches_.add(watch);
}

void ClientStream::created(std::int64_t id, const WatchUpdate& update) {
  if (automatic_id_ && !update.canceled) next_id_ = id + 1;
  creating_ = false;
  if (!requests_.empty()) thread_.post([self = shared_from_this()] { self->handle_requests(); });
}

void ClientStream::cancel(std::int64_t id) {
  if (!in_use(id)) return;
  compacted_.erase(id);
  if (const auto watch = watches_.extract(id)) shared_watches_.remove(watch.mapped());
  send({serialize(cancellation(id))});
}

pb::WatchResponse ClientStream::cancellation(std::int64_t id) const {
  pb::WatchResponse response;
  parse(*response.mutable_header(), header_);
  response.set_watch_id(id);
  response.set_canceled(true);
  return response;
}

std::vector<std::shared_ptr<Watcher>> ClientStream::watchers() const {
  std::vector<std::shared_ptr<Watcher>> out;
  for (const auto& [id, watch] : watches_) out.push_back(watch);
  return out;
}

void ClientStream::request_progress() {
  if (watches_.empty()) return;
  if (++progress_requests_ > progress_responses_ + kMaxUnansweredProgress) ++progress_responses_;
  progress_attempts_ = kProgressAttempts;
  ask_progress();
}

void ClientStream::ask_progress() {
  thread_.cancel(progress_timer_);
  // After the last attempt, the pending requests are dropped without a response.
  if (progress_attempts_-- == 0) progress_responses_ = progress_requests_;
  if (over_ || progress_responses_ == progress_requests_) return;
  progress_timer_ = thread_.post_at(clock_.now() + kProgressRetryDelay, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->ask_progress();
  });
  shared_watches_.ask_progress(watchers(), [weak = weak_from_this(), requests = progress_requests_,
                                            begun = watches_begun_](const SharedBytes& answer) {
    const auto self = weak.lock();
    // The response says nothing about a watch that began after the request.
    if (self != nullptr && self->watches_begun_ == begun) self->report_progress(requests, answer);
  });
}

/// Responds to the client's first `requests` progress requests.
void ClientStream::report_progress(std::uint64_t requests, const SharedBytes& answer) {
  if (over_ || progress_responses_ >= requests) return;
  for (const auto& [id, watch] : watches_)
    watch->min_progress_revision = watch->confirmed = revision_of(answer.view());
  header_ = header_of(answer.view());
  for (; progress_responses_ < requests; ++progress_responses_) send({answer});
}

void ClientStream::send(std::int64_t id, const WatchUpdate& update) {
  if (update.revision > 0) header_ = header_of(update.bytes.view());
  send({update.bytes, id});
}

void ClientStream::send(WatchBacklog::Response response) {
  full_ ? backlog_.push(std::move(response)) : write(std::move(response));
}

/// Sends a response without copying it: all clients of an upstream watch share its bytes.
void ClientStream::write(WatchBacklog::Response response) {
  if (!response.watch_id) {
    full_ = port_.send(std::move(response.bytes)) >= kFullAt;
    return;
  }
  net::MessageSeries::Marks marks;
  marks.add(id_field(*response.watch_id));
  full_ = port_.send(net::MessageSeries(response.bytes, marks, SharedBytes())) >= kFullAt;
}

/// Sends the backlog, and then resumes the paused watches at their next revision.
void ClientStream::on_writable() {
  if (!std::exchange(full_, false)) return;
  while (!full_ && !backlog_.empty()) write(backlog_.pop());
  if (final_status_ && backlog_.empty()) return port_.finish(*final_status_);
  handle_requests();
  if (!backlog_.is_short()) return;
  for (const auto& watcher : watchers()) {
    if (shared_watches_.is_paused(*watcher)) shared_watches_.add(watcher);
  }
}

void ClientStream::end(const Error& why) {
  if (std::exchange(over_, true)) return;
  if (backlog_.empty()) {
    port_.finish(why);
  } else {
    final_status_ = why;
  }
  for (const auto& watcher : watchers()) shared_watches_.remove(watcher);
  watches_.clear();
}

void ClientStream::on_done(const Error& why) {
  port_.left(why);
  backlog_.clear();
  over_ = true;
  for (const auto& watcher : watchers()) shared_watches_.remove(watcher);
  watches_.clear();
}

}  // namespace

std::shared_ptr<net::StreamHandler> serve_watches(SharedWatches& shared_watches,
                                                  const KeySpace& space, net::IoThread& thread,
                                                  Clock& clock, const net::CallContext& call,
                                                  Traffic::Port port) {
  return std::make_shared<ClientStream>(shared_watches, space, thread, clock,
                                        forwarded_metadata(call), std::move(port));
}

}  // namespace truss::proxy
