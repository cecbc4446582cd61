#include "services/withdrawal.h"

#include <utility>

#include "calls/permit.h"
#include "services/recipe_keys.h"
#include "truss/auth/store.h"

namespace truss::api {
namespace {

/// The memory of a withdrawal that waits, apart from the copies of its key.
constexpr std::size_t kWithdrawalBytes = 2U << 10;

}  // namespace

/// Receives the outcome of the transaction that queues the key. The server may keep an origin
/// indefinitely, so it does not own the Withdrawal.
class Withdrawal::Origin final : public server::RequestOrigin {
 public:
  explicit Origin(std::weak_ptr<Withdrawal> owner) : owner_(std::move(owner)) {}

  server::ClientNames client() const override { return {}; }
  bool needs_outcome() const override { return !owner_.expired(); }
  /// The transaction's only write creates the key. If the call has already failed, its client may
  /// hold the key by now, so only the response counts as proof of creation.
  void changed(server::Change change) override {
    post([revision = change.revision](Withdrawal& owner) { owner.queued(revision, false); });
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
      user_(user_of(context, calls_.info())) {
  calls_.info().requester = {};  // The requests must take effect even if the client has left.
}

std::shared_ptr<server::RequestOrigin> Withdrawal::origin() {
  return std::make_shared<Origin>(weak_from_this());
}

void Withdrawal::queued(std::int64_t create_revision, bool is_creator) {
  // This member may have applied the caller's login only in the meantime.
  if (user_.empty()) user_ = user_of(context_, calls_.info());
  create_revision_ = create_revision;
  is_creator_ = is_creator;
  in_doubt_ = false;
  if (started_) attempt();
}

void Withdrawal::start(Task attempted, Task finished) {
  started_ = true;
  attempted_ = std::move(attempted);
  finished_ = std::move(finished);
  if (create_revision_ != 0) return attempt();
  finish();
  if (in_doubt_ && reserve_memory()) await_outcome();
}

bool Withdrawal::is_user_permitted() const {
  const auth::AuthStore& users = context_.server.auth_store();
  const auth::AuthInfo by{user_, users.revision()};
  const etcdserverpb::RangeRequest queue = oldest_key(name_);
  return users.is_range_permitted(by, queue.key(), queue.range_end()) &&
         users.is_delete_range_permitted(by, key_, {});
}

/// The caller's token may have expired, so the request names the user instead. If that user has
/// lost the permission with which the key was queued, the member deletes the key as root, as it
/// does with the keys of an expired lease.
///
/// etcd's members and client-side recipes take the oldest key without writing it. An attempt that
/// is repeated or must wait for a leader could follow such a retry, so it spares the oldest key.
void Withdrawal::attempt() {
  const bool as_creator =
      std::exchange(is_creator_, false) && context_.server.leader_id() != raft::kNoNode;
  calls_.info().verified_user = is_user_permitted() ? user_ : std::string(auth::kRoot);
  calls_.call<etcdserverpb::TxnResponse>(
      "/etcdserverpb.KV/Txn", withdrawal(name_, key_, create_revision_, as_creator),
      [self = shared_from_this()](const Result<etcdserverpb::TxnResponse>& response) {
        if (self->attempted_) std::exchange(self->attempted_, nullptr)();
        const server::Config& config = self->context_.server.config();
        const bool is_gone =
            response || self->context_.server.lessor().key_count(lease::LeaseId{self->lease_}) == 0;
        if (is_gone || !self->reserve_memory()) return self->finish();
        self->run_after(config.election_timeout, &Withdrawal::attempt);
      });
}

/// Keeps this object alive for Origin while the transaction may still be applied. Members hold a
/// proposal for a request timeout at most, so the wait ends after two linearizable reads that are
/// that far apart.
void Withdrawal::await_outcome() {
  if (!in_doubt_) return;
  auto proceed = [self = shared_from_this()](bool has_quorum) {
    const server::Config& config = self->context_.server.config();
    if (!self->in_doubt_) return;
    if (!has_quorum) return self->run_after(config.election_timeout, &Withdrawal::await_outcome);
    if (self->may_be_in_snapshot_) return self->find_key();
    if (--self->quorum_checks_left_ == 0) return;
    self->run_after(config.request_timeout(), &Withdrawal::await_outcome);
  };
  context_.server.kv().linearizable_read_notify(
      [&watches = context_.watches, proceed = std::move(proceed)](const Result<>& read) {
        watches.post([proceed, has_quorum = read.has_value()] { proceed(has_quorum); });
      });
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

/// Returns false if the client has too many waiting requests and withdrawals.
bool Withdrawal::reserve_memory() {
  const CallInfo& info = calls_.info();
  if (share_ == nullptr) {
    share_ = context_.waiting_requests.take(client_key(info), kWithdrawalBytes + 2 * key_.size());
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
