#include "truss/proxy/grpc_proxy.h"

#include <future>
#include <utility>

#include "cluster_proxy.h"
#include "endpoint_sync.h"
#include "http_routes.h"
#include "keep_alives.h"
#include "kv_proxy.h"
#include "leader_watch.h"
#include "registry.h"
#include "shared_watches.h"
#include "truss/api/process_metrics.h"
#include "upstream.h"
#include "watch_proxy.h"

namespace truss::proxy {
namespace {

constexpr Duration kDeregisterTimeout = std::chrono::seconds(1);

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

void GrpcProxy::install_http(net::Server& server) { impl_->http.install(server); }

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
