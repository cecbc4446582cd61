// If the call was waiting and the member has a leader, the first attempt() runs immediately. Any
// other attempt has these steps, and starts again if one of them fails:
// 1. prepare() waits for a quorum.
// 2. poll_members() finds out whether a member runs etcd, if the withdrawal is late.
// 3. catch_up() applies everything that the leader has logged.
// 4. attempt() decides what may be deleted, and proposes the transaction.
// If the transaction that queues the key has timed out, await_outcome() comes before all of that.

#include "services/withdrawal.h"

#include <algorithm>
#include <utility>

#include "calls/permit.h"
#include "services/recipe_keys.h"
#include "truss/auth/store.h"

namespace truss::api {
namespace {

/// The memory of a withdrawal that waits, apart from the copies of its key.
constexpr std::size_t kWithdrawalBytes = 2U << 10;

}  // namespace

WithdrawalScope withdrawal_scope(const WithdrawalFacts& facts) {
  using enum WithdrawalScope;
  if (facts.joined_by_other) return kNothing;
  if (!facts.is_late) return facts.is_creator ? kEvenIfOldest : kUnlessOldest;
  const bool knows_all_calls = facts.is_creator && !facts.has_gap;
  if (knows_all_calls) {
    return facts.etcd == server::EtcdPresence::kPresent ? kUnlessOldest : kEvenIfOldest;
  }
  // A member that does not respond may run etcd, and a call may be waiting there with this key.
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
  in_doubt_ = false;
  if (started_ && is_news && reserve_memory()) prepare();
}

bool Withdrawal::may_be_shared() const {
  return std::max({sharing_->joined_by_truss.load(), sharing_->joined_by_other.load(),
                   sharing_->unobserved.load()}) >= create_revision_;
}

/// An etcd member tries to withdraw for one request timeout, and only if its call was waiting.
void Withdrawal::start(bool was_waiting, Task attempted, Task finished) {
  started_ = true;
  attempted_ = std::move(attempted);
  finished_ = std::move(finished);
  late_from_ = context_.clock.now();
  if (create_revision_ == 0) {
    finish();
    if (in_doubt_ && reserve_memory()) await_outcome();
    return;
  }
  if (was_waiting) late_from_ += context_.server.config().request_timeout();
  if (was_waiting && context_.server.leader_id() != raft::kNoNode) return attempt();
  reserve_memory() ? prepare() : finish();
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
void Withdrawal::attempt() {
  if (is_late() && !etcd_.has_value()) return prepare();
  const WithdrawalScope scope =
      withdrawal_scope({.is_creator = is_creator_,
                        .joined_by_other = sharing_->joined_by_other >= create_revision_,
                        .has_gap = sharing_->unobserved >= create_revision_,
                        .is_late = etcd_.has_value(),
                        .etcd = etcd_.value_or(server::EtcdPresence::kUnknown)});
  const bool is_permitted = is_user_permitted();
  // The member that has not responded may return, and show that it does not run etcd.
  if (scope == WithdrawalScope::kNothing && etcd_ == server::EtcdPresence::kUnknown &&
      sharing_->joined_by_other < create_revision_ && (is_permitted || is_creator_)) {
    return retry();
  }
  if (scope == WithdrawalScope::kNothing || (!is_permitted && !is_creator_)) return finish();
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
        response ? self->finish() : self->retry();
      });
}

void Withdrawal::retry() {
  if (attempted_) std::exchange(attempted_, nullptr)();
  if (!reserve_memory()) return finish();
  run_after(context_.server.config().election_timeout, &Withdrawal::prepare);
}

void Withdrawal::prepare() {
  if (context_.server.lessor().key_count(lease::LeaseId{lease_}) == 0) return finish();
  poll_since_.reset();
  etcd_.reset();
  after_read(&Withdrawal::poll_members, &Withdrawal::prepare);
}

void Withdrawal::poll_members() {
  if (!is_late()) return catch_up();
  if (!poll_since_) poll_since_ = context_.clock.now();
  etcd_ = context_.server.cluster().etcd_presence(*poll_since_);
  if (etcd_.has_value()) return catch_up();
  run_after(context_.server.config().heartbeat_interval, &Withdrawal::poll_members);
}

void Withdrawal::catch_up() { after_commit(&Withdrawal::attempt, &Withdrawal::prepare); }

/// Keeps this object alive for Origin while the transaction may still be applied. Members hold a
/// proposal for a request timeout at most. Once a quorum has existed for that long, the transaction
/// precedes any new entry in the log, or is lost.
void Withdrawal::await_outcome() {
  if (in_doubt_) after_read(&Withdrawal::outlast_proposal, &Withdrawal::await_outcome);
}

void Withdrawal::outlast_proposal() {
  if (!in_doubt_) return;
  if (may_be_in_snapshot_) return find_key();
  context_.watches.post_at(context_.clock.now() + context_.server.config().request_timeout(),
                           [self = shared_from_this()] {
                             if (!self->in_doubt_) return;
                             self->after_commit(&Withdrawal::conclude_doubt,
                                                &Withdrawal::await_outcome);
                           });
}

void Withdrawal::conclude_doubt() {
  if (in_doubt_ && may_be_in_snapshot_) find_key();
}

/// A snapshot does not show which call has created the key, so this call cannot claim it. Nothing
/// proves that the transaction was authorized either.
void Withdrawal::find_key() {
  if (!is_user_permitted()) return;
  calls_.info().verified_user = user_;
  etcdserverpb::RangeRequest request;
  request.set_key(key_);
  request.set_keys_only(true);
  request.set_serializable(true);
  calls_.call<etcdserverpb::RangeResponse>(
      "/etcdserverpb.KV/Range", request,
      [self = shared_from_this()](const Result<etcdserverpb::RangeResponse>& found) {
        if (!self->in_doubt_) return;
        if (found && !found->kvs().empty()) {
          return self->queued(found->kvs(0).create_revision(), false);
        }
        self->may_be_in_snapshot_ = !found;
        self->run_after(self->context_.server.config().election_timeout,
                        &Withdrawal::await_outcome);
      });
}

void Withdrawal::after_read(Step then, Step on_error) {
  context_.server.kv().linearizable_read_notify(
      [self = shared_from_this(), then, on_error](const Result<>& read) {
        self->continue_with(read.has_value(), then, on_error);
      });
}

/// Unlike a read, an entry also waits for the entries that the leader has not committed yet. A
/// request for the list of alarms is an entry that changes nothing and needs no permission.
void Withdrawal::after_commit(Step then, Step on_error) {
  context_.server.kv().propose(
      server::Op::kAlarm, {},
      [self = shared_from_this(), then, on_error](const Result<server::ApplyResponse>& applied) {
        self->continue_with(applied.has_value(), then, on_error);
      });
}

/// Thread: any.
void Withdrawal::continue_with(bool succeeded, Step then, Step on_error) {
  if (!succeeded) return run_after(context_.server.config().election_timeout, on_error);
  context_.watches.post([self = shared_from_this(), then] { (self.get()->*then)(); });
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

void Withdrawal::run_after(Duration pause, Step step) {
  context_.watches.post_at(context_.clock.now() + pause,
                           [self = shared_from_this(), step] { (self.get()->*step)(); });
}

void Withdrawal::finish() {
  if (attempted_) std::exchange(attempted_, nullptr)();
  if (finished_) std::exchange(finished_, nullptr)();
}

}  // namespace truss::api
