// The routes of the gRPC proxy's HTTP port:
// - /health checks that a linearizable read succeeds in the cluster.
// - /proxy/health does the same, and then checks that a watch can be created.
// - /metrics relays the metrics of the current member.
// - /proxy/metrics returns the proxy's own metrics.

#include "http_routes.h"

#include <utility>

#include "messages.h"
#include "truss/api/http_text.h"
#include "truss/client/error_kind.h"
#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

constexpr Duration kReadTime = std::chrono::seconds(1);
constexpr Duration kWatchTime = std::chrono::seconds(3);

void answer_metrics(net::HttpReply reply, std::string text) {
  reply.send(200, {{"Content-Type", "text/plain; version=0.0.4"}}, std::move(text));
}

void answer_health(net::HttpReply reply, const std::string& failure) {
  const std::string text = json_object([&](JsonWriter& json) {
    json.field("health", failure.empty() ? "true" : "false").field("reason", failure);
  });
  if (!failure.empty()) return api::http_error(reply, 503, text);
  reply.send(200, {{"Content-Type", "text/plain; charset=utf-8"}}, text);
}

/// A watcher that only waits for the confirmation that its watch was created.
class HealthWatch final : public Watcher {
 public:
  explicit HealthWatch(std::function<void()> created) : created_(std::move(created)) {}
  const net::Metadata& metadata() const override { return metadata_; }
  bool deliver(const WatchUpdate&) override {
    if (const auto created = std::exchange(created_, nullptr)) created();
    return true;
  }
  void lost(const Error&) override {}
  void forget() { created_ = nullptr; }

 private:
  std::function<void()> created_;
  const net::Metadata metadata_;
};

}  // namespace

HttpRoutes::HttpRoutes(Upstream& upstream, const KeySpace& space, SharedWatches& shared_watches,
                       net::IoThread& thread, Clock& clock, const net::TlsProvider& tls,
                       std::function<std::string()> metrics)
    : upstream_(upstream),
      space_(space),
      shared_watches_(shared_watches),
      thread_(thread),
      clock_(clock),
      metrics_(std::move(metrics)) {
  net::HttpClientOptions options;
  options.tls = tls;
  client_ = std::make_unique<net::HttpClient>(thread, clock, options);
}

void HttpRoutes::install(net::Server& server) {
  const auto health = [](auto check) {
    return [check](const net::HttpRequest& request, net::HttpReply reply) {
      if (!api::allow_method(request, reply, "GET")) return;
      check([reply](const std::string& failure) { answer_health(reply, failure); });
    };
  };
  server.add_http({"/health", health([this](const Verdict& verdict) { check_read(verdict); })});
  server.add_http({"/proxy/health", health([this](const Verdict& verdict) {
                     check_read([this, verdict](const std::string& failure) {
                       if (!failure.empty()) return verdict(failure);
                       check_watch(verdict);
                     });
                   })});
  server.add_http({"/metrics", [this](const net::HttpRequest&, const net::HttpReply& reply) {
                     pass_metrics(reply);
                   }});
  server.add_http({"/proxy/metrics", [this](const net::HttpRequest&, const net::HttpReply& reply) {
                     answer_metrics(reply, metrics_());
                   }});
}

void HttpRoutes::stop() {
  client_.reset();
  alive_.reset();
}

/// Checks that a linearizable read succeeds.
void HttpRoutes::check_read(const Verdict& verdict) {
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  space_.enter(request);
  // The timer and the response race. Only the first one calls `verdict`.
  const auto open = std::make_shared<Verdict>(verdict);
  const auto settle = [open](const std::string& failure) {
    if (const Verdict last = std::exchange(*open, nullptr)) last(failure);
  };
  const TimerId timer = thread_.post_at(
      clock_.now() + kReadTime, [settle] { settle("GET ERROR:context deadline exceeded"); });
  upstream_.call({"/etcdserverpb.KV/Range", serialize(request), {}, clock_.now() + kReadTime, true},
                 [this, timer, settle](const Result<SharedBytes>& answer) {
                   thread_.cancel(timer);
                   // A rejection for lack of credentials is healthy, because the check sends none.
                   const bool healthy = answer || answer.error().code == Code::kPermissionDenied ||
                                        client::failed_with(answer, client::ErrorKind::kNoUser);
                   settle(healthy ? "" : "GET ERROR:" + answer.error().message);
                 });
}

/// Checks that the cluster confirms a new watch within kWatchTime. The first call of `finish`, by
/// the confirmation or by the timer, empties `slot`, so that the second call does nothing.
void HttpRoutes::check_watch(const Verdict& verdict) {
  const auto slot = std::make_shared<std::shared_ptr<HealthWatch>>();
  const auto finish = [this, alive = std::weak_ptr(alive_), slot,
                       verdict](const std::string& failure) {
    const auto watch = std::exchange(*slot, nullptr);
    if (watch == nullptr || alive.expired()) return;
    watch->forget();
    thread_.post([this, alive, watch] {
      if (!alive.expired()) shared_watches_.remove(watch);
    });
    verdict(failure);
  };
  *slot = std::make_shared<HealthWatch>([finish] { finish(""); });
  (*slot)->terms.key = space_.inside("a");
  thread_.post_at(clock_.now() + kWatchTime, [finish] { finish("WATCH TIMEOUT"); });
  shared_watches_.add(*slot);
}

void HttpRoutes::pass_metrics(const net::HttpReply& reply) {
  net::HttpCall call;
  call.url = upstream_.url() + "/metrics";
  call.times.connect = call.times.whole = std::chrono::seconds(10);
  call.max_response_bytes = 64u << 20;
  client_->fetch(std::move(call), [pending = reply](Result<net::HttpResponse> answer) mutable {
    if (!answer) return api::http_error(pending, 500, "Internal server error");
    answer_metrics(pending, std::move(answer->body));
  });
}

}  // namespace truss::proxy
