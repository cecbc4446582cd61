#include "model_cluster.h"

#include <algorithm>
#include <map>
#include <utility>

#include "messages.h"

namespace truss::proxy::model {
namespace {

constexpr std::size_t kRevisionsPerResponse = 3;
constexpr std::uint64_t kMaxDelayMicroseconds = 400;

bool may_read(const std::string& key, const std::string& token) {
  return !key.starts_with('s') || token == kRootToken;
}

class RenewalStream final : public net::StreamHandler {
 public:
  RenewalStream(Member& member, net::ServerStream stream)
      : member_(member), stream_(std::move(stream)) {}

  void on_message(SharedBytes message) override {
    pb::LeaseKeepAliveRequest request;
    parse(request, message.view());
    pb::LeaseKeepAliveResponse response;
    *response.mutable_header() = member_.header();
    response.set_id(request.id());
    response.set_ttl(member_.store().time);
    member_.respond([stream = stream_, response]() mutable {
      if (response.id() != kForbiddenLease) return (void)stream.send(serialize(response));
      stream.finish({Code::kPermissionDenied, "etcdserver: permission denied"});
    });
  }

 private:
  Member& member_;
  net::ServerStream stream_;
};

}  // namespace

const mvccpb::KeyValue* History::get(const std::string& key, std::int64_t at) const {
  for (auto it = events.rbegin(); it != events.rend(); ++it) {
    if (it->kv().key() != key || it->kv().mod_revision() > at) continue;
    return it->type() == mvccpb::Event::PUT ? &it->kv() : nullptr;
  }
  return nullptr;
}

std::vector<mvccpb::Event> History::select(const pb::WatchCreateRequest& watch, std::int64_t from,
                                           std::int64_t to) const {
  std::vector<mvccpb::Event> selected;
  for (const mvccpb::Event& event : events) {
    const std::string& key = event.kv().key();
    const bool watched = key == watch.key() || (key > watch.key() && key < watch.range_end());
    const int filter = event.type() == mvccpb::Event::PUT ? pb::WatchCreateRequest::NOPUT
                                                          : pb::WatchCreateRequest::NODELETE;
    if (!watched || std::ranges::count(watch.filters(), filter) > 0) continue;
    if (event.kv().mod_revision() < from || event.kv().mod_revision() > to) continue;
    selected.push_back(event);
    if (!watch.prev_kv()) selected.back().clear_prev_kv();
  }
  return selected;
}

std::string rejection(const pb::WatchCreateRequest& watch, const std::string& token) {
  if (!may_read(watch.key(), token)) return "etcdserver: permission denied";
  const bool empty = !watch.range_end().empty() && watch.range_end() <= watch.key();
  return empty ? "mvcc: watcher range is empty" : "";
}

class WatchStream final : public net::StreamHandler {
 public:
  WatchStream(Member& member, net::ServerStream stream, std::string token)
      : member_(member), stream_(std::move(stream)), token_(std::move(token)) {
    member_.store().streams.push_back(this);
  }

  void on_message(SharedBytes message) override {
    pb::WatchRequest request;
    parse(request, message.view());
    if (broken_) return;
    if (request.has_create_request()) create(request.create_request());
    if (request.has_cancel_request()) cancel(request.cancel_request().watch_id());
    const auto started = [this](const auto& entry) { return has_started(entry.second); };
    if (request.has_progress_request() && !watches_.empty() &&
        std::ranges::all_of(watches_, started)) {
      send(response(-1));
    }
  }
  void on_done(const Error&) override { std::erase(member_.store().streams, this); }

  void send_events() {
    for (auto& [id, watch] : watches_) {
      while (!watch.compacted && watch.next <= history().revision) send_batch(id, watch);
    }
  }
  void notify_progress() {
    for (const auto& [id, watch] : watches_) {
      if (watch.request.progress_notify() && has_started(watch)) send(response(id));
    }
  }
  void sever() {
    broken_ = true;
    watches_.clear();
    member_.respond([stream = stream_]() mutable {
      stream.finish({Code::kUnavailable, "transport is closing"});
    });
  }
  const Member& member() const { return member_; }

 private:
  struct Watch {
    pb::WatchCreateRequest request;
    std::int64_t next = 0;
    bool compacted = false;
  };

  const History& history() const { return member_.store().current(); }
  bool has_started(const Watch& watch) const {
    return !watch.compacted && watch.request.start_revision() <= history().revision;
  }

  void create(const pb::WatchCreateRequest& request) {
    const std::string reason = rejection(request, token_);
    const std::int64_t id = reason.empty() ? next_id_++ : -1;
    pb::WatchResponse created = response(id);
    created.set_created(true);
    created.set_canceled(!reason.empty());
    created.set_cancel_reason(reason);
    send(created);
    if (!reason.empty()) return;
    const std::int64_t start = request.start_revision();
    Watch& watch = watches_[id] = {request, start == 0 ? history().revision + 1 : start};
    watch.compacted = watch.next < history().compacted;
    if (!watch.compacted) return send_events();
    pb::WatchResponse canceled = response(id);
    canceled.set_canceled(true);
    canceled.set_compact_revision(history().compacted);
    send(canceled);
  }

  void cancel(std::int64_t id) {
    if (watches_.erase(id) == 0) return;
    pb::WatchResponse canceled = response(id);
    canceled.set_canceled(true);
    send(canceled);
  }

  /// Sends the events of a few revisions. If the watch allows it, each event is one fragment.
  void send_batch(std::int64_t id, Watch& watch) {
    const std::int64_t from = watch.next;
    watch.next = std::min<std::int64_t>(from + kRevisionsPerResponse, history().revision + 1);
    const auto events = history().select(watch.request, from, watch.next - 1);
    pb::WatchResponse batch = response(id);
    for (const mvccpb::Event& event : events) {
      *batch.add_events() = event;
      batch.set_fragment(&event != &events.back());
      if (batch.fragment() && !watch.request.fragment()) continue;
      send(batch);
      batch.clear_events();
    }
  }

  pb::WatchResponse response(std::int64_t id) const {
    pb::WatchResponse out;
    *out.mutable_header() = member_.header();
    out.set_watch_id(id);
    return out;
  }
  void send(const pb::WatchResponse& message) {
    member_.respond(
        [stream = stream_, bytes = serialize(message)]() mutable { stream.send(bytes); });
  }

  Member& member_;
  net::ServerStream stream_;
  const std::string token_;
  std::map<std::int64_t, Watch> watches_;
  std::int64_t next_id_ = 0;
  bool broken_ = false;
};

void Store::write(const std::vector<std::string>& keys, const std::string& value) {
  History& history = current();
  ++history.revision;
  for (const std::string& key : keys) {
    mvccpb::Event event;
    if (const auto* previous = history.get(key, history.revision)) {
      *event.mutable_prev_kv() = *previous;
    }
    event.set_type(value.empty() ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
    event.mutable_kv()->set_key(key);
    event.mutable_kv()->set_value(value);
    event.mutable_kv()->set_mod_revision(history.revision);
    history.events.push_back(std::move(event));
  }
  for (WatchStream* stream : streams) stream->send_events();
}

void Store::restore(std::int64_t revision) {
  History restored = current();
  restored.revision = revision;
  restored.compacted = std::min(restored.compacted, revision);
  std::erase_if(restored.events,
                [&](const mvccpb::Event& event) { return event.kv().mod_revision() > revision; });
  histories.push_back(std::move(restored));
  for (WatchStream* stream : streams) stream->sever();
}

Member::Member(std::uint64_t id, Store& store, net::IoThread& thread, Clock& clock, Random& random)
    : id_(id),
      store_(store),
      thread_(thread),
      clock_(clock),
      random_(random),
      server_({}, thread, clock, logger_) {
  add_unary("/grpc.health.v1.Health/Check",
            [](const auto&, ByteView) { return SharedBytes::copy("\x08\x01"); });
  add_unary("/etcdserverpb.KV/Range",
            [this](const auto& token, ByteView bytes) { return range(token, bytes); });
  add_unary("/etcdserverpb.KV/Put", [this](const auto&, ByteView bytes) {
    pb::PutRequest request;
    parse(request, bytes);
    store_.write({request.key()}, request.value());
    pb::PutResponse response;
    *response.mutable_header() = header();
    return serialize(response);
  });
  // The key `a` is attached to every lease.
  add_unary("/etcdserverpb.Lease/LeaseRevoke", [this](const auto&, ByteView) {
    store_.write({"a"}, "");
    pb::LeaseRevokeResponse response;
    *response.mutable_header() = header();
    return serialize(response);
  });
  server_.add_stream("/etcdserverpb.Watch/Watch", [this](const auto& call, auto stream) {
    return std::make_shared<WatchStream>(*this, stream, std::string(call.metadata("token")));
  });
  server_.add_stream("/etcdserverpb.Lease/LeaseKeepAlive", [this](const auto&, auto stream) {
    return std::make_shared<RenewalStream>(*this, stream);
  });
  address_ = server_.listen({.address = "127.0.0.1:0"}).value();
  server_.start();
}

void Member::add_unary(const std::string& path,
                       std::function<Result<SharedBytes>(const std::string&, ByteView)> method) {
  server_.add_unary(path, [this, method = std::move(method)](const auto& call, SharedBytes request,
                                                             net::UnaryReply reply) {
    respond([reply = std::make_shared<net::UnaryReply>(std::move(reply)),
             result = method(std::string(call.metadata("token")), request.view())] {
      reply->finish(result);
    });
  });
}

Result<SharedBytes> Member::range(const std::string& token, ByteView bytes) {
  pb::RangeRequest request;
  parse(request, bytes);
  const History& history = store_.current();
  const std::int64_t at = request.revision() == 0 ? history.revision : request.revision();
  if (!may_read(request.key(), token)) {
    return fail(Code::kPermissionDenied, "etcdserver: permission denied");
  }
  if (at < history.compacted || at > history.revision) {
    return fail(Code::kOutOfRange, "etcdserver: mvcc: required revision is not available");
  }
  pb::RangeResponse response;
  *response.mutable_header() = header();
  if (const auto* kv = history.get(request.key(), at)) *response.add_kvs() = *kv;
  return serialize(response);
}

pb::ResponseHeader Member::header() const {
  pb::ResponseHeader out;
  out.set_member_id(id_);
  out.set_revision(store_.current().revision);
  out.set_raft_term(store_.histories.size());
  return out;
}

void Member::respond(std::function<void()> send) {
  responses_.push_back(std::move(send));
  if (responses_.size() == 1) flush();
}

/// Sends some of the waiting responses after a delay, and continues until none is left.
void Member::flush() {
  const auto delay = std::chrono::microseconds(random_.below(kMaxDelayMicroseconds));
  thread_.post_at(clock_.now() + delay, [this, alive = std::weak_ptr(alive_)] {
    if (alive.expired() || frozen_) return;
    for (auto count = 1 + random_.below(16); count > 0 && !responses_.empty(); --count) {
      responses_.front()();
      responses_.pop_front();
    }
    if (!responses_.empty()) flush();
  });
}

void Member::freeze(bool frozen) {
  frozen_ = frozen;
  if (!frozen) flush();
}

void Member::break_watch_streams() {
  for (WatchStream* stream : store_.streams) {
    if (&stream->member() == this) stream->sever();
  }
}

void Member::notify_progress() {
  for (WatchStream* stream : store_.streams) {
    if (&stream->member() == this) stream->notify_progress();
  }
}

}  // namespace truss::proxy::model
