#pragma once

#include <absl/functional/any_invocable.h>

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/log.h"
#include "truss/common/random.h"
#include "truss/net/channel.h"
#include "truss/net/tls.h"
#include "truss/proxy/grpc_proxy.h"

namespace truss::proxy {

/// Returns the metadata to forward to the cluster: the caller's token and the require-leader flag.
net::Metadata forwarded_metadata(const net::CallContext& call);

/// The connection to the cluster behind the proxy. All calls go to the same member, so that a
/// client reads its own writes even with serializable reads. When that member fails, calls go to
/// the next one. Calls are sent only to a member that has responded to a probe.
///
/// Lives on: the proxy's thread.
class Upstream {
 public:
  /// All references must outlive this object.
  Upstream(const Cluster& cluster, net::IoThread& thread, Clock& clock, Random& random,
           Logger& logger);
  Upstream(const Upstream&) = delete;
  Upstream& operator=(const Upstream&) = delete;

  struct Call {
    std::string_view path;  ///< must be a string literal
    SharedBytes request;
    net::Metadata metadata;
    std::optional<MonoTime> deadline;
    bool repeatable = false;  ///< the call is idempotent and may be retried
    /// The client's call. If it is cancelled, this call is cancelled too, or is never sent.
    std::optional<net::CallContext> client = std::nullopt;
  };
  using Done = absl::AnyInvocable<void(Result<SharedBytes>)>;
  /// Makes a unary call. Errors: the member's error, or kUnavailable if no member is reachable.
  void call(Call call, Done done);

  /// Receives the open stream, or the error that prevented opening it.
  using Opened = absl::AnyInvocable<void(Result<net::ClientStream>)>;
  void open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler,
            net::Metadata metadata, Opened opened);
  /// Must be called with the final status of every stream, so that a broken connection is detected.
  void note_end(const Error& status);

  /// Returns the URL of the current member, such as `http://127.0.0.1:2379`.
  std::string url() const;
  std::vector<Endpoint> endpoints() const { return endpoints_; }
  void set_endpoints(std::vector<Endpoint> endpoints);
  /// Ends every call and stream, and fails all later ones.
  void stop();

 private:
  using Link = std::shared_ptr<net::Channel>;
  using Ready = absl::AnyInvocable<void(Result<Link>)>;
  struct Waiter {
    Ready ready;
    std::size_t bytes = 0;
  };

  void log_change(const std::vector<Endpoint>& endpoints);
  void when_ready(std::size_t bytes, Ready ready);
  void send(std::shared_ptr<Call> call, int attempts, Done done);
  void answered(const std::shared_ptr<Call>& call, int attempts, Result<SharedBytes> answer,
                Done done);
  void recheck();
  void switch_member();
  /// Stops using the current connection. Its pending calls get a few seconds to finish.
  void retire_link();
  void connect();
  void probe(const Link& link);
  void probed(const Link& link, const Result<SharedBytes>& answer);
  void give_up(const Error& why);
  Link dial(const Endpoint& endpoint) const;

  const Cluster& cluster_;
  net::IoThread& thread_;
  Clock& clock_;
  Logger& logger_;
  std::vector<Endpoint> endpoints_;
  std::size_t at_ = 0;             ///< index of the current member in endpoints_
  Link link_;                      ///< connection to the current member; may be null
  bool reachable_ = false;         ///< the member has responded and not failed since
  bool probing_ = false;           ///< a probe is in flight
  std::size_t failed_probes_ = 0;  ///< consecutive members that failed the probe
  MonoTime moved_{};               ///< time of the last switch to another member
  Link retired_;                   ///< connection to the previous member
  TimerId retirement_ = TimerId::kNone;
  std::deque<Waiter> waiting_;  ///< calls that wait for a reachable member
  std::size_t waiting_bytes_ = 0;
  bool stopped_ = false;
};

}  // namespace truss::proxy
