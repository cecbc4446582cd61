#include "services/lease_service.h"

#include <atomic>
#include <deque>
#include <mutex>
#include <optional>
#include <utility>

#include "calls/permit.h"
#include "codec/wire_write.h"
#include "truss/common/coding.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/errors.h"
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

// One LeaseKeepAlive stream. It renews leases one at a time, in request order.
class KeepAlive final : public net::StreamHandler, public std::enable_shared_from_this<KeepAlive> {
 public:
  KeepAlive(Context& context, const CallInfo& info, std::shared_ptr<StreamPort> port)
      : context_(context), info_(info), port_(std::move(port)) {}

  void on_message(SharedBytes message) override {
    {
      const std::lock_guard lock(mutex_);
      waiting_.push_back(read_numbers(message.view()).first);
      if (waiting_.size() > kMaxWaiting && !std::exchange(held_back_, true)) {
        port_->pause_receiving(true);
      }
      if (std::exchange(busy_, true)) return;
    }
    renew_waiting();
  }

  void on_half_close() override {
    {
      const std::lock_guard lock(mutex_);
      half_closed_ = true;
      if (busy_) return;
    }
    port_->finish({Code::kOk, ""});
  }

 private:
  static constexpr std::size_t kMaxWaiting = 64;

  // Requires busy_ to be set. Only one call of this function runs at a time.
  void renew_waiting() {
    while (const auto id = next()) {
      one_side_done_ = false;
      renew_next(*id);
      if (!one_side_done_.exchange(true)) return;  // answer() continues the loop later
    }
  }

  // Returns the next lease ID. If none is waiting, clears busy_ and returns nullopt.
  std::optional<std::int64_t> next() {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty() || port_->cancelled()) {
      rest();
      return std::nullopt;
    }
    const std::int64_t id = waiting_.front();
    waiting_.pop_front();
    if (waiting_.empty() && std::exchange(held_back_, false)) port_->pause_receiving(false);
    return id;
  }

  void renew_next(std::int64_t id) {
    if (!context_.server.auth_store().enabled()) return renew(id, auth::AuthInfo{});
    when_identified(context_, info_, [self = shared_from_this(), id](Result<auth::AuthInfo> by) {
      self->renew(id, std::move(by));
    });
  }

  void renew(std::int64_t id, Result<auth::AuthInfo> by) {
    if (!by) return port_->finish(std::move(by).error());
    if (auto status = may_renew_lease(context_, *by, lease::LeaseId{id}); !status) {
      return port_->finish(std::move(status).error());
    }
    // Take the header before the renewal, so that its revision is never newer than the renewal.
    const Header header = context_.header(context_.server.store().current_revision());
    context_.server.leases().renew(
        id, [self = shared_from_this(), header, id](Result<std::int64_t> ttl) {
          self->answer(header, id, std::move(ttl));
        });
  }

  void rest() {
    busy_ = false;
    if (half_closed_) port_->finish({Code::kOk, ""});
  }

  void answer(const Header& header, std::int64_t id, Result<std::int64_t> ttl) {
    if (!ttl && !mvcc::errors::is(ttl.error(), mvcc::errors::lease_not_found())) {
      return port_->finish(std::move(ttl).error());
    }
    port_->send(encode_id_ttl(header, id, ttl.value_or(0)));
    // Renew_waiting() is still running and continues.
    if (!one_side_done_.exchange(true)) return;
    // Post the remaining work, because the queue may be long and this thread has other duties.
    context_.reads.post([self = shared_from_this()] { self->renew_waiting(); });
  }

  Context& context_;
  const CallInfo info_;
  std::shared_ptr<StreamPort> port_;
  std::mutex mutex_;
  std::deque<std::int64_t> waiting_;
  bool busy_ = false;
  bool held_back_ = false;
  bool half_closed_ = false;
  /// Set by whichever finishes first: starting a renewal, or handling its response.
  std::atomic<bool> one_side_done_{false};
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
                   [this](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     return std::make_shared<KeepAlive>(context_, info, std::move(port));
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

void LeaseService::time_to_live(const CallInfo& info, ByteView request, Done done) {
  const auto [id, keys] = read_numbers(request);
  if (keys != 0) {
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
        if (!found && !mvcc::errors::is(found.error(), mvcc::errors::lease_not_found())) {
          return done(Unexpected(std::move(found).error()));
        }
        if (!found) return done(encode_id_ttl(header, id, -1));
        done(wire::encode([&](auto& out) {
          put_header(out, header);
          out.number(2, id);
          out.number(3, found->remaining_ttl);
          out.number(4, found->granted_ttl);
          for (const std::string& key : found->keys) out.element(5, key);
        }));
      });
}

void LeaseService::leases(const CallInfo& info, ByteView /*request*/, Done done) {
  const Header header = context_.header(context_.server.store().current_revision());
  const auto ids = context_.server.lessor().leases();
  for (const lease::LeaseId id : ids) {
    if (auto status = may_see_lease(context_, info.by, id); !status) {
      return done(Unexpected(std::move(status).error()));
    }
  }
  done(wire::encode([&](auto& out) {
    put_header(out, header);
    for (const auto id : ids) {
      out.message(2, [&](auto& o) { o.number(1, static_cast<std::int64_t>(id)); });
    }
  }));
}

}  // namespace truss::api
