#include "truss/api/api.h"

#include <algorithm>
#include <future>
#include <mutex>

#include "calls/api_errors.h"
#include "calls/drain_policy.h"
#include "codec/txn_limit.h"
#include "endpoints/http_endpoints.h"
#include "gateway/gateway.h"
#include "services/services.h"

namespace truss::api {
namespace {

// A gRPC stream as the services see it.
class GrpcPort final : public StreamPort {
 public:
  explicit GrpcPort(net::ServerStream stream) : stream_(std::move(stream)) {}
  std::size_t send(SharedBytes message) override { return stream_.send(std::move(message)); }
  std::size_t send_series(const net::MessageSeries& messages) override {
    return stream_.send(messages);
  }
  std::size_t queued_bytes() const override { return stream_.queued_bytes(); }
  void finish(Error status) override { stream_.finish(std::move(status)); }
  void pause_receiving(bool paused) override { stream_.pause_receiving(paused); }
  bool cancelled() const override { return stream_.cancelled(); }

 private:
  net::ServerStream stream_;
};

/// Users may be known by their certificates here; never the gateway's, whose clients have none.
CallInfo grpc_caller(const net::CallContext& call, const Context& context) {
  CallInfo info = call_info(call, context.level());
  if (const auto name = call.common_name()) info.common_name = std::string(*name);
  return info;
}

/// Applies the serving state to a port. A member that turns clients away before it is ready keeps
/// doing so until it is ready, because its port may be open already. Thread: any.
class ClientAdmission {
 public:
  ClientAdmission(Services& services, net::Server& net) : services_(services), net_(net) {}

  void on_state(server::ServingState state) {
    const std::lock_guard lock(mutex_);
    away_ = state == server::ServingState::kNotServing;
    if (away_ || ready_) apply();
  }
  void on_ready() {
    const std::lock_guard lock(mutex_);
    ready_ = true;
    apply();
  }

 private:
  void apply() {
    services_.health.set_draining(away_);
    if (!away_) return net_.set_drain_policy(nullptr);
    auto drain_policy = std::make_shared<net::DrainPolicy>(make_drain_policy(services_.context));
    if (!ready_) drain_policy->spares_loopback = false;
    net_.set_drain_policy(std::move(drain_policy));
  }

  Services& services_;
  net::Server& net_;
  std::mutex mutex_;  // guards all below
  bool away_ = false;
  bool ready_ = false;
};

}  // namespace

/// Everything the API owns, in start order.
struct Api::Impl {
  Impl(server::Server& server, Runtime& runtime, Logger& logger, Options options)
      : services(server, runtime, logger, std::move(options)) {}

  void install_grpc(net::Server& net);

  Services services;
  Gateway gateway{services.context, services.dispatcher};
  HttpEndpoints http{services.context, services.dispatcher};
};

void Api::Impl::install_grpc(net::Server& net) {
  Dispatcher& dispatcher = services.dispatcher;
  const Context& context = services.context;
  for (const auto& [path, entry] : services.methods.all()) {
    const Method& method = *entry;
    if (method.stream) {
      net.add_stream(
          path, [&dispatcher, &context, &method](net::CallContext call, net::ServerStream stream) {
            CallInfo info = grpc_caller(call, context);
            info.from_watch_cache = call.metadata("source") == "cache";
            return dispatcher.open(method, std::move(info),
                                   std::make_shared<GrpcPort>(std::move(stream)));
          });
      continue;
    }
    net.add_unary(path, [&dispatcher, &context, &method](net::CallContext call, SharedBytes request,
                                                         net::UnaryReply reply) {
      if (method.profile.shape == RpcShape::kTxn)
        request = limit_txn(std::move(request), context.server.config().max_txn_ops);
      dispatcher.call(method, grpc_caller(call, context), std::move(request),
                      [reply = std::move(reply)](Result<SharedBytes> answer) mutable {
                        net::Metadata trailers;
                        if (!answer && errors::is_passing(answer.error())) {
                          trailers.emplace_back("grpc-retry-pushback-ms", "1000");
                        }
                        reply.finish(std::move(answer), std::move(trailers));
                      });
    });
  }
}

Api::Api(server::Server& server, Runtime& runtime, Logger& logger, Options options)
    : impl_(std::make_unique<Impl>(server, runtime, logger, std::move(options))) {}

Api::~Api() { stop(); }

void Api::install(net::Server& net) {
  net.set_memory_account(impl_->services.context.memory);
  impl_->install_grpc(net);
  if (impl_->services.options.enable_grpc_gateway) impl_->gateway.install(net);
  impl_->http.install(net);
}

void Api::follow_serving_state(net::Server& net) {
  server::Server& member = impl_->services.context.server;
  const auto admission = std::make_shared<ClientAdmission>(impl_->services, net);
  admission->on_state(member.serving_state());
  member.on_ready([admission] { admission->on_ready(); });
  member.on_serving_changed(
      [admission](server::ServingState state) { admission->on_state(state); });
}

void Api::install_metrics(net::Server& net) { impl_->http.install_metrics(net); }

void Api::guard_peer_port(net::Server& net) { impl_->http.guard_peer_port(net); }

UsageReport Api::usage() const { return impl_->services.dispatcher.usage().report(); }

/// The margin of one share lets clients grow until the spare memory has been given back.
bool Api::has_spare_memory(std::uint64_t new_bytes) const {
  net::MemoryAccount& account = *impl_->services.context.memory;
  if (!account.is_set()) return false;
  account.note(new_bytes);
  const net::MemoryThresholds at = account.thresholds();
  return account.used() + at.share <= std::min(at.nearly_full, at.held) &&
         account.counts().waiting == 0;
}

void Api::audit(const ViewLogin& login) {
  if (AuditLog* const log = impl_->services.dispatcher.audit()) log->log_login(login);
}

void Api::end_waiting_calls(Duration patience) {
  Services& services = impl_->services;
  services.watches->post_at(services.context.clock.now() + patience,
                            [&services] { services.composites.waiting.close(nullptr); });
}

/// The limit is not a timer of the watch executor, because a hung disk may block that executor.
void Api::await_withdrawals() {
  Services& services = impl_->services;
  std::promise<void> promise;
  const auto idle = promise.get_future();
  services.watches->post([&services, promise = std::move(promise)]() mutable {
    services.composites.waiting.close(
        [promise = std::move(promise)]() mutable { promise.set_value(); });
  });
  idle.wait_for(2 * services.context.server.config().election_timeout);
}

void Api::stop() {
  impl_->services.stop();
  if (AuditLog* const audit = impl_->services.dispatcher.audit()) audit->stop();
}

}  // namespace truss::api
