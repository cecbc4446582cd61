// The call alternates between two watches. find_leader() reads the oldest key of the election. If
// there is none, await_leader() watches the whole election until a key is put (elected()). follow()
// then watches the leader's key: changed() reports each new value, and returns to find_leader()
// when the key is deleted.

#include "services/observe_call.h"

#include <utility>

#include "codec/proto_header.h"
#include "services/recipe_keys.h"

namespace truss::api {
namespace {

constexpr std::size_t kMaxUnsentLeaderBytes = 1 << 20;

mvccpb::KeyValue to_proto(const mvcc::Event& event) {
  mvccpb::KeyValue out;
  out.set_key(event.kv->key.data(), event.kv->key.size());
  out.set_create_revision(event.kv->create_revision);
  out.set_mod_revision(event.kv->mod_revision);
  out.set_version(event.kv->version);
  out.set_value(event.kv->value.data(), event.kv->value.size());
  out.set_lease(event.kv->lease);
  return out;
}

}  // namespace

void ObserveCall::on_message(SharedBytes message) {
  if (std::exchange(has_request_, true)) return;
  context_.watches.post([self = shared_from_this(), message = std::move(message)] {
    self->name_ = parse<v3electionpb::LeaderRequest>(message.view()).name();
    self->find_leader();
  });
}

void ObserveCall::on_writable() {
  context_.watches.post([self = shared_from_this()] {
    if (self->watch_ != nullptr) self->watch_->drain();
  });
}

void ObserveCall::on_done(const Error& /*why*/) {
  context_.watches.post([self = shared_from_this()] {
    self->over_ = true;
    if (self->watch_ != nullptr) self->watch_->stop();
  });
}

void ObserveCall::find_leader() {
  if (over_) return;
  calls_.call<etcdserverpb::RangeResponse>(
      "/etcdserverpb.KV/Range", oldest_key(name_),
      [self = shared_from_this()](Result<etcdserverpb::RangeResponse> found) {
        if (self->over_) return;
        // As in etcd, the stream ends with OK if the caller may not read the keys.
        if (!found) return self->port_->finish({Code::kOk, ""});
        const std::int64_t revision = found->header().revision();
        if (found->kvs().empty()) return self->await_leader(revision);
        self->tell(found->header(), found->kvs(0));
        self->follow(found->kvs(0).key(), revision + 1);
      });
}

void ObserveCall::await_leader(std::int64_t from) {
  const auto keys = oldest_key(name_);
  watch({.key = keys.key(), .range_end = keys.range_end(), .start_revision = from},
        &ObserveCall::elected);
}

void ObserveCall::follow(const std::string& key, std::int64_t from) {
  watch({.key = key, .start_revision = from}, &ObserveCall::changed);
}

// Replaces the current watch with one that calls `on_event` for each event.
void ObserveCall::watch(const mvcc::WatchRequest& request,
                        void (ObserveCall::*on_event)(const mvcc::Event&)) {
  if (watch_ != nullptr) watch_->stop();
  const auto on_events = [weak = weak_from_this(), on_event](const mvcc::WatchResponse& response) {
    const auto self = weak.lock();
    if (self == nullptr || self->over_) return;
    if (response.canceled) return self->port_->finish({Code::kOk, ""});
    const auto watched = self->watch_;
    for (const mvcc::Event& event : response.events) {
      (self.get()->*on_event)(event);
      // The handler replaced the watch or ended the call.
      if (self->watch_ != watched || self->over_) return;
    }
  };
  watch_ = KeyWatch::start(context_, request, on_events, [port = port_, &context = context_] {
    return port->queued_bytes() < context.unsent_limit(kMaxUnsentLeaderBytes);
  });
}

void ObserveCall::elected(const mvcc::Event& event) {
  if (event.type != mvcc::Event::Type::kPut) return;
  etcdserverpb::ResponseHeader header;
  fill_header(header, context_.header(event.kv->mod_revision));
  const mvccpb::KeyValue leader = to_proto(event);
  tell(header, leader);
  follow(leader.key(), leader.mod_revision() + 1);
}

void ObserveCall::changed(const mvcc::Event& event) {
  if (event.type == mvcc::Event::Type::kDelete) {
    std::exchange(watch_, nullptr)->stop();
    return find_leader();
  }
  etcdserverpb::ResponseHeader header;
  fill_header(header, context_.header(event.kv->mod_revision));
  tell(header, to_proto(event));
}

void ObserveCall::tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& leader) {
  v3electionpb::LeaderResponse response;
  *response.mutable_header() = header;
  *response.mutable_kv() = leader;
  port_->send(serialize(response));
}

}  // namespace truss::api
