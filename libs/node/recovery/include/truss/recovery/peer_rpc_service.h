#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "truss/cluster/extension.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

using cluster::ExtensionRequest;

/// What this process has repaired since it started. Thread: any.
struct RepairCounts {
  std::atomic<std::uint64_t> database_repairs{0};
  std::atomic<std::uint64_t> wal_repairs{0};
  std::atomic<std::uint64_t> fetched_bytes{0};  ///< the responses of peers to repair requests
  /// The time of the last repair, which an earlier process may have made. 0 if there was none.
  std::atomic<std::int64_t> last_unix_seconds{0};
};

/// Serves and sends extension requests, Truss's additions to etcd's peer protocol. It exists before
/// the data directory is opened, so that a member which cannot start still serves its intact data.
/// Thread: any, unless stated otherwise.
class PeerRpcService {
 public:
  using Reply = cluster::ExtensionReply;
  /// Runs on executor(), and may block on the disk.
  using Handler = std::function<void(std::string body, Reply reply)>;

  explicit PeerRpcService(const Services& environment);
  ~PeerRpcService() { stop(); }

  Executor& executor() const { return *executor_; }
  RepairCounts& counts() { return counts_; }

  /// Sets or replaces the handler of an extension.
  void handle(const std::string& name, Handler handler);
  void answer(ExtensionRequest request, Reply reply);

  /// Serves requests on the peer port although the member has not started. Idempotent.
  /// Thread: the one that starts the server.
  Result<> open_early(ClusterId cluster);
  /// Ends open_early(). From now on, requests arrive through the transport.
  /// Thread: the one that starts the server.
  Result<> member_starts(ClusterId cluster);
  /// No handler runs after this function returns. Idempotent.
  void stop();

  /// Tries the peer's URLs in order. `done` runs on any thread and must only post.
  /// Errors: kNotFound from etcd and from releases without repair; kUnavailable if the peer is
  /// unreachable; kInternal with the text of the peer's error.
  void ask(const Member& peer, ExtensionRequest request, Duration timeout, Reply done);
  /// The same, blocking. Thread: the one that starts the server.
  Result<std::string> ask(const Member& peer, ExtensionRequest request, Duration timeout);
  /// Thread: the one that starts the server.
  void sleep(Duration time);

 private:
  Result<Handler> handler_for(const ExtensionRequest& request);
  Result<> close_port();

  const Services env_;
  const std::unique_ptr<Executor> executor_;
  RepairCounts counts_;
  bool port_open_ = false;

  std::mutex mutex_;  // guards all below
  std::optional<ClusterId> cluster_;
  std::map<std::string, Handler> handlers_;
};

}  // namespace truss::recovery
