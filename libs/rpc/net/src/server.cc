#include "truss/net/server.h"

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <sys/resource.h>

#include <array>
#include <atomic>
#include <condition_variable>
#include <iterator>
#include <mutex>

#include "grpc/grpc_server_session.h"
#include "http/http1_server_session.h"
#include "http/service_table.h"
#include "io/connection.h"
#include "io/either_stream.h"
#include "io/handshake_pool.h"
#include "io/io_thread_impl.h"
#include "io/listener.h"
#include "io/rejection_log.h"
#include "tls/tls_stream.h"
#include "truss/common/check.h"
#include "truss/common/url.h"
#include "truss/net/protocol_sniffer.h"

namespace truss::net {
namespace {

std::unique_ptr<ByteStream> open_stream(Socket& socket, const ListenAddress& port) {
  if (port.tls && port.plain_too) return std::make_unique<EitherStream>(port.tls(), socket);
  std::unique_ptr<ByteStream> stream = std::make_unique<SocketStream>(socket);
  if (port.tls) stream = std::make_unique<TlsStream>(port.tls(), std::move(stream));
  return stream;
}

/// The kernel hands out the lowest free number. So the highest ones stay free if no connection may
/// keep them, however many servers and files the process has.
bool is_reserved(int fd, std::size_t reserved) {
  rlimit limit{};
  return reserved > 0 && ::getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
         static_cast<rlim_t>(fd) + reserved >= limit.rlim_cur;
}

/// Port 0 is another one each time.
bool is_same_door(const ListenAddress& known, const ListenAddress& asked) {
  return known.address == asked.address && known.protocols == asked.protocols &&
         !asked.address.ends_with(":0");
}

void share(ListenAddress& port, const ListenAddress& asked) {
  const bool both = (port.tls == nullptr) != (asked.tls == nullptr);
  const bool plain_too = port.plain_too || asked.plain_too || both;
  if (port.tls == nullptr) port = asked;
  port.plain_too = plain_too;
}

/// Who has no choice is told what is wrong with the request.
Sniffed tell_protocol(Protocols served, ByteView start, const ByteStream& stream) {
  if (served == Protocols::kBoth) return sniff_protocol(start);
  const bool http2 = served == Protocols::kGrpcOnly || stream.protocol() == "h2";
  return http2 ? Sniffed::kHttp2 : Sniffed::kHttp1;
}

/// By plain text etcd takes HTTP/2 for gRPC alone; a path that has a route can mean nothing else.
WebRequests web_requests(Protocols served, bool secure) {
  if (served == Protocols::kGrpcOnly) return WebRequests::kNone;
  if (served == Protocols::kHttpOnly) return WebRequests::kOnly;
  return secure ? WebRequests::kAll : WebRequests::kOfRoutes;
}

/// The properties of a connection for which a DrainPolicy may spare it.
struct DrainExemptions {
  bool on_loopback = false;
  bool keeps_clients = false;
};

std::shared_ptr<const DrainPolicy> unless_spared(
    const std::shared_ptr<const DrainPolicy>& drain_policy, DrainExemptions connection) {
  if (drain_policy == nullptr) return nullptr;
  const bool is_spared = (connection.on_loopback && drain_policy->spares_loopback) ||
                         (connection.keeps_clients && !drain_policy->covers_all_ports);
  return is_spared ? nullptr : drain_policy;
}

/// A connection that its host had no memory for. It is served all the same, so that health checks
/// get through, until newer ones displace it.
struct Provisional {
  std::weak_ptr<Connection> connection;
  std::shared_ptr<MemoryAccount::Charge> memory;
  std::size_t bytes;
};

/// One net thread and the connections that live on it.
struct Worker {
  Worker(const std::string& name, Clock& clock, Turns* turns)
      : own(std::make_unique<IoThread>(name, clock, turns)), thread(*own) {}
  explicit Worker(IoThread& shared) : thread(shared) {}
  absl::flat_hash_set<std::shared_ptr<Connection>> connections;  ///< net thread only
  absl::flat_hash_map<Connection*, DrainExemptions> drainable;   ///< net thread only
  std::shared_ptr<const DrainPolicy> drain_policy;               ///< net thread only
  std::vector<Provisional> provisional;  ///< net thread only; the oldest is first
  bool is_limit_due = false;             ///< net thread only; limit_provisional() is queued
  std::unique_ptr<IoThread> own;         ///< null: somebody else's; joined before the rest goes
  IoThread& thread;
  const std::shared_ptr<BusyConnections> busy = std::make_shared<BusyConnections>(thread.impl());
};

/// The memory of an idle connection, and what TLS adds to it. An HTTP/2 connection allocates 29 KB,
/// of which only 16 KB are resident on fresh pages. Charging it all would reject clients while
/// memory is free, so any excess counts once the account has measured it.
constexpr std::size_t kIdleConnectionBytes = 20 << 10;
constexpr std::size_t kTlsConnectionBytes = 20 << 10;
/// All event loops together keep this many provisional connections of each Connection::Activity.
/// A silent one without TLS needs little memory, so it counts only as a fraction.
constexpr std::size_t kMaxProvisional = 48;
constexpr std::size_t kMinProvisionalPerLoop = 8;
constexpr std::size_t kSilentPerProvisional = 32;

struct Port {
  ListenAddress asked;
  std::shared_ptr<Listener> listener;  ///< first worker's thread
};

}  // namespace

struct Server::Impl {
  Impl(ServerOptions server_options, Clock& server_clock, Logger& server_logger,
       Turns* server_turns)
      : options(std::move(server_options)),
        clock(server_clock),
        logger(server_logger),
        turns(server_turns) {}

  using Asked = std::shared_ptr<const ListenAddress>;
  /// Starts event loops until there are `count`, unless the server uses a shared one.
  void provide_workers(std::size_t count);
  void accepted(Socket socket, const Asked& port);
  void adopt(Worker& worker, SocketPtr socket, const Asked& port,
             std::unique_ptr<ByteStream> stream);
  void limit_provisional(Worker& worker) const;
  void report_backlogs(Worker& worker);
  /// What a port with TLS makes sure of before a client's first byte.
  void guard(ConnectionHooks& hooks, const Asked& port, const std::string& peer);
  ConnectionHooks::Choice choose(Worker& worker, Protocols protocols, RemoteEnd remote,
                                 Sniffed spoken, SessionOwner& owner);
  void forget(Worker& worker, const std::shared_ptr<Connection>& connection);
  /// The caller holds `drain_policy_mutex`.
  void spread_drain_policy();
  void stop_listening();
  void close_connections();
  /// Applies `step` to every connection, and then waits at most `limit` until all have closed.
  void drain(Duration limit, const std::function<void(Connection&)>& step);
  /// Runs `body` on a worker's thread and waits for it.
  template <class Body>
  static void run_on(Worker& worker, Body body);

  ServerOptions options;  ///< constant from start() on
  Clock& clock;
  Logger& logger;
  Turns* const turns;
  IoThread* shared_thread = nullptr;
  ServiceTable table;
  std::shared_ptr<RejectionLog> rejections;  ///< from start() on
  HandshakePool handshakes{std::max<std::size_t>(options.io_threads, 1)};
  const std::shared_ptr<ReceiveBuffers> receive_buffers = std::make_shared<ReceiveBuffers>();
  std::vector<std::unique_ptr<Worker>> workers;
  std::vector<Port> ports;
  std::size_t next_worker = 0;  ///< first worker's thread
  bool on_network = false;  ///< other hosts can reach one of the ports; constant from start() on
  bool started = false;
  bool stopped = false;
  /// Tells tasks that outlive stop() that the workers may be gone.
  const std::shared_ptr<std::atomic<bool>> is_running = std::make_shared<std::atomic<bool>>(true);

  std::mutex drain_policy_mutex;  // guards the next two
  std::shared_ptr<const DrainPolicy> drain_policy;
  bool workers_run = false;

  std::atomic<std::size_t> connection_count{0};
  std::mutex idle_mutex;
  std::condition_variable idle;
};

template <class Body>
void Server::Impl::run_on(Worker& worker, Body body) {
  std::mutex mutex;
  std::condition_variable done;
  bool ran = false;
  worker.thread.post([&] {
    body();
    const std::lock_guard lock(mutex);
    ran = true;
    done.notify_one();
  });
  std::unique_lock lock(mutex);
  done.wait(lock, [&] { return ran; });
}

void Server::Impl::provide_workers(std::size_t count) {
  if (shared_thread != nullptr && workers.empty()) {
    workers.push_back(std::make_unique<Worker>(*shared_thread));
  }
  for (std::size_t i = workers.size(); i < count && shared_thread == nullptr; ++i) {
    workers.push_back(std::make_unique<Worker>("net-" + std::to_string(i), clock, turns));
  }
}

void Server::Impl::accepted(Socket socket, const Asked& port) {
  if (options.max_connections > 0 && connection_count.load() >= options.max_connections) {
    return;
  }
  if (is_reserved(socket.native_handle(), options.reserved_descriptors)) {
    rejections->add(port->rejection, peer_name(socket),
                    {"too many open files",
                     "the remaining file descriptors are reserved; close idle connections, or "
                     "raise the limit (ulimit -n, LimitNOFILE=)"});
    return;
  }
  Worker& worker = *workers[next_worker++ % workers.size()];
  std::error_code error;
  SocketPtr moved = move_to_loop(std::move(socket), worker.thread.impl().executor(), error);
  if (error) return rejections->add(port->rejection, "?", {go_error(error)});
  connection_count.fetch_add(1);
  std::unique_ptr<ByteStream> stream = open_stream(*moved, *port);
  if (worker.thread.is_current()) return adopt(worker, std::move(moved), port, std::move(stream));
  worker.thread.post(
      [this, &worker, port, moved = std::move(moved), stream = std::move(stream)]() mutable {
        adopt(worker, std::move(moved), port, std::move(stream));
      });
}

void Server::Impl::guard(ConnectionHooks& hooks, const Asked& port, const std::string& peer) {
  hooks.handshake_timeout = std::min(options.handshake_timeout, kTlsHandshakeTimeout);
  hooks.refused = [log = rejections, port, peer](const Rejection& why) {
    log->add(port->rejection, peer, why);
  };
  const std::string host(split_host_port(peer).host);
  hooks.run_handshake = [this, host, first = true](Task step) mutable {
    handshakes.run(host, std::exchange(first, false), std::move(step));
  };
  if (!port->check) return;
  hooks.admit = [port, host](const ByteStream& stream, auto done) {
    if (!stream.common_name()) return done({});
    port->check(stream.rejection().names, host, std::move(done));
  };
}

void Server::Impl::adopt(Worker& worker, SocketPtr socket, const Asked& port,
                         std::unique_ptr<ByteStream> stream) {
  ConnectionHooks hooks;
  hooks.busy = worker.busy;
  hooks.memory = table.memory();
  // The buffers of a Unix socket are charged to its sender, and do not grow.
  if (hooks.memory != nullptr && hooks.memory->counts_sockets() && !is_unix_address(port->address))
    hooks.receive_buffers = receive_buffers;
  hooks.first_byte_timeout = options.handshake_timeout;
  if (options.http_read_timeout > Duration::zero()) {
    hooks.first_byte_timeout = std::min(hooks.first_byte_timeout, options.http_read_timeout);
  }
  if (options.unsent_kernel_bytes > 0) limit_unsent(*socket, options.unsent_kernel_bytes);
  const std::string peer = peer_name(*socket);
  const DrainExemptions exemptions{on_network && is_on_loopback(*socket), port->keeps_clients};
  if (port->tls) guard(hooks, port, peer);
  hooks.choose = [this, &worker, protocols = port->protocols, peer](
                     ByteView start, const ByteStream& with, SessionOwner& owner) {
    return choose(worker, protocols,
                  {peer, with.common_name(), with.secure(), with.certificate_name()},
                  tell_protocol(protocols, start, with), owner);
  };
  auto connection =
      std::make_shared<Connection>(worker.thread.impl(), std::move(socket), std::move(stream));
  const auto memory = std::make_shared<MemoryAccount::Charge>(
      table.memory(), MemoryAccount::Kind::kConnections, peer);
  hooks.closed = [this, &worker, weak = std::weak_ptr(connection), memory] {
    memory->shrink_to(0);
    forget(worker, weak.lock());
  };
  connection->set_hooks(std::move(hooks));
  worker.connections.insert(connection);
  worker.drainable.emplace(connection.get(), exemptions);
  connection->set_drain_policy(unless_spared(worker.drain_policy, exemptions));
  connection->start(nullptr);
  const std::size_t bytes = kIdleConnectionBytes + (port->tls ? kTlsConnectionBytes : 0);
  if (memory->try_grow_to(bytes)) return;
  limit_provisional(worker);
  worker.provisional.push_back({connection, memory, bytes});
}

/// Displaces the oldest provisional connections of each activity, so that leaked connections, which
/// are idle, do not displace a health check. A connection stays if its host has memory for it by
/// now.
void Server::Impl::limit_provisional(Worker& worker) const {
  const std::size_t most = std::max(kMaxProvisional / workers.size(), kMinProvisionalPerLoop);
  std::array<std::size_t, 3> weights{};
  std::vector<Provisional>& all = worker.provisional;
  for (auto one = all.rbegin(); one != all.rend(); ++one) {
    const auto connection = one->connection.lock();
    if (connection != nullptr && !connection->is_closed()) {
      const Connection::Activity activity = connection->activity();
      const bool is_cheap =
          activity == Connection::Activity::kSilent && one->bytes == kIdleConnectionBytes;
      std::size_t& weight = weights.at(static_cast<std::size_t>(activity));
      weight += is_cheap ? 1 : kSilentPerProvisional;
      if (weight <= most * kSilentPerProvisional) continue;
      if (!one->memory->grow_to(one->bytes)) connection->close(one->memory->rejection());
    }
    one->memory.reset();
  }
  std::erase_if(all, [](const Provisional& one) { return one.memory == nullptr; });
}

/// Lets the memory account find and drop the backlogs of the worker's connections.
void Server::Impl::report_backlogs(Worker& worker) {
  const auto thread = worker.thread.impl().shared_from_this();
  const auto collect = [&worker, thread] {
    std::vector<Backlog> all;
    for (const auto& connection : worker.connections)
      std::ranges::move(connection->backlogs(), std::back_inserter(all));
    for (Backlog& backlog : all)
      backlog.drop = [thread, drop = std::move(backlog.drop)] { thread->post(drop); };
    return all;
  };
  table.memory()->add_backlog_source(
      [thread, collect, running = is_running](const MemoryAccount::BacklogSink& sink) {
        thread->post([collect, running, sink] {
          if (*running) sink(collect());
        });
      });
}

ConnectionHooks::Choice Server::Impl::choose(Worker& worker, Protocols protocols, RemoteEnd remote,
                                             Sniffed spoken, SessionOwner& owner) {
  if (spoken == Sniffed::kNeedMore) return {false, nullptr};
  // The caller must not be closed while it runs, so the limit is applied afterwards.
  if (!worker.provisional.empty() && !std::exchange(worker.is_limit_due, true)) {
    worker.thread.post([this, &worker, running = is_running] {
      if (!*running) return;
      worker.is_limit_due = false;
      limit_provisional(worker);
    });
  }
  const auto mailbox = worker.thread.impl().shared_from_this();
  if (spoken == Sniffed::kHttp2) {
    const WebRequests web = web_requests(protocols, remote.secure);
    return {true, std::make_unique<GrpcServerSession>(table, options, clock, mailbox,
                                                      std::move(remote), owner, web)};
  }
  if (spoken == Sniffed::kHttp1) {
    return {true, std::make_unique<Http1ServerSession>(table, options, clock, mailbox,
                                                       std::move(remote), owner)};
  }
  return {true, nullptr};
}

void Server::Impl::forget(Worker& worker, const std::shared_ptr<Connection>& connection) {
  worker.drainable.erase(connection.get());
  worker.connections.erase(connection);
  if (connection_count.fetch_sub(1) != 1) return;
  const std::lock_guard lock(idle_mutex);
  idle.notify_all();
}

void Server::Impl::spread_drain_policy() {
  for (const auto& worker : workers) {
    worker->thread.post([&one = *worker, current = drain_policy] {
      one.drain_policy = current;
      for (const auto& [connection, exemptions] : one.drainable) {
        connection->set_drain_policy(unless_spared(current, exemptions));
      }
    });
  }
}

void Server::Impl::stop_listening() {
  if (!started) {
    for (Port& port : ports) port.listener->close();
  } else {
    run_on(*workers.front(), [this] {
      for (Port& port : ports) port.listener->close();
    });
  }
  for (const Port& port : ports) port.listener->remove_dead_socket();
  ports.clear();
}

void Server::Impl::close_connections() {
  for (const auto& worker : workers) {
    run_on(*worker, [&] {
      const auto all = worker->connections;
      for (const auto& connection : all) connection->close({Code::kUnavailable, "server stopping"});
      worker->busy->stop();
    });
  }
}

Server::Server(ServerOptions options, Clock& clock, Logger& logger, Turns* turns)
    : impl_(std::make_unique<Impl>(std::move(options), clock, logger, turns)) {}

Server::Server(ServerOptions options, IoThread& thread, Clock& clock, Logger& logger)
    : Server(std::move(options), clock, logger) {
  impl_->shared_thread = &thread;
}

Server::~Server() { stop(); }

void Server::add_unary(std::string path, UnaryHandler handler) {
  TRUSS_CHECK(!impl_->started);
  impl_->table.add_method(std::move(path), {std::move(handler), nullptr});
}

void Server::add_stream(std::string path, StreamFactory factory) {
  TRUSS_CHECK(!impl_->started);
  impl_->table.add_method(std::move(path), {nullptr, std::move(factory)});
}

void Server::add_http(HttpRoute route) {
  TRUSS_CHECK(!impl_->started);
  impl_->table.add_route(std::move(route));
}

void Server::set_grpc_dialect(GrpcDialect dialect) { impl_->options.grpc_dialect = dialect; }

void Server::set_redirect_status(int status) { impl_->table.set_redirect_status(status); }

void Server::set_memory_account(std::shared_ptr<MemoryAccount> account) {
  TRUSS_CHECK(!impl_->started);
  if (account->is_set()) impl_->table.set_memory_account(std::move(account));
}

void Server::set_http_filter(HttpFilter filter) {
  TRUSS_CHECK(!impl_->started);
  impl_->table.set_filter(std::move(filter));
}

Result<std::string> Server::listen(const ListenAddress& address) {
  TRUSS_CHECK(!impl_->started);
  for (Port& port : impl_->ports) {
    if (!is_same_door(port.asked, address)) continue;
    share(port.asked, address);
    return port.listener->address();
  }
  impl_->provide_workers(1);
  const auto listener =
      std::make_shared<Listener>(impl_->workers.front()->thread.impl(), impl_->logger);
  TRUSS_TRY(listener->listen(address.address, address.shares_port));
  impl_->on_network |= listener->is_on_network();
  impl_->ports.push_back({address, listener});
  return listener->address();
}

void Server::start() {
  Impl& impl = *impl_;
  TRUSS_CHECK(!impl.started && !impl.stopped);
  impl.started = true;
  impl.provide_workers(std::max<std::size_t>(impl.options.io_threads, 1));
  {
    const std::lock_guard lock(impl.drain_policy_mutex);
    impl.workers_run = true;
    if (impl.drain_policy != nullptr) impl.spread_drain_policy();
  }
  if (impl.table.memory() != nullptr) {
    for (const auto& worker : impl.workers) impl.report_backlogs(*worker);
  }
  impl.rejections =
      std::make_shared<RejectionLog>(impl.workers.front()->thread.impl(), impl.logger);
  Impl::run_on(*impl.workers.front(), [&impl] {
    for (Port& port : impl.ports) {
      const auto asked = std::make_shared<const ListenAddress>(port.asked);
      port.listener->start(
          [&impl, asked](Socket socket) { impl.accepted(std::move(socket), asked); });
    }
  });
}

void Server::set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) {
  const std::lock_guard lock(impl_->drain_policy_mutex);
  impl_->drain_policy = std::move(drain_policy);
  if (impl_->workers_run) impl_->spread_drain_policy();
}

void Server::Impl::drain(Duration limit, const std::function<void(Connection&)>& step) {
  for (const auto& worker : workers) {
    run_on(*worker, [&] {
      const auto all = worker->connections;
      for (const auto& connection : all) step(*connection);
    });
  }
  std::unique_lock lock(idle_mutex);
  idle.wait_for(lock, limit, [&] { return connection_count.load() == 0; });
}

void Server::shutdown(Duration patience) { shutdown(patience, Duration::zero(), nullptr); }

void Server::shutdown(Duration patience, Duration limit,
                      const std::function<bool(std::string_view path)>& is_open_ended) {
  Impl& impl = *impl_;
  if (!impl.started || impl.stopped) return stop();
  impl.stop_listening();
  impl.drain(patience, &Connection::begin_shutdown);
  if (is_open_ended) {
    DrainPolicy last;
    last.covers = is_open_ended;
    last.interruption = "the server is stopping";
    impl.drain(limit, [&](Connection& connection) { connection.finish_shutdown(last); });
  }
  stop();
}

void Server::stop() {
  Impl& impl = *impl_;
  if (std::exchange(impl.stopped, true)) return;
  {
    const std::lock_guard lock(impl.drain_policy_mutex);
    impl.workers_run = false;
  }
  *impl.is_running = false;
  impl.stop_listening();
  if (!impl.started) return;
  // Twice: a socket accepted before the listener closed may still have been on its way.
  impl.close_connections();
  impl.close_connections();
  impl.handshakes.stop();
  impl.rejections->stop();
  for (const auto& worker : impl.workers) {
    if (worker->own) worker->own->stop();
  }
}

std::size_t Server::connection_count() const { return impl_->connection_count.load(); }

}  // namespace truss::net
