// The Lease service. Requests and responses are simple enough to be decoded and encoded by field
// number. KeepAlive serves renewal streams. A response that lists many keys or leases waits for
// ReadAdmission like a large range.

#include "services/lease_service.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>

#include "admission/request_cost.h"
#include "calls/permit.h"
#include "codec/wire_write.h"
#include "truss/common/coding.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/errors.h"
#include "truss/mvcc/lease_attachment.h"
#include "truss/mvcc/store.h"

namespace truss::api {
namespace {

// The values of a request whose only fields are the integers 1 and 2.
struct TwoNumbers {
  std::int64_t first = 0;
  std::int64_t second = 0;
};

TwoNumbers read_numbers(ByteView request) {
  TwoNumbers out;
  PbReader in(request);
  while (in.next()) {
    if (in.field() == 1) out.first = static_cast<std::int64_t>(in.varint());
    if (in.field() == 2) out.second = static_cast<std::int64_t>(in.varint());
  }
  return out;
}

SharedBytes encode_id_ttl(const Header& header, std::int64_t id, std::int64_t ttl) {
  return wire::encode([&](auto& out) {
    put_header(out, header);
    out.number(2, id);
    out.number(3, ttl);
  });
}

/// As in etcd, a lease that does not exist has a TTL of -1.
Result<SharedBytes> encode_time_to_live(const Header& header, std::int64_t id,
                                        const Result<lease::LeaseInfo>& found) {
  if (!found && !mvcc::errors::is(found.error(), mvcc::errors::lease_not_found())) {
    return Unexpected(found.error());
  }
  if (!found) return encode_id_ttl(header, id, -1);
  return wire::encode([&](auto& out) {
    put_header(out, header);
    out.number(2, id);
    out.number(3, found->remaining_ttl);
    out.number(4, found->granted_ttl);
    for (const std::string& key : found->keys) out.element(5, key);
  });
}

// One LeaseKeepAlive stream. A client renews all its leases on one stream, and each renewal waits
// for a quorum. The renewals therefore run concurrently, so that they share a round. The responses
// keep the order of the requests.
//
// A request for a lease that is already being renewed cannot use that result, because the quorum
// may have responded before the request arrived. All such requests share the next renewal instead.
// A request moves from `waiting_` to `started_`, where it stays until its response is sent. Its
// renewal enters `due_` when no other renewal of that lease is running, and then passes through
// identify(), admit(), renew() and complete().
class KeepAlive final : public net::StreamHandler, public std::enable_shared_from_this<KeepAlive> {
 public:
  // Counts the started and unanswered requests of all streams.
  using Total = std::atomic<std::size_t>;

  KeepAlive(Context& context, const CallInfo& info, std::shared_ptr<StreamPort> port,
            std::shared_ptr<Total> total)
      : context_(context), info_(info), port_(std::move(port)), total_(std::move(total)) {}
  ~KeepAlive() override { *total_ -= started_.size(); }

  void on_message(SharedBytes message) override {
    {
      const std::lock_guard lock(mutex_);
      waiting_.push_back(read_numbers(message.view()).first);
      if (waiting_.size() > kMaxWaiting && !std::exchange(held_back_, true)) {
        port_->pause_receiving(true);
      }
      if (std::exchange(busy_, true)) return;
    }
    advance();
  }

  void on_half_close() override {
    {
      const std::lock_guard lock(mutex_);
      half_closed_ = true;
      if (std::exchange(busy_, true)) return;
    }
    advance();
  }

  void on_writable() override {
    {
      const std::lock_guard lock(mutex_);
      if (std::exchange(busy_, true)) return;
    }
    advance();
  }

 private:
  struct Renewal {
    std::int64_t id;
    std::optional<Result<SharedBytes>> response = std::nullopt;
  };

  // The stream is not read while more requests than this wait to be started.
  static constexpr std::size_t kMaxWaiting = 1024;
  // No renewal starts while the client has left this many bytes of responses unread.
  static constexpr std::size_t kMaxUnsentBytes = 1 << 20;
  // These limits only bound memory. A stream can always start a few requests, so it never waits for
  // another stream.
  static constexpr std::size_t kMaxStarted = 32 << 10;
  static constexpr std::size_t kMaxStartedInTotal = 128 << 10;
  static constexpr std::size_t kAlwaysStarted = 256;
  // After this many steps, the other tasks of the executor get a turn.
  static constexpr int kStepsPerTurn = 512;

  // Sends the responses that are ready and starts waiting renewals. The caller has set busy_, so
  // only one call runs at a time. After an error, busy_ stays set.
  void advance() {
    std::unique_lock lock(mutex_);
    for (int step = 0; !port_->cancelled(); ++step) {
      if (step == kStepsPerTurn) {
        lock.unlock();
        return advance_later();
      }
      if (!due_.empty()) {
        Renewal& renewal = *due_.front();
        due_.pop_front();
        lock.unlock();
        identify(renewal);
        lock.lock();
      } else if (!started_.empty() && started_.front()->response) {
        Result<SharedBytes> response = *started_.front()->response;
        started_.pop_front();
        --*total_;
        lock.unlock();
        if (!response) return port_->finish(std::move(response).error());
        port_->send(*std::move(response));
        lock.lock();
      } else if (!waiting_.empty() && may_start()) {
        start_next();
      } else {
        break;
      }
    }
    // When the stream is complete, `busy_` stays set so that advance() never runs again.
    busy_ = half_closed_ && waiting_.empty() && started_.empty();
    if (busy_) port_->finish({Code::kOk, ""});
  }

  void advance_later() {
    context_.calls.post([self = shared_from_this()] { self->advance(); });
  }

  bool may_start() const {
    if (port_->queued_bytes() >= context_.unsent_limit(kMaxUnsentBytes)) return false;
    return started_.size() < (*total_ < kMaxStartedInTotal ? kMaxStarted : kAlwaysStarted);
  }

  void start_next() {
    const std::int64_t id = waiting_.front();
    waiting_.pop_front();
    if (waiting_.size() < kMaxWaiting / 2 && std::exchange(held_back_, false))
      port_->pause_receiving(false);
    // If no renewal of this lease is due or running, this one is due now. Otherwise the request
    // joins the lease's next renewal, which complete() makes due.
    const auto [next, was_idle] = next_renewals_.try_emplace(id);
    started_.push_back(next->second ? next->second : std::make_shared<Renewal>(Renewal{id}));
    ++*total_;
    if (was_idle) return due_.push_back(started_.back().get());
    next->second = started_.back();
  }

  void identify(Renewal& slot) {
    if (!context_.server.auth_store().enabled()) return renew({}, slot);
    when_identified(context_, info_, [self = shared_from_this(), &slot](Result<auth::AuthInfo> by) {
      self->admit(std::move(by), slot);
    });
  }

  // A renewal waits for admission only if its permission check has to examine many keys.
  void admit(Result<auth::AuthInfo> by, Renewal& slot) {
    if (!by) return complete(slot, Unexpected(std::move(by).error()));
    const Duration cost =
        listing_cost(keys_to_check_for_renewal(context_, *by, lease::LeaseId{slot.id}));
    if (cost <= ReadAdmission::kSmallRead) return renew(*by, slot);
    context_.read_admission.run(
        info_.requester, cost, 0,
        [self = shared_from_this(), user = *std::move(by), &slot](Result<> turn) {
          turn ? self->renew(user, slot)
               : self->complete(slot, Unexpected(std::move(turn).error()));
        });
  }

  void renew(const auth::AuthInfo& by, Renewal& slot) {
    const std::int64_t id = slot.id;
    if (auto status = may_renew_lease(context_, by, lease::LeaseId{id}); !status) {
      return complete(slot, Unexpected(std::move(status).error()));
    }
    // Take the header before the renewal, so that its revision is never newer than the renewal.
    const Header header = context_.header(context_.server.store().current_revision());
    context_.server.leases().renew(
        id, [self = shared_from_this(), header, id, &slot](Result<std::int64_t> ttl) {
          // As in etcd, a lease that does not exist gets a TTL of 0 instead of an error.
          if (!ttl && mvcc::errors::is(ttl.error(), mvcc::errors::lease_not_found())) ttl = 0;
          self->complete(slot,
                         ttl.transform([&](auto left) { return encode_id_ttl(header, id, left); }));
        });
  }

  void complete(Renewal& slot, Result<SharedBytes> response) {
    {
      const std::lock_guard lock(mutex_);
      slot.response = std::move(response);
      if (const auto next = std::exchange(next_renewals_.at(slot.id), nullptr)) {
        due_.push_back(next.get());
      } else {
        next_renewals_.erase(slot.id);
      }
      const bool has_work = !due_.empty() || &slot == started_.front().get();
      if (!has_work || std::exchange(busy_, true)) return;
    }
    advance_later();  // The queue may be long, and must not delay the calling thread.
  }

  Context& context_;
  const CallInfo info_;
  std::shared_ptr<StreamPort> port_;
  const std::shared_ptr<Total> total_;
  std::mutex mutex_;                              // guards the fields below
  std::deque<std::int64_t> waiting_;              // the lease IDs of requests that have not started
  std::deque<std::shared_ptr<Renewal>> started_;  // one for each request, which owns its renewal
  std::deque<Renewal*> due_;                      // the renewals that can run now
  // For each lease with a due or running renewal, the renewal that follows it, or null.
  absl::flat_hash_map<std::int64_t, std::shared_ptr<Renewal>> next_renewals_;
  bool busy_ = false;       // advance() is running or posted, or the stream has ended
  bool held_back_ = false;  // reading from the client is paused
  bool half_closed_ = false;
};

}  // namespace

void LeaseService::register_methods(MethodTable& table) {
  const auto bind = [this](void (LeaseService::*method)(const CallInfo&, ByteView, Done)) {
    return [this, method](const CallInfo& info, SharedBytes request, Done done) {
      (this->*method)(info, request.view(), std::move(done));
    };
  };
  table.add_unary("/etcdserverpb.Lease/LeaseGrant", bind(&LeaseService::grant));
  table.add_unary("/etcdserverpb.Lease/LeaseRevoke", bind(&LeaseService::revoke));
  table.add_unary("/etcdserverpb.Lease/LeaseTimeToLive", bind(&LeaseService::time_to_live));
  table.add_unary("/etcdserverpb.Lease/LeaseLeases", bind(&LeaseService::leases));
  table.add_stream("/etcdserverpb.Lease/LeaseKeepAlive",
                   [this, total = std::make_shared<KeepAlive::Total>(0)](
                       const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     return std::make_shared<KeepAlive>(context_, info, std::move(port), total);
                   });
}

void LeaseService::grant(const CallInfo& info, ByteView request, Done done) {
  const auto [ttl, id] = read_numbers(request);
  context_.server.leases().grant(
      id, ttl, info.by,
      [this, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (!applied) return done(Unexpected(std::move(applied).error()));
        const auto& granted = std::get<server::LeaseGrantResult>(applied->result);
        done(encode_id_ttl(context_.header(applied->revision), granted.id, granted.ttl_seconds));
      },
      info.requester);
}

void LeaseService::revoke(const CallInfo& info, ByteView request, Done done) {
  context_.server.leases().revoke(
      read_numbers(request).first, info.by,
      [this, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (!applied) return done(Unexpected(std::move(applied).error()));
        done(encode_header_only(context_.header(applied->revision)));
      },
      info.requester);
}

template <class Read>
void LeaseService::read_in_turn(const CallInfo& info, Duration cost, Done done, Read read) {
  context_.read_admission.run(
      info.requester, cost, 0,
      [this, info, done = std::move(done), read = std::move(read)](Result<> turn) mutable {
        if (!turn) return done(Unexpected(std::move(turn).error()));
        begin_work(info.cost, context_.clock);
        Result<SharedBytes> response = identify(context_, info).and_then(read);
        if (response) context_.read_admission.note_response(info.requester, response->size());
        done(std::move(response));
      });
}

void LeaseService::time_to_live(const CallInfo& info, ByteView request, Done done) {
  // `keys` is the request's flag that asks for the attached keys. Only they need a permission.
  const auto [id, keys] = read_numbers(request);
  if (keys != 0) {
    const Duration cost = listing_cost(context_.server.lessor().key_count(lease::LeaseId{id}));
    if (cost > ReadAdmission::kSmallRead) {
      return time_to_live_with_many_keys(info, id, cost, std::move(done));
    }
    if (auto status = may_see_lease(context_, info.by, lease::LeaseId{id}); !status) {
      return done(Unexpected(std::move(status).error()));
    }
  }
  const auth::AuthInfo by = keys != 0 ? info.by : auth::AuthInfo{};
  const Header header = context_.header(context_.server.store().current_revision());
  context_.server.leases().time_to_live(
      id, keys != 0,
      [this, header, id = id, by, done = std::move(done)](Result<lease::LeaseInfo> found) mutable {
        if (auto status = still_permitted(context_, by); found && !status) {
          return done(Unexpected(std::move(status).error()));
        }
        done(encode_time_to_live(header, id, found));
      });
}

/// Asks the leader only for the TTL. After a read index and admission, add_keys() reads the keys on
/// this member.
void LeaseService::time_to_live_with_many_keys(const CallInfo& info, std::int64_t id, Duration cost,
                                               Done done) {
  const Header header = context_.header(context_.server.store().current_revision());
  const auto add_keys = [this, header, id](const lease::LeaseInfo& times,
                                           const auth::AuthInfo& by) -> Result<SharedBytes> {
    TRUSS_TRY(may_see_lease(context_, by, lease::LeaseId{id}));
    auto found = mvcc::with_lease_keys(context_.server.store(), [&] {
      return context_.server.lessor().time_to_live(lease::LeaseId{id}, true);
    });
    if (found) found->remaining_ttl = times.remaining_ttl;
    TRUSS_TRY(still_permitted(context_, by));
    return encode_time_to_live(header, id, found);
  };
  context_.server.leases().time_to_live(
      id, false,
      [this, info, header, id, cost, add_keys,
       done = std::move(done)](Result<lease::LeaseInfo> times) mutable {
        if (!times) return done(encode_time_to_live(header, id, times));
        context_.server.kv().linearizable_read_notify(
            [this, info, cost, read = std::bind_front(add_keys, *std::move(times)),
             respond = std::move(done)](Result<> ready) mutable {
              if (!ready) return respond(Unexpected(std::move(ready).error()));
              read_in_turn(info, cost, std::move(respond), std::move(read));
            });
      });
}

void LeaseService::leases(const CallInfo& info, ByteView /*request*/, Done done) {
  Duration cost = listing_cost(context_.server.lessor().lease_count());
  // The permission check of a user without the root role may examine the keys of every lease.
  if (!permit(context_, Need::kRoot, info.by)) cost += kMediumRead;
  if (cost <= ReadAdmission::kSmallRead) return done(list_leases(info.by));
  read_in_turn(info, cost, std::move(done),
               [this](const auth::AuthInfo& by) { return list_leases(by); });
}

Result<SharedBytes> LeaseService::list_leases(const auth::AuthInfo& by) const {
  const Header header = context_.header(context_.server.store().current_revision());
  const auto ids = context_.server.lessor().leases();
  for (const lease::LeaseId id : ids) TRUSS_TRY(may_see_lease(context_, by, id));
  return wire::encode([&](auto& out) {
    put_header(out, header);
    for (const auto id : ids) {
      out.message(2, [&](auto& o) { o.number(1, static_cast<std::int64_t>(id)); });
    }
  });
}

}  // namespace truss::api
