#include "truss/proxy/grpc_proxy.h"

#include <future>
#include <memory>
#include <utility>

#include "cluster_proxy.h"
#include "http_routes.h"
#include "keep_alives.h"
#include "kv_proxy.h"
#include "messages.h"
#include "registry.h"
#include "shared_watches.h"
#include "truss/api/http_text.h"
#include "truss/api/process_metrics.h"
#include "truss/api/web_origin.h"
#include "truss/common/clock.h"
#include "truss/net/io_thread.h"
#include "truss/proto/rpc.pb.h"
#include "truss/proxy/endpoint.h"
#include "upstream.h"
#include "watch_proxy.h"

namespace truss::proxy {
namespace {

constexpr Duration kDeregisterTimeout = std::chrono::seconds(1);

/// Periodically fetches the members' client URLs and makes them the upstream endpoints.
///
/// Lives on: the proxy's thread.
class EndpointSync {
 public:
  /// All references must outlive this object. An `interval` of zero disables syncing.
  EndpointSync(Upstream& upstream, net::IoThread& thread, Clock& clock, Duration interval)
      : upstream_(upstream), thread_(thread), clock_(clock), interval_(interval) {}

  void start() { wait(); }
  void stop() { alive_.reset(); }

 private:
  /// Schedules the next ask().
  void wait() {
    if (interval_ <= Duration::zero()) return;
    thread_.post_at(clock_.now() + interval_, [this, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) ask();
    });
  }

  /// Fetches the member list. If that fails, the endpoints stay unchanged.
  void ask() {
    // The arguments are the path, the request, the metadata, the deadline and `repeatable`.
    upstream_.call({"/etcdserverpb.Cluster/MemberList",
                    SharedBytes(),
                    {},
                    clock_.now() + std::chrono::seconds(5),
                    true},
                   [this, alive = std::weak_ptr(alive_)](const Result<SharedBytes>& answer) {
                     if (alive.expired()) return;
                     etcdserverpb::MemberListResponse list;
                     if (answer) parse(list, answer->view());
                     std::vector<Endpoint> endpoints;
                     for (const auto& member : list.members()) {
                       if (member.islearner()) continue;
                       for (const std::string& url : member.clienturls()) {
                         endpoints.push_back(parse_endpoint(url, false));
                       }
                     }
                     upstream_.set_endpoints(std::move(endpoints));
                     wait();
                   });
  }

  Upstream& upstream_;
  net::IoThread& thread_;
  Clock& clock_;
  const Duration interval_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

constexpr Duration kRestartDelay = std::chrono::seconds(1);
/// Retry delay after the watch is rejected. With authentication enabled, a watch without a token is
/// always rejected, but opening a stream periodically still detects a lost leader.
constexpr Duration kAfterRejection = std::chrono::seconds(5);

/// Detects that the upstream member has lost its leader. It watches an unused key on a stream that
/// requires a leader, which the member then ends. A partitioned member still responds, but its
/// watches receive no more events, so the proxy must move them to another member.
///
/// Lives on: the proxy's thread.
class LeaderWatch {
 public:
  /// All references must outlive this object.
  LeaderWatch(SharedWatches& shared_watches, net::IoThread& thread, Clock& clock)
      : shared_watches_(shared_watches), thread_(thread), clock_(clock) {}

  void start() { shared_watches_.add(std::make_shared<Watch>(*this)); }

  void stop() { alive_.reset(); }

 private:
  class Watch final : public Watcher {
   public:
    explicit Watch(LeaderWatch& owner) : owner_(owner) {
      terms.key = "__lostleader";  // the key that etcd's proxy uses
      terms.needs_leader = true;
    }
    const net::Metadata& metadata() const override { return metadata_; }
    bool deliver(const WatchUpdate& update) override {
      if (update.canceled) owner_.restart_after(kAfterRejection);
      return true;
    }
    /// Upstream has already seen the error and switches to another member.
    void lost(const Error&) override { owner_.restart_after(kRestartDelay); }

   private:
    LeaderWatch& owner_;
    const net::Metadata metadata_{{"hasleader", "true"}};
  };

  void restart_after(Duration pause) {
    thread_.post_at(clock_.now() + pause, [this, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) start();
    });
  }

  SharedWatches& shared_watches_;
  net::IoThread& thread_;
  Clock& clock_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect a stop
};

}  // namespace

/// The proxy's components, in dependency order. Lives on: the I/O thread.
struct GrpcProxy::Impl {
  Impl(GrpcProxyOptions given, net::IoThread& loop, Clock& time, Random& random, Logger& log)
      : options(std::move(given)),
        thread(loop),
        clock(time),
        traffic(log, options.log_calls),
        upstream(options.cluster, thread, clock, random, log,
                 [this](ByteView response) { kv.observe(response); }),
        registry(options, upstream, space, shared_watches, keep_alives, thread, clock, log) {}

  std::string metrics() const;

  const GrpcProxyOptions options;
  net::IoThread& thread;
  Clock& clock;
  const KeySpace space{options.key_prefix};
  Traffic traffic;
  Upstream upstream;
  EndpointSync sync{upstream, thread, clock, options.cluster.sync_interval};
  KvProxy kv{upstream, space, thread, clock, options};
  SharedWatches shared_watches{upstream, space, thread, clock};
  LeaderWatch leader{shared_watches, thread, clock};
  KeepAlives keep_alives{upstream};
  Registry registry;
  HttpRoutes http{upstream,
                  space,
                  shared_watches,
                  thread,
                  clock,
                  options.cluster.tls,
                  [this] { return metrics(); }};
};

std::string GrpcProxy::Impl::metrics() const {
  MetricsText out;
  kv.show(out);
  out.gauge("etcd_grpc_proxy_watchers_coalescing_total",
            "Total number of current watchers coalescing",
            static_cast<double>(shared_watches.shared_watchers()));
  out.counter("etcd_grpc_proxy_events_coalescing_total", "Total number of events coalescing",
              static_cast<double>(shared_watches.shared_events()));
  traffic.show(out);
  api::add_process(out, true);
  return out.text();
}

GrpcProxy::GrpcProxy(GrpcProxyOptions options, net::IoThread& thread, Clock& clock, Random& random,
                     Logger& logger)
    : impl_(std::make_unique<Impl>(std::move(options), thread, clock, random, logger)) {}

GrpcProxy::~GrpcProxy() { stop(); }

void GrpcProxy::install(net::Server& server) {
  Impl& me = *impl_;
  me.kv.install(server, me.traffic);
  me.traffic.serve(server, "/etcdserverpb.Watch/Watch", "bidi_stream",
                   [&me](const auto& call, Traffic::Port port) {
                     return serve_watches(me.shared_watches, me.space, me.thread, me.clock, call,
                                          std::move(port));
                   });
  me.traffic.serve(server, "/etcdserverpb.Lease/LeaseKeepAlive", "bidi_stream",
                   [&me](const auto& call, Traffic::Port port) {
                     return me.keep_alives.serve(call, std::move(port));
                   });
  install_forwarded_methods(server, me.traffic, me.upstream, me.space, [&me] { me.kv.forget(); });
  install_member_list(server, me.traffic, me.upstream, me.options, me.registry);
  install_http(server);
}

void GrpcProxy::install_http(net::Server& server) {
  server.set_http_filter(
      [advertised = std::vector{impl_->options.advertise_client_url}](
          const net::HttpRequest& request, net::HttpReply& reply, net::Metadata&) {
        if (!api::is_from_other_origin(request, advertised)) return false;
        api::http_error(reply, 403,
                        "the gRPC proxy does not accept requests from web pages (Origin header)");
        return true;
      });
  impl_->http.install(server);
}

void GrpcProxy::start() {
  impl_->thread.post([&me = *impl_] {
    me.sync.start();
    me.registry.start();
    me.leader.start();
  });
}

void GrpcProxy::stop() {
  if (impl_ == nullptr) return;
  const auto gone = std::make_shared<std::promise<void>>();
  impl_->thread.post([&me = *impl_, gone] { me.registry.stop([gone] { gone->set_value(); }); });
  gone->get_future().wait_for(kDeregisterTimeout);
  const auto over = std::make_shared<std::promise<void>>();
  impl_->thread.post([this, over] {
    impl_->shared_watches.stop();
    impl_->sync.stop();
    impl_->leader.stop();
    impl_->http.stop();
    impl_->upstream.stop();
    // Let the tasks that the stop() calls posted run before the components are destroyed.
    impl_->thread.post([this, over] {
      impl_.reset();
      over->set_value();
    });
  });
  over->get_future().wait();
}

}  // namespace truss::proxy
