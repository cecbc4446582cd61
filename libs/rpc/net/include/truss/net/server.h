#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log.h"
#include "truss/net/call.h"
#include "truss/net/drain_policy.h"
#include "truss/net/http.h"
#include "truss/net/io_thread.h"
#include "truss/net/tls.h"

namespace truss::net {

class MemoryAccount;

/// What a listener takes. kBoth tells HTTP/2 from HTTP/1.x by the first bytes, and there gRPC from
/// plain HTTP by each request. kHttpOnly takes HTTP/2 where TLS agreed on it.
enum class Protocols : std::uint8_t { kBoth, kGrpcOnly, kHttpOnly };

/// Whose answers malformed calls get; well-formed ones don't tell the difference.
enum class GrpcDialect : std::uint8_t {
  kCurrent,  ///< grpc-go since 1.41: etcd 3.5 and later
  kGo126,    ///< grpc-go 1.26: etcd 3.4
};

/// A last look at a client whose certificate is good. `address`: the client's, without port. Calls
/// `done` once, from any thread, with nothing or why the client must go; it must not block.
using ClientCheck = std::function<void(const CertificateNames& names, const std::string& address,
                                       std::function<void(std::string trouble)> done)>;

/// Where to listen: `127.0.0.1:2379`, `[::1]:2379`, `:2379` (every interface), `localhost:0` (the
/// kernel's choice of port), or `unix:/path`.
struct ListenAddress {
  std::string address;
  Protocols protocols = Protocols::kBoth;
  TlsProvider tls = nullptr;    ///< null: plain
  ClientCheck check = nullptr;  ///< of clients that show a certificate; null: none
  /// What the log says of a client that is turned away in the handshake.
  std::string rejection = "rejected connection on client endpoint";
  bool plain_too = false;  ///< with `tls`: serve clients that don't speak TLS as well
  /// Let other processes that say so as well listen there, too; the kernel shares the clients out.
  bool shares_port = false;
  bool keeps_clients = false;  ///< Server::set_drain_policy() does not affect this address
};

/// A value for ServerOptions::unsent_kernel_bytes on connections with many streams. A small message
/// can pass a large one only until that is in the kernel. Bytes in flight do not count.
inline constexpr std::size_t kMultiplexedUnsentBytes = 128u << 10;

/// Limits and times of a server; the defaults are etcd's.
struct ServerOptions {
  std::size_t io_threads = 1;
  GrpcDialect grpc_dialect = GrpcDialect::kCurrent;
  /// Largest request message; above: RESOURCE_EXHAUSTED.
  std::size_t max_receive_message_bytes = (1536u + 512u) << 10;
  /// Largest answer message, below 4 GiB; above: RESOURCE_EXHAUSTED.
  std::size_t max_send_message_bytes = std::numeric_limits<std::int32_t>::max();
  std::uint32_t max_concurrent_streams = std::numeric_limits<std::uint32_t>::max();
  /// Client pings more often than this (with two strikes of grace), or without a call open, get
  /// GOAWAY ENHANCE_YOUR_CALM `too_many_pings`.
  Duration keepalive_min_time = std::chrono::seconds(5);
  bool keepalive_without_calls = false;
  /// After this long without a byte the server pings; 0 switches it off.
  Duration keepalive_interval = std::chrono::hours(2);
  /// ... and closes the connection when nothing comes back in this time.
  Duration keepalive_timeout = std::chrono::seconds(20);
  /// From accept to the first complete preface and SETTINGS.
  Duration handshake_timeout = std::chrono::seconds(120);
  /// From the first byte of an HTTP/1 request to the end of its header.
  Duration http_header_timeout = std::chrono::minutes(5);
  /// Longest silence while (a part of) an HTTP/1 request is due, the wait for the next request on a
  /// kept-alive connection included; renewed by every read; not while an answer is in the making.
  /// 0: no limit. etcd's peer listener: 5 s.
  Duration http_read_timeout{0};
  /// Longest time that a client takes nothing of what is to be sent to it; then the connection is
  /// closed. 0: no limit. etcd's peer listener: 5 s.
  Duration write_timeout{0};
  /// Bytes that the kernel may hold unsent for a connection (TCP_NOTSENT_LOWAT), so that what waits
  /// waits where HttpReply::queued_bytes counts it. 0: the kernel's choice.
  std::size_t unsent_kernel_bytes = 0;
  std::size_t max_http_header_bytes = 1u << 20;
  /// Header list of one gRPC call (HPACK size).
  std::size_t max_header_list_bytes = 1u << 20;
  /// Connections beyond this are closed on accept; 0: no limit of ours.
  std::size_t max_connections = 0;
  /// What the unfinished requests of one connection hold, together: headers, messages, bodies.
  std::size_t max_buffered_request_bytes = 512u << 20;
  /// Limits the unsent responses of one HTTP/2 connection. Each stream counts with 1 KiB for
  /// itself, and with at most 64 KiB, so that a large response does not make small ones fail. No
  /// stream queues more than 64 KiB while all together hold eight times this limit. Beyond either
  /// bound, a unary call fails with RESOURCE_EXHAUSTED and a stream is reset.
  std::size_t max_queued_reply_bytes = 512u << 20;
  std::size_t stream_high_water = 1u << 20;
  std::size_t stream_low_water = 256u << 10;
  /// HTTP/2 receive windows. A request that fits into the stream's window needs no extra round
  /// trip. The connection's window is returned on receipt, so it bounds no memory.
  std::uint32_t stream_window_bytes = 2u << 20;
  std::uint32_t connection_window_bytes = 1u << 30;
  /// Take any number of pings on TLS ports that serve plain HTTP, as an etcd member does: there its
  /// connections belong to Go's HTTP server, which has no ping policy.
  bool any_pings_by_https = false;
  /// As `max_buffered_request_bytes`, of all connections together. The first 64 KiB of each don't
  /// count, so small requests are served whatever others hold.
  std::size_t max_unfinished_request_bytes = 1u << 30;
  /// Connections that would take one of the process' last so many descriptors are closed on accept.
  std::size_t reserved_descriptors = 0;
};

/// gRPC over HTTP/2 and HTTP/1.1 on the same ports.
///
/// Life: construct, add_*, listen (binds), start (threads, accepts), shutdown and/or stop.
/// Thread: add_*, listen and start from the owner's thread; handlers run on the net threads and
/// must not block.
class Server {
 public:
  /// `turns`: as for IoThread.
  Server(ServerOptions options, Clock& clock, Logger& logger, Turns* turns = nullptr);
  /// Everything on a thread of the owner's, which must run until stop() returned and must not call
  /// it: `io_threads` does not count. Handlers then share that thread with whatever else lives
  /// there and need no hop to reach it.
  Server(ServerOptions options, IoThread& thread, Clock& clock, Logger& logger);
  ~Server();  ///< stop()
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Serves a unary method, e.g. `/etcdserverpb.KV/Put`. The service part becomes known: its other
  /// methods answer `unknown method M for service S`, other services `unknown service S`.
  void add_unary(std::string path, UnaryHandler handler);
  /// Serves a streaming method (client, server or both ways).
  void add_stream(std::string path, StreamFactory factory);
  void add_http(HttpRoute route);
  void set_http_filter(HttpFilter filter);
  /// Charges connections, calls and streams to their clients, and lets `account` drop the backlogs
  /// of clients that do not read. Call it before start().
  void set_memory_account(std::shared_ptr<MemoryAccount> account);
  /// Instead of ServerOptions::grpc_dialect, for who learns it late. Before start().
  void set_grpc_dialect(GrpcDialect dialect);
  /// Status that sends `/a//b` to `/a/b` and `/tree` to `/tree/`: 301 (default) or 307. Before
  /// start().
  void set_redirect_status(int status);

  /// Binds and listens, so that a taken port shows before any data is touched; nothing is accepted
  /// before start(). An address that it listens on already is taken for the same port: once in
  /// plain text and once with TLS, clients of both are served there. Returns: the bound address
  /// with its port filled in. Errors: kUnavailable with etcd's text `listen tcp HOST:PORT: bind:
  /// address already in use`; kInvalidArgument for an address that doesn't parse.
  Result<std::string> listen(const ListenAddress& address);

  /// Starts the net threads and accepts.
  void start();

  /// Sends clients to other servers from now on, or accepts them again if `drain_policy` is null.
  /// Thread: any, also before start() and after stop(). It does not wait for the net threads.
  void set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy);

  /// Graceful end: stops accepting, sends GOAWAY, lets calls finish for at most `patience`, then
  /// stop(). Streams that stay open are ended with UNAVAILABLE after `patience`.
  void shutdown(Duration patience);
  /// Like shutdown(patience), but after `patience` it ends only the requests whose gRPC method or
  /// HTTP path `is_open_ended`, such as watches. The others get `limit` more to finish and to reach
  /// their clients. `is_open_ended` is called on the net threads.
  void shutdown(Duration patience, Duration limit,
                const std::function<bool(std::string_view path)>& is_open_ended);
  /// Closes every connection at once and joins the threads. Idempotent.
  void stop();

  std::size_t connection_count() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::net
