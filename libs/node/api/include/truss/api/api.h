#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/api/usage.h"
#include "truss/api/view_login.h"
#include "truss/cluster/peer_metrics.h"
#include "truss/common/batch_log.h"
#include "truss/common/clock.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/certificate_validity.h"
#include "truss/net/server.h"
#include "truss/server/server.h"

namespace truss::api {

/// A gate of `--feature-gates`, as /metrics shows it from `first` on.
struct Feature {
  std::string name;
  bool alpha = true;  ///< its stage; else beta
  bool on = false;
  server::CompatLevel first = server::CompatLevel::k36;
};

/// Where spans of calls go (`--enable-distributed-tracing`).
struct Tracing {
  std::string address = "localhost:4317";
  std::string service_name = "etcd";
  std::string instance_id = {};            ///< empty: none
  std::uint64_t sampling_per_million = 0;  ///< of calls whose client doesn't decide
  net::Metadata headers = {};              ///< sent with each export; names in lower case
  net::Metadata resource_attributes = {};  ///< of all spans; the two names above win over these
};

/// The requests that the audit log records (`--audit-log`).
enum class AuditLevel : std::uint8_t { kOff, kWrites, kAll };

/// This much of a stream may wait unsent while memory is short or many watch streams are open. The
/// net::Server needs a `stream_high_water` no higher, or a paused stream would never resume.
inline constexpr std::size_t kUnsentWhenShort = 64 << 10;

/// What the client side of a member may be told. Defaults are etcd's, except for `cors`.
struct Options {
  bool enable_grpc_gateway = true;                  ///< the JSON gateway under /v3/
  std::vector<std::string> cors;                    ///< allowed foreign origins; "*": any
  std::vector<std::string> host_whitelist = {"*"};  ///< of plain HTTP; empty or "*": any
  std::string auth_token = "simple";  ///< kind of the users' tokens, see auth::make_tokens()
  Duration auth_token_ttl = std::chrono::seconds(300);  ///< of simple ones
  /// `--client-cert-auth`: a gRPC client without a token is the user that its certificate names.
  bool common_names = false;
  /// Runs first on all threads that hash passwords but one, to make them give way to others.
  std::function<void()> on_spare_password_thread = [] {};
  Duration watch_progress_notify_interval = std::chrono::minutes(10);
  bool extensive_metrics = false;  ///< also how long calls take, by method
  std::vector<Feature> features;
  std::optional<Tracing> tracing = std::nullopt;         ///< nullopt: off
  Duration slow_call = std::chrono::milliseconds(300);   ///< calls that take longer are logged
  Duration slow_range = std::chrono::milliseconds(100);  ///< ... and ranges, as slow applies
  /// The memory that the process may use, in bytes, excluding mapped files. Near it, large reads
  /// wait for each other. 0 means no limit.
  std::uint64_t memory_limit = 0;
  /// Returns the bytes above which large requests are rejected, or 0 if they never are. If the
  /// function is empty, that is `memory_limit`. It is called at most once per second.
  std::function<std::uint64_t()> hard_memory_limit;
  /// Measures the memory of the process. If the function is empty, that is anonymous_memory().
  std::function<std::uint64_t()> memory_used;
  /// Measures the socket buffers. It is empty unless the container's limit covers them.
  std::function<std::uint64_t()> socket_memory;
  /// The bytes by which the container's limit exceeds the hard limit. Sockets use them first.
  std::uint64_t memory_beyond_limit = 0;
  bool client_fairness = true;    ///< serve clients fairly by cost, instead of in order of arrival
  std::size_t watch_threads = 1;  ///< that encode events; streams are dealt out to them in turn
  std::size_t read_threads = 1;   ///< how many CPUs the reads of each cost class may use
  bool unhealthy_in_defragmentation = false;  ///< as the gRPC health service has it
  std::vector<std::string> command_line;      ///< shown by /debug/vars
  /// Asked at each scrape of /metrics, on a net thread; empty: there are no peers.
  std::function<std::vector<cluster::PeerMetrics>()> peer_metrics;
  /// Returns the loaded certificates at each scrape of /metrics, on a net thread. May be empty.
  std::function<std::vector<net::LoadedCertificate>()> certificates;
  AuditLevel audit_level = AuditLevel::kOff;
  std::shared_ptr<BatchLog> audit_output;  ///< required unless the audit log is off
};

/// The client services of one member: KV, Watch, Lease, Cluster, Maintenance, Auth, Health, the
/// JSON gateway, /health, /version, /metrics.
///
/// Life: construct with a started server, install() on each listener's net::Server before it
/// starts; stop the net servers before this, and this before the server::Server.
/// Thread: the owner's.
class Api {
 public:
  /// All references outlive it.
  Api(server::Server& server, Runtime& runtime, Logger& logger, Options options);
  ~Api();  ///< stop()
  Api(const Api&) = delete;
  Api& operator=(const Api&) = delete;

  /// Adds every method, route and the HTTP filter to `net`, serving clients.
  void install(net::Server& net);
  /// Makes `net` and the gRPC health service follow the member's serving state. Call it at most
  /// once, and stop the server::Server before `net` or this object is destroyed.
  void follow_serving_state(net::Server& net);
  /// Adds only /metrics and /health: what `--listen-metrics-urls` serves.
  void install_metrics(net::Server& net);
  /// Adds only an HTTP filter, which keeps web pages away from the port of the peers.
  void guard_peer_port(net::Server& net);
  /// Returns who has loaded this member in the last minute and the last hour. It does no I/O and
  /// takes a few milliseconds at most. Thread: any.
  UsageReport usage() const;
  /// Whether the member is well below the memory use at which clients wait or are rejected, and no
  /// client waits now. `new_bytes` were allocated since the last call. Returns false if there is no
  /// memory limit. Thread: any.
  bool has_spare_memory(std::uint64_t new_bytes) const;
  /// Adds a login to the audit log, if that is enabled. It never blocks. Thread: any.
  void audit(const ViewLogin& login);
  /// After `patience`, makes all Lock and Campaign calls withdraw their keys and fail. It does not
  /// block. Call it when the listeners begin to shut down.
  void end_waiting_calls(Duration patience);
  /// Ends those calls now, and blocks until they have withdrawn their keys, for two election
  /// timeouts at most. Call it before the server::Server stops.
  void await_withdrawals();
  /// Ends the threads; open calls are dropped. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::api
