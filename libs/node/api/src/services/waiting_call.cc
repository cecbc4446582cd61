// A Lock or Campaign call waits until its key is the oldest in a queue of keys. Calls with the same
// lease share one key: `created_` says that this call created it, and `modified_` that it has been
// written since. `over_` means that the call has ended. The steps of a call, in order:
// 1. queue_up() grants a lease if the request has none.
// 2. put_key() creates the call's key unless it exists, and reads the oldest key of the queue.
// 3. While older keys exist, wait_in_line() finds the preceding one and watch() awaits its
//    deletion.
// 4. first() runs when the key is the oldest, and answer() sends the response.
// If the call fails or its client leaves, withdraw() removes the key from the queue.

#include "services/waiting_call.h"

#include <algorithm>

#include "services/recipe_keys.h"
#include "truss/mvcc/errors.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

constexpr std::int64_t kSessionSeconds = 60;
/// A request of this size adds little to the memory of its call, so it is never rejected.
constexpr std::size_t kSmallWaitingRequestBytes = 4U << 10;

}  // namespace

void WaitingCall::on_message(SharedBytes message) {
  context_.watches.post([self = shared_from_this(), message = std::move(message)] {
    if (!std::exchange(self->begun_, true) && !self->over_) self->start(message.view());
  });
}

void WaitingCall::start(ByteView request) {
  if (request.size() > kSmallWaitingRequestBytes) {
    share_ = context_.waiting_requests.take(client_, request.size());
    if (share_ == nullptr) return refuse(server::errors::too_many_requests());
  }
  begin(request);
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

void WaitingCall::queue_up(std::string name, std::int64_t lease, std::optional<std::string> value) {
  place_.name = std::move(name);
  value_ = std::move(value);
  if (lease != 0) return put_key(lease);
  pb::LeaseGrantRequest request;
  request.set_ttl(kSessionSeconds);
  ask<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request,
                              [this](const auto& granted) { put_key(granted.id()); });
}

void WaitingCall::put_key(std::int64_t lease) {
  place_.lease = lease;
  place_.key = session_key(place_.name, lease);
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(place_.key, 0);
  *txn.add_success() = put(place_.key, value_.value_or(""), lease);
  *txn.add_success()->mutable_request_range() = oldest_key(place_.name);
  *txn.add_failure() = get(place_.key);
  *txn.add_failure()->mutable_request_range() = oldest_key(place_.name);
  // Handle the response even if the client has left, because the key must then be deleted.
  ask<pb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn, [this](const pb::TxnResponse& response) { queued(response); },
      true);
}

void WaitingCall::queued(const pb::TxnResponse& response) {
  created_ = response.succeeded();
  place_.header = response.header();
  if (created_) place_.create_revision = response.header().revision();
  if (over_) return withdraw();
  if (!created_) {
    const mvccpb::KeyValue& own = response.responses(0).response_range().kvs(0);
    place_.create_revision = own.create_revision();
    modified_ = own.version() > 1;
    if (value_ && own.value() != *value_) {
      modified_ = true;
      return if_queued(put(place_.key, *value_, place_.lease),
                       [this](const auto&) { wait_in_line(); });
    }
  }
  const auto& oldest = response.responses(1).response_range().kvs();
  if (oldest.empty() || oldest[0].create_revision() == place_.create_revision) {
    return first(response.header());
  }
  wait_in_line();
}

/// Executes `op` and calls `then` if this call's key still exists. Otherwise fails the call.
void WaitingCall::if_queued(pb::RequestOp op, std::function<void(const pb::TxnResponse&)> then) {
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(place_.key, place_.create_revision);
  *txn.add_success() = std::move(op);
  ask<pb::TxnResponse>("/etcdserverpb.KV/Txn", txn,
                       [this, then = std::move(then)](const pb::TxnResponse& response) {
                         if (response.succeeded()) return then(response);
                         place_.create_revision = 0;
                         refuse({Code::kUnknown, lost_message_});
                       });
}

void WaitingCall::wait_in_line() {
  value_.reset();  // the key has it now
  pb::RequestOp previous;
  *previous.mutable_request_range() = key_before(place_.name, place_.create_revision - 1);
  if_queued(std::move(previous), [this](const pb::TxnResponse& response) {
    const auto& ahead = response.responses(0).response_range().kvs();
    if (ahead.empty()) return first(response.header());
    watch(ahead[0].key(), response.header().revision());
  });
}

/// Waits until `key` is deleted, then checks whether another key is still ahead in the queue.
void WaitingCall::watch(const std::string& key, std::int64_t from) {
  const auto look = [weak = weak_from_this()](const mvcc::WatchResponse& response) {
    const auto self = weak.lock();
    if (self == nullptr || self->over_) return;
    const bool gone = std::any_of(
        response.events.begin(), response.events.end(),
        [](const mvcc::Event& event) { return event.type == mvcc::Event::Type::kDelete; });
    if (!gone && !response.canceled) return;
    self->watch_->stop();
    if (gone) return self->wait_in_line();
    self->refuse({Code::kUnknown, mvcc::errors::compacted().message});
  };
  watch_ = KeyWatch::start(context_, {.key = key, .start_revision = from}, look);
}

/// Runs when this call's key is the oldest. If another call created the key, that call may still be
/// pending on a stalled member, and would delete the key on withdrawal unless the key is modified.
/// This call therefore rewrites the key first. That is unnecessary if the key is already modified,
/// or if it is in `granted_`, the keys that this member has granted to their creators.
void WaitingCall::first(const pb::ResponseHeader& header) {
  if (created_) granted_.add(place_.create_revision);
  if (modified_ || granted_.contains(place_.create_revision)) return answer(header);
  if_queued(rewrite(place_.key), [this](const auto& response) { answer(response.header()); });
}

void WaitingCall::answer(const pb::ResponseHeader& header) {
  over_ = true;
  port_->send(response(place_, header));
  port_->finish({Code::kOk, ""});
}

void WaitingCall::refuse(Error error) {
  if (std::exchange(over_, true)) return;
  calls_.outlive_client();
  withdraw();
  port_->finish(std::move(error));
}

void WaitingCall::withdraw() {
  if (place_.create_revision == 0) return;
  const pb::TxnRequest txn =
      withdrawal(place_.name, place_.key, std::exchange(place_.create_revision, 0), created_);
  ask<pb::TxnResponse>("/etcdserverpb.KV/Txn", txn, [](const pb::TxnResponse&) {});
}

}  // namespace truss::api
