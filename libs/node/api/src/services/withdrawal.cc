#include "services/withdrawal.h"

#include <algorithm>
#include <utility>

#include "calls/permit.h"
#include "services/recipe_keys.h"
#include "truss/auth/store.h"
#include "truss/mvcc/lease_attachment.h"

namespace truss::api {
namespace {

/// The memory of a withdrawal that waits, apart from the copies of its key.
constexpr std::size_t kWithdrawalBytes = 2U << 10;

bool is_lease_empty(server::Server& node, lease::LeaseId lease) {
  const auto count = [&]() -> Result<std::size_t> { return node.lessor().key_count(lease); };
  return mvcc::with_lease_keys(node.store(), count).value_or(1) == 0;
}

}  // namespace

WithdrawalScope withdrawal_scope(const WithdrawalFacts& facts) {
  using enum WithdrawalScope;
  if (facts.joined_by_other || (!facts.is_permitted && !facts.is_creator)) return kNothing;
  if (!facts.is_late) return facts.is_creator ? kEvenIfOldest : kUnlessOldest;
  const bool knows_all_calls = facts.is_creator && !facts.has_gap;
  if (knows_all_calls) {
    return facts.etcd == server::EtcdPresence::kPresent ? kUnlessOldest : kEvenIfOldest;
  }
  // A member that does not respond may run etcd, and a call may be waiting there with this key.
  if (facts.etcd == server::EtcdPresence::kUnknown) return kNothingYet;
  return facts.etcd == server::EtcdPresence::kAbsent ? kUnlessOldest : kNothing;
}

/// Receives the outcome of the transaction that queues the key. The server may keep an origin
/// indefinitely, so it does not own the Withdrawal.
class Withdrawal::Origin final : public server::RequestOrigin {
 public:
  explicit Origin(std::weak_ptr<Withdrawal> owner) : owner_(std::move(owner)) {}

  server::ClientNames client() const override { return {}; }
  bool needs_outcome() const override { return !owner_.expired(); }
  /// The transaction's only write creates the key.
  void changed(server::Change change) override {
    post([revision = change.revision](Withdrawal& owner) { owner.queued(revision, true); });
  }
  void may_be_in_snapshot() override {
    post([](Withdrawal& owner) { owner.may_be_in_snapshot_ = true; });
  }

 private:
  template <class Update>
  void post(Update update) const {
    const auto owner = owner_.lock();
    if (owner != nullptr) owner->context_.watches.post([owner, update] { update(*owner); });
  }

  const std::weak_ptr<Withdrawal> owner_;
};

Withdrawal::Withdrawal(const Context& context, LocalCalls calls, std::string name, std::string key,
                       std::int64_t lease)
    : context_(context),
      calls_(std::move(calls)),
      name_(std::move(name)),
      key_(std::move(key)),
      lease_(lease),
      sharing_(context.server.kv().observe_sharing(key_)),
      user_(user_of(context, calls_.info())) {
  calls_.info().requester = {};  // The requests must take effect even if the client has left.
}

std::shared_ptr<server::RequestOrigin> Withdrawal::origin() {
  return std::make_shared<Origin>(weak_from_this());
}

void Withdrawal::queued(std::int64_t create_revision, bool is_creator) {
  // This member may have applied the caller's login only in the meantime.
  if (user_.empty()) user_ = user_of(context_, calls_.info());
  const bool is_news = std::exchange(create_revision_, create_revision) == 0;
  is_creator_ = is_creator;
  if (state_ > State::kTimedOut && is_news) enter(State::kAwaitingQuorum);
}

bool Withdrawal::may_be_shared() const {
  return std::max({sharing_->joined_by_truss.load(), sharing_->joined_by_other.load(),
                   sharing_->unobserved.load()}) >= create_revision_;
}

/// An etcd member tries to withdraw for one request timeout, and only if its call was waiting.
void Withdrawal::start(bool was_waiting, Task attempted, Task finished) {
  attempted_ = std::move(attempted);
  finished_ = std::move(finished);
  late_from_ = context_.clock.now();
  if (create_revision_ == 0) {
    release_call();
    return enter(state_ == State::kTimedOut ? State::kInDoubt : State::kFinished);
  }
  if (was_waiting) late_from_ += context_.server.config().request_timeout();
  const bool is_current = was_waiting && context_.server.leader_id() != raft::kNoNode;
  enter(is_current ? State::kDeleting : State::kAwaitingQuorum);
}

/// The task keeps this object alive. It does nothing if queued() has changed the state meanwhile.
Task Withdrawal::transition_to(State next) {
  return [self = shared_from_this(), from = state_, next] {
    if (self->state_ == from) self->enter(next);
  };
}

void Withdrawal::enter_after(Duration pause, State next) {
  context_.watches.post_at(context_.clock.now() + pause, transition_to(next));
}

/// Returns the callback for a request to the server, which may call it on any thread.
auto Withdrawal::on_result(State next, State after_error) {
  return [&context = context_, proceed = transition_to(next),
          repeat = transition_to(after_error)](const auto& result) mutable {
    if (result) return context.watches.post(std::move(proceed));
    context.watches.post_at(context.clock.now() + context.server.config().election_timeout,
                            std::move(repeat));
  };
}

void Withdrawal::enter(State state) {
  using enum State;
  auto& node = context_.server;
  // Unlike a read, an entry also waits for the entries that the leader has not committed yet. A
  // request for the list of alarms is an entry that changes nothing and needs no permission.
  constexpr server::Op kBarrier = server::Op::kAlarm;
  state_ = state;
  switch (state) {
    case kNotStarted:
    case kTimedOut:
      return;
    case kInDoubt:
      if (!reserve_memory()) return enter(kFinished);
      return node.kv().linearizable_read_notify(on_result(kOutlasting, kInDoubt));
    case kOutlasting:
      if (may_be_in_snapshot_) return enter(kLookingForKey);
      // Members hold a proposal for a request timeout at most. Once a quorum has existed for that
      // long, the transaction precedes any new entry in the log, or is lost.
      return enter_after(node.config().request_timeout(), kSettling);
    case kSettling:
      return node.kv().propose(kBarrier, {}, on_result(kLookingForKey, kInDoubt));
    case kLookingForKey:
      return may_be_in_snapshot_ && is_user_permitted() ? look_for_key() : enter(kFinished);
    case kAwaitingQuorum:
      if (!reserve_memory() || is_lease_empty(node, lease::LeaseId{lease_}))
        return enter(kFinished);
      poll_since_.reset();
      etcd_.reset();
      return node.kv().linearizable_read_notify(on_result(kPolling, kAwaitingQuorum));
    case kPolling:
      if (!is_late()) return enter(kCatchingUp);
      if (!poll_since_) poll_since_ = context_.clock.now();
      etcd_ = node.cluster().etcd_presence(*poll_since_);
      return etcd_ ? enter(kCatchingUp) : enter_after(node.config().heartbeat_interval, kPolling);
    case kCatchingUp:
      return node.kv().propose(kBarrier, {}, on_result(kDeleting, kAwaitingQuorum));
    case kDeleting:
      // An attempt that has become late after it skipped the poll must start again.
      return is_late() && !etcd_ ? enter(kAwaitingQuorum) : delete_key();
    case kFinished:
      return release_call();
  }
}

bool Withdrawal::is_user_permitted() const {
  const auth::AuthStore& users = context_.server.auth_store();
  const auth::AuthInfo by{user_, users.revision()};
  const etcdserverpb::RangeRequest queue = oldest_key(name_);
  return users.is_range_permitted(by, queue.key(), queue.range_end()) &&
         users.is_delete_range_permitted(by, key_, {});
}

/// The caller's token may have expired, so the request names the user instead. If that user has
/// lost the permission, the member uses its own rights, as it does for an expired lease, but only
/// to undo the call's own write.
void Withdrawal::delete_key() {
  const bool is_permitted = is_user_permitted();
  const WithdrawalScope scope =
      withdrawal_scope({.is_creator = is_creator_,
                        .is_permitted = is_permitted,
                        .joined_by_other = sharing_->joined_by_other >= create_revision_,
                        .has_gap = sharing_->unobserved >= create_revision_,
                        .is_late = etcd_.has_value(),
                        .etcd = etcd_.value_or(server::EtcdPresence::kUnknown)});
  if (scope == WithdrawalScope::kNothing) return enter(State::kFinished);
  if (scope == WithdrawalScope::kNothingYet) return retry();
  etcdserverpb::TxnRequest txn =
      withdrawal(name_, key_, create_revision_, scope == WithdrawalScope::kEvenIfOldest);
  if (!is_permitted) txn = on_behalf_of(user_, key_, create_revision_, std::move(txn));
  LocalCalls calls = calls_;
  calls.info().verified_user = is_permitted ? user_ : std::string(auth::kRoot);
  calls.info().recorded_user = user_;
  // The decision becomes outdated if the proposal has to wait for another leader.
  calls.info().requester.deadline =
      context_.clock.now() + context_.server.config().election_timeout;
  calls.call<etcdserverpb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn,
      [self = shared_from_this()](const Result<etcdserverpb::TxnResponse>& response) {
        response ? self->enter(State::kFinished) : self->retry();
      });
}

void Withdrawal::retry() {
  if (attempted_) std::exchange(attempted_, nullptr)();
  if (!reserve_memory()) return enter(State::kFinished);
  enter_after(context_.server.config().election_timeout, State::kAwaitingQuorum);
}

/// A snapshot does not show which call has created the key, so this call cannot claim it. Nothing
/// proves that the transaction was authorized either, so the user must have the permission now.
void Withdrawal::look_for_key() {
  calls_.info().verified_user = user_;
  etcdserverpb::RangeRequest request;
  request.set_key(key_);
  request.set_keys_only(true);
  request.set_serializable(true);
  calls_.call<etcdserverpb::RangeResponse>(
      "/etcdserverpb.KV/Range", request,
      [self = shared_from_this()](const Result<etcdserverpb::RangeResponse>& found) {
        if (self->state_ != State::kLookingForKey) return;
        if (found && !found->kvs().empty()) {
          return self->queued(found->kvs(0).create_revision(), false);
        }
        self->may_be_in_snapshot_ = !found;
        self->enter_after(self->context_.server.config().election_timeout, State::kInDoubt);
      });
}

/// Returns false if the client has too many waiting requests and withdrawals.
bool Withdrawal::reserve_memory() {
  const CallInfo& info = calls_.info();
  if (share_ == nullptr) {
    share_ = context_.waiting_requests.take(client_key(info), kWithdrawalBytes + 3 * key_.size());
  }
  if (share_ != nullptr) return true;
  if (const auto suppressed = context_.observed.abandoned_key_lines.admit(context_.clock.now())) {
    context_.logger.warn(
        "too many Lock and Campaign calls of one client have failed; a key may block other clients "
        "until it is deleted or its lease ends",
        {{"key", std::string_view(key_).substr(0, kMaxLoggedName)},
         {"remote", info.caller.address},
         {"suppressed", *suppressed}});
  }
  return false;
}

void Withdrawal::release_call() {
  if (attempted_) std::exchange(attempted_, nullptr)();
  if (finished_) std::exchange(finished_, nullptr)();
}

}  // namespace truss::api
