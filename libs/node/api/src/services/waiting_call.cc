// A Lock or Campaign call waits until its key is the oldest in a queue of keys. Calls with the same
// lease share one key: `created_` says that this call created it, and `modified_` that it has been
// written since. `over_` means that the call has ended. The steps of a call, in order:
// 1. queue_up() grants a lease if the request has none.
// 2. put_key() creates the call's key unless it exists, and reads the oldest key of the queue.
// 3. While older keys exist, wait_in_line() finds the preceding one and watch() awaits its
//    deletion.
// 4. first() runs when the key is the oldest, and answer() sends the response.
// If the call fails or its client leaves, end() hands the key to another call or to a Withdrawal.

#include "services/waiting_call.h"

#include <algorithm>

#include "calls/permit.h"
#include "services/recipe_keys.h"
#include "truss/auth/store.h"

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
  id_ = all_.add(weak_from_this());
  if (id_ == 0) return shut_down();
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
    self->error_.reset();
    if (!self->over_) self->end();
  });
}

void WaitingCall::shut_down() { refuse({Code::kUnavailable, "the server is stopping"}); }

void WaitingCall::queue_up(std::string name, std::int64_t lease, std::optional<std::string> value) {
  place_.name = std::move(name);
  value_ = std::move(value);
  if (lease != 0) return put_key(lease);
  pb::LeaseGrantRequest request;
  request.set_ttl(kSessionSeconds);
  calls_.call<pb::LeaseGrantResponse>(
      "/etcdserverpb.Lease/LeaseGrant", request,
      [self = shared_from_this()](Result<pb::LeaseGrantResponse> granted) {
        if (self->over_) return;
        granted ? self->put_key(granted->id()) : self->refuse(std::move(granted).error());
      });
}

void WaitingCall::put_key(std::int64_t lease) {
  place_.lease = lease;
  place_.key = session_key(place_.name, lease);
  pb::TxnRequest txn;
  *txn.add_compare() = absent(place_.key);
  *txn.add_success() = put(place_.key, value_.value_or(""), lease);
  *txn.add_success()->mutable_request_range() = oldest_key(place_.name);
  *txn.add_failure() = get(place_.key);
  *txn.add_failure()->mutable_request_range() = oldest_key(place_.name);
  withdrawal_ = std::make_shared<Withdrawal>(context_, calls_, place_.name, place_.key, lease);
  LocalCalls calls = calls_;
  calls.info().requester.origin = withdrawal_->origin();
  queuing_ = true;
  waited_ = false;
  calls.call_exact<pb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn, [self = shared_from_this()](Result<pb::TxnResponse> response) {
        self->queuing_ = false;
        response ? self->queued(*response) : self->not_queued(std::move(response).error());
      });
}

void WaitingCall::queued(const pb::TxnResponse& response) {
  created_ = response.succeeded();
  place_.header = response.header();
  const mvccpb::KeyValue* const found =
      created_ ? nullptr : &response.responses(0).response_range().kvs(0);
  place_.create_revision = created_ ? response.header().revision() : found->create_revision();
  modified_ = !created_ && found->version() > 1;
  withdrawal_->queued(place_.create_revision, created_);
  if (over_) return withdraw();
  waited_ = true;
  all_.set_key(id_, place_.create_revision);
  if (!created_ && value_ && found->value() != *value_) {
    modified_ = true;
    // A repeated put could be applied after a later Proclaim.
    return if_queued(put(place_.key, *value_, place_.lease), Retry::kNo,
                     [this](const auto&) { wait_in_line(); });
  }
  const auto& oldest = response.responses(1).response_range().kvs();
  if (oldest.empty() || oldest[0].create_revision() == place_.create_revision) {
    return first(response.header());
  }
  wait_in_line();
}

void WaitingCall::not_queued(Error error) {
  if (error.code == Code::kUnavailable) withdrawal_->timed_out();
  if (over_) return withdraw();
  const bool had_key = place_.create_revision != 0;
  if (had_key && error == server::errors::lease_not_found()) error.message = lost_message_;
  refuse(LocalCalls::for_client(std::move(error)));
}

void WaitingCall::if_queued(pb::RequestOp op, Retry retry, OnTxn then) {
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(place_.key, place_.create_revision);
  *txn.add_success() = std::move(op);
  calls_.call_exact<pb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn,
      [self = shared_from_this(), retry, then = std::move(then)](Result<pb::TxnResponse> response) {
        if (self->over_) return;
        if (response) return response->succeeded() ? then(*response) : self->lost_key();
        if (retry == Retry::kYes && response.error().code == Code::kUnavailable) {
          return self->wait_in_line_after(self->context_.server.config().heartbeat_interval);
        }
        self->refuse(LocalCalls::for_client(std::move(response).error()));
      });
}

/// A key that is shared may have been withdrawn by the other call, typically another attempt of the
/// same client. This call then starts again, as if it had arrived only now.
void WaitingCall::lost_key() {
  const bool may_be_shared = !created_ || withdrawal_->may_be_shared();
  withdrawal_.reset();
  all_.set_key(id_, 0);
  may_be_shared ? put_key(place_.lease) : refuse({Code::kUnknown, lost_message_});
}

void WaitingCall::wait_in_line() {
  pb::RequestOp previous;
  *previous.mutable_request_range() = key_before(place_.name, place_.create_revision - 1);
  if_queued(std::move(previous), Retry::kYes, [this](const pb::TxnResponse& response) {
    const auto& ahead = response.responses(0).response_range().kvs();
    if (!ahead.empty()) return watch(ahead[0].key(), response.header().revision());
    Result<> permitted = check_permission();
    if (!permitted) return refuse(LocalCalls::for_client(std::move(permitted).error()));
    first(response.header());
  });
}

void WaitingCall::wait_in_line_after(Duration pause) {
  context_.watches.post_at(context_.clock.now() + pause, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self != nullptr && !self->over_) self->wait_in_line();
  });
}

/// Waits until `key` is deleted, then checks whether another key is still ahead in the queue. A
/// compaction may hide the deletion by canceling the watch, so the queue is checked then too.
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
    self->wait_in_line_after(self->context_.server.config().heartbeat_interval);
  };
  watch_ = KeyWatch::start(context_, {.key = key, .start_revision = from}, look);
}

/// Checks that the caller may still write its key. Waiting in the queue takes only reads.
Result<> WaitingCall::check_permission() {
  TRUSS_ASSIGN(const auth::AuthInfo by, identify(context_, calls_.info()));
  return context_.server.auth_store().is_put_permitted(by, place_.key);
}

/// Runs when this call's key is the oldest. If another call created the key, that call may still be
/// pending on a stalled member, and would delete the key on withdrawal unless the key is modified.
/// This call therefore rewrites the key first. That is unnecessary if the key is already modified,
/// or if this member has granted it to its creator.
void WaitingCall::first(const pb::ResponseHeader& header) {
  // on_done() may be queued behind this step. A key that is granted now could not be withdrawn.
  const server::Requester& client = calls_.info().requester;
  const MonoTime now = context_.clock.now();
  if (client.has_left(now)) return refuse(server::errors::abandoned(client, now));
  if (created_) all_.granted().add(place_.create_revision);
  if (modified_ || all_.granted().contains(place_.create_revision)) return answer(header);
  if_queued(rewrite(place_.key), Retry::kYes,
            [this](const auto& response) { answer(response.header()); });
}

void WaitingCall::answer(const pb::ResponseHeader& header) {
  over_ = true;
  withdrawal_.reset();
  all_.remove(id_);
  port_->send(response(place_, header));
  port_->finish({Code::kOk, ""});
}

/// Sends the error after the first attempt to withdraw, unless that attempt cannot succeed soon.
void WaitingCall::refuse(Error error) {
  if (over_) return;
  error_ = std::move(error);
  end();
  if (context_.server.leader_id() == raft::kNoNode) send_error();
  if (!error_) return;
  const Duration patience = 2 * context_.server.config().election_timeout;
  context_.watches.post_at(context_.clock.now() + patience, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->send_error();
  });
}

void WaitingCall::end() {
  over_ = true;
  all_.set_key(id_, 0);
  if (watch_ != nullptr) watch_->stop();
  if (!queuing_) withdraw();
}

/// If another call of the same user waits with the key on this member, the key keeps its place.
/// That call also inherits the creator's right to withdraw the key when it is the oldest.
bool WaitingCall::leave_key_to_other_call() {
  const auto heir = all_.find(withdrawal_->create_revision(), [this](const WaitingCall& other) {
    return other.withdrawal_->user() == withdrawal_->user();
  });
  if (heir != nullptr && withdrawal_->is_creator()) {
    heir->withdrawal_ = withdrawal_;
    heir->created_ = true;
  }
  return heir != nullptr;
}

void WaitingCall::withdraw() {
  if (withdrawal_ != nullptr && leave_key_to_other_call()) withdrawal_.reset();
  const auto remove = [&all = all_, id = id_] { all.remove(id); };
  if (const auto withdrawal = std::exchange(withdrawal_, nullptr)) {
    return withdrawal->start(
        waited_, [self = shared_from_this()] { self->send_error(); }, remove);
  }
  send_error();
  remove();
}

void WaitingCall::send_error() {
  if (error_) port_->finish(*std::exchange(error_, std::nullopt));
}

}  // namespace truss::api
