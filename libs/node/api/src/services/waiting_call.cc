#include "services/waiting_call.h"

#include <algorithm>

#include "services/recipe_keys.h"
#include "truss/mvcc/errors.h"

namespace truss::api {

void WaitingCall::on_message(SharedBytes message) {
  context_.watches.post([self = shared_from_this(), message = std::move(message)] {
    if (!std::exchange(self->begun_, true) && !self->over_) self->begin(message.view());
  });
}

void WaitingCall::on_half_close() {
  context_.watches.post([self = shared_from_this()] {
    if (!self->begun_ && !self->over_) self->refuse({Code::kInternal, "unexpected EOF"});
  });
}

void WaitingCall::on_done(const Error& /*why*/) {
  context_.watches.post([self = shared_from_this()] {
    if (std::exchange(self->over_, true)) return;
    if (self->watch_ != nullptr) self->watch_->stop();
    self->calls_.outlive_client();
    self->withdraw();
  });
}

void WaitingCall::answer(const google::protobuf::Message& response) {
  over_ = true;
  port_->send(serialize(response));
  port_->finish({Code::kOk, ""});
}

void WaitingCall::refuse(Error error) {
  if (std::exchange(over_, true)) return;
  calls_.outlive_client();
  withdraw();
  port_->finish(std::move(error));
}

void WaitingCall::wait_in_line(const std::string& name, std::int64_t revision) {
  ask<etcdserverpb::RangeResponse>(
      "/etcdserverpb.KV/Range", key_before(name, revision),
      [this, name, revision](const etcdserverpb::RangeResponse& found) {
        if (found.kvs().empty()) return first();
        watch(name, revision, found.kvs(0).key(), found.header().revision());
      });
}

/// Waits until `key` is deleted, then checks whether another key is still ahead in the queue.
void WaitingCall::watch(const std::string& name, std::int64_t revision, const std::string& key,
                        std::int64_t from) {
  const auto look = [weak = weak_from_this(), name, revision](const mvcc::WatchResponse& response) {
    const auto self = weak.lock();
    if (self == nullptr || self->over_) return;
    const bool gone = std::any_of(
        response.events.begin(), response.events.end(),
        [](const mvcc::Event& event) { return event.type == mvcc::Event::Type::kDelete; });
    if (!gone && !response.canceled) return;
    self->watch_->stop();
    if (gone) return self->wait_in_line(name, revision);
    self->refuse({Code::kUnknown, mvcc::errors::compacted().message});
  };
  watch_ = KeyWatch::start(context_, {.key = key, .start_revision = from}, look);
}

}  // namespace truss::api
