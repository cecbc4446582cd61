#include "truss/peer/endpoint.h"

#include <atomic>
#include <mutex>
#include <set>
#include <utility>

#include "limited_logger.h"
#include "raft_inbox.h"
#include "truss/common/forks.h"
#include "truss/common/url.h"
#include "truss/net/tls_renewal.h"
#include "truss/peer/default_member.h"
#include "truss/peer/endpoint_owner.h"
#include "truss/peer/extension_route.h"
#include "truss/peer/text.h"
#include "truss/peer/transport.h"

namespace truss::peer {
namespace {

/// The largest snapshot, and space for its metadata.
constexpr std::uint64_t kMaxSnapshotMessageBytes = 257u << 20;

Result<net::TlsProvider> load_endpoint_tls(FileSystem& files, net::TlsOptions tls, Logger& logger) {
  if (tls.cert_file.empty() || tls.key_file.empty()) {
    return fail(Code::kInvalidArgument, "peer TLS options: set both cert_file and key_file");
  }
  tls.demand_certificate |= !tls.ca_file.empty();
  TRUSS_ASSIGN(auto context, net::TlsContext::load(files, tls));
  return [context, &logger] {
    const net::RenewedContext current = net::renewed(context);
    if (!current.status) {
      logger.warn("failed to reload TLS files; still using the previous certificates",
                  {{"error", current.status.error().message}});
    }
    return current.context;
  };
}

net::ListenAddress endpoint_port(const EndpointOptions& options, net::TlsProvider tls) {
  net::ListenAddress port{.address = options.listen_address,
                          .protocols = net::Protocols::kHttpOnly,
                          .tls = std::move(tls),
                          .rejection = "rejected connection on peer endpoint"};
  if (port.address.empty()) port.address = split_url(options.url).authority;
  return port;
}

/// The name of the extension request that NodeQueries sends.
constexpr const char* kDescribeRequest = "node";

/// Passes the transport's questions and received snapshot files to the owner of an endpoint.
class OwnedMember final : public DefaultMember {
 public:
  OwnedMember(EndpointOwner& owner, RaftInbox& inbox) : owner_(owner), inbox_(inbox) {}

  bool is_removed(raft::NodeId id) const override { return owner_.is_removed(id); }
  void call_extension(cluster::ExtensionRequest request, cluster::ExtensionReply done) override {
    done(request.name == kDescribeRequest ? Result<std::string>(owner_.describe(request.body))
                                          : no_data());
  }
  Result<std::unique_ptr<snap::DbReceiver>> receive_db(std::optional<std::uint64_t> size) override {
    return owner_.receive_file(size);
  }
  void receive_snapshot(raft::Message message, std::string, Done<void> done) override {
    Result<> checked = owner_.check_file(message.snapshot);
    if (checked) inbox_.receive(std::move(message));
    done(std::move(checked));
  }

 private:
  EndpointOwner& owner_;
  RaftInbox& inbox_;
};

}  // namespace

Result<> check_node_address(raft::NodeId id, const std::string& url, bool tls) {
  const auto invalid = [&](const char* why) {
    return fail(Code::kInvalidArgument,
                "peer " + std::to_string(id.value()) + " at \"" + url + "\": " + why);
  };
  const UrlParts parts = split_url(url);
  if (id == raft::kNoNode) return invalid("the ID must not be 0");
  if (!parts.is_http() || !parts.is_host_and_port())
    return invalid("the URL must be http://HOST:PORT or https://HOST:PORT");
  if (parts.is_tls() == tls) return {};
  return invalid(tls ? "this node uses TLS; use an https:// URL"
                     : "an https:// URL needs TLS options; set the option tls");
}

Result<std::unique_ptr<NodeQueries>> NodeQueries::open(FileSystem& files, Runtime& runtime,
                                                       Logger& logger,
                                                       const std::optional<net::TlsOptions>& tls) {
  net::TlsProvider provider;
  if (tls) {
    TRUSS_ASSIGN(provider, load_endpoint_tls(files, *tls, logger));
  }
  auto self = std::make_unique<NodeQueries>();
  TRUSS_ASSIGN(self->thread_, net::IoThread::start("peer-queries", runtime.clock()));
  self->queries_.emplace(*self->thread_, runtime, std::move(provider));
  return self;
}

void NodeQueries::describe(const std::string& url, std::string request, Duration timeout,
                           Queries::Callback<std::string> done) {
  queries_->call_extension(url, {ClusterId(), kDescribeRequest, std::move(request)}, timeout,
                           std::move(done));
}

Result<std::unique_ptr<QueryListener>> QueryListener::open(
    FileSystem& files, Clock& clock, Logger& logger, const EndpointOptions& options,
    std::function<std::string(ByteView)> describe) {
  Options transport;
  if (options.tls) {
    TRUSS_ASSIGN(transport.tls, load_endpoint_tls(files, *options.tls, logger));
  }
  auto self = std::make_unique<QueryListener>();
  TRUSS_ASSIGN(self->thread_, net::IoThread::start("peer", clock));
  net::Server& server =
      self->server_.emplace(port_options({}, transport), *self->thread_, clock, logger);
  install_only_extension_route(
      server, [describe = std::move(describe)](const cluster::ExtensionRequest& request,
                                               cluster::ExtensionReply done) {
        done(request.name == kDescribeRequest ? Result<std::string>(describe(request.body))
                                              : DefaultMember::no_data());
      });
  TRUSS_TRY(server.listen(endpoint_port(options, transport.tls)));
  server.start();
  return self;
}

struct Endpoint::Impl {
  Impl(Clock& clock, Logger& output, const EndpointOptions& options)
      : self(options.id),
        tls(options.tls.has_value()),
        owner(options.owner),
        logger(output, clock) {}

  /// The transport reaches an unknown node only after that node has connected, and never sends it a
  /// snapshot.
  void warn_of_unknown_peers(const std::vector<raft::Message>& messages) {
    const std::lock_guard lock(peers_mutex);
    for (const raft::Message& message : messages) {
      if (message.to == raft::kNoNode || peers.contains(message.to)) continue;
      logger.warn(
          "a raft message is for a node without a URL; call add_peer() for every member, also "
          "after a restart",
          {{"remote-peer-id", id_text(message.to.value())}});
    }
  }

  const pid_t process = ::getpid();
  const raft::NodeId self;
  const bool tls;
  EndpointOwner* const owner;
  LimitedLogger logger;
  std::atomic<bool> started{false};
  std::mutex peers_mutex;
  std::set<raft::NodeId> peers;
  std::shared_ptr<RaftInbox> inbox;
  std::optional<OwnedMember> member;
  std::unique_ptr<net::IoThread> thread;
  std::unique_ptr<net::IoThread> snapshot_thread;
  std::optional<Transport> transport;
  std::optional<net::Server> server;
};

Result<std::unique_ptr<Endpoint>> Endpoint::open(FileSystem& files, Runtime& runtime,
                                                 Logger& logger, const EndpointOptions& options) {
  TRUSS_TRY(check_node_address(options.id, options.url, options.tls.has_value()));
  Options transport{.max_snapshot_envelope_bytes = kMaxSnapshotMessageBytes,
                    .peer_urls = {options.url}};
  if (options.owner)
    transport.resume_snapshot = [&of = *options.owner] { return of.resume_file(); };
  auto impl = std::make_unique<Impl>(runtime.clock(), logger, options);
  if (options.tls) {
    TRUSS_ASSIGN(transport.tls, load_endpoint_tls(files, *options.tls, impl->logger));
  }
  TRUSS_ASSIGN(impl->thread, net::IoThread::start("peer", runtime.clock()));
  TRUSS_ASSIGN(impl->snapshot_thread, net::IoThread::start("peer-snapshots", runtime.clock()));
  impl->transport.emplace(*impl->thread, *impl->snapshot_thread, runtime, impl->logger, transport);
  impl->server.emplace(port_options({}, transport), *impl->thread, runtime.clock(), logger);
  impl->transport->install(*impl->server);
  impl->transport->identify(cluster::TransportIdentity{options.id, ClusterId(options.cluster_id)});
  TRUSS_TRY(impl->server->listen(endpoint_port(options, transport.tls)));
  return std::unique_ptr<Endpoint>(new Endpoint(std::move(impl)));
}

Endpoint::Endpoint(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Endpoint::~Endpoint() {
  if (is_fork_of(impl_->process)) {
    abandon(std::move(impl_));
    return;
  }
  if (impl_->inbox) impl_->inbox->close();
  impl_->transport->stop();
}

Result<> Endpoint::start(Executor& executor, raft::RawNode& node, std::function<void()> on_input) {
  if (!on_input) return fail(Code::kInvalidArgument, "peer endpoint: start() needs a callback");
  if (impl_->started.exchange(true)) {
    return fail(Code::kFailedPrecondition, "peer endpoint: start() may be called only once");
  }
  impl_->inbox = std::make_shared<RaftInbox>(impl_->self, executor, impl_->logger, node,
                                             impl_->owner, std::move(on_input));
  if (impl_->owner)
    impl_->transport->answer_by(impl_->member.emplace(*impl_->owner, *impl_->inbox));
  impl_->transport->start(*impl_->inbox);
  impl_->server->start();
  return {};
}

Result<> Endpoint::add_peer(raft::NodeId id, const std::string& url) {
  TRUSS_TRY(check_node_address(id, url, impl_->tls));
  impl_->transport->add_peer(id, {url});
  const std::lock_guard lock(impl_->peers_mutex);
  impl_->peers.insert(id);
  return {};
}

void Endpoint::remove_peer(raft::NodeId id) {
  impl_->transport->remove_peer(id);
  const std::lock_guard lock(impl_->peers_mutex);
  impl_->peers.erase(id);
}

void Endpoint::send(std::vector<raft::Message> messages) {
  impl_->warn_of_unknown_peers(messages);
  const auto is_snapshot = [](const raft::Message& m) {
    return m.type == raft::MessageType::kSnap;
  };
  for (const raft::Message& message : messages) {
    if (is_snapshot(message)) impl_->transport->send_snapshot(message, nullptr);
  }
  std::erase_if(messages, is_snapshot);
  impl_->transport->send(std::move(messages));
}

void Endpoint::send_snapshot(raft::Message message, std::unique_ptr<SnapshotSource> file) {
  impl_->transport->send_snapshot(std::move(message), std::move(file));
}

}  // namespace truss::peer
