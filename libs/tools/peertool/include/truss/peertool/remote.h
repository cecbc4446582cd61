#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "truss/net/tls.h"
#include "truss/peertool/heartbeat.h"
#include "truss/peertool/profile.h"

/// Measures the link between two hosts with the production peer transport.
namespace truss::peertool {

struct ListenerOptions {
  std::string url{};                             ///< `http://10.0.0.2:2390`; port 0 is any port
  std::shared_ptr<const net::TlsContext> tls{};  ///< required for https
  std::uint64_t snapshot_bytes_per_second = 0;   ///< 0 means no limit
  /// Receives a line when a client comes or goes. Thread: the listener's.
  std::function<void(const std::string&)> log{};
};

/// The far end of a measurement. It serves one client at a time, until it is destroyed.
class RemoteListener {
 public:
  virtual ~RemoteListener() = default;
  /// Returns the bound URL, with its port filled in.
  virtual const std::string& url() const = 0;
};

/// Errors: kUnavailable if the address cannot be bound.
Result<std::unique_ptr<RemoteListener>> start_listener(Runtime& runtime,
                                                       const ListenerOptions& options);

struct RemoteOptions {
  std::string url{};  ///< of the listener
  /// Where the listener connects back to. The default is a free port of the address that it sees.
  std::string listen_url{};
  std::shared_ptr<const net::TlsContext> tls{};
  std::uint64_t snapshot_bytes_per_second = 0;  ///< limits outbound snapshots; 0 means no limit
  std::uint64_t database_bytes = 1U << 30;      ///< the size whose transfer time is predicted
  /// The payload sizes that `channels` measures in addition to ChannelsOptions::append_bytes.
  std::vector<std::uint64_t> sizes = {4U << 10, 128U << 10};
  /// Whether the link's speed selects the size of snapshots, instead of the workload.
  bool fit_snapshots = true;
};

using Workload = std::variant<ChannelsOptions, HeartbeatOptions, MixOptions>;

struct RemoteResult {
  Report report{};               ///< holds only the measurements that were completed
  std::optional<Error> error{};  ///< why the run ended early; kCanceled if `tick` stopped it
};

/// Runs a workload in both directions, and blocks. A server that is not a listener receives one GET
/// request and nothing else.
/// Errors: kUnavailable if the listener is unreachable or busy; kFailedPrecondition for any other
/// server.
Result<RemoteResult> measure_remote(Runtime& runtime, const RemoteOptions& options,
                                    const Workload& workload, const Tick& tick);

}  // namespace truss::peertool
