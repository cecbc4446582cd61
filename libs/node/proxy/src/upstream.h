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

/// What the cluster must know of who asks: his token, and whether he wants a leader.
net::Metadata passed_on(const net::CallContext& call);

/// The cluster behind the proxy. Every call goes to the same member, so that a client reads what it
/// has written even if it asks for no consensus; when that member fails, to the next. Nothing is
/// sent where nobody has answered before.
///
/// Lives on: the proxy's thread.
class Upstream {
 public:
  /// All references outlive it.
  Upstream(const Cluster& cluster, net::IoThread& thread, Clock& clock, Random& random,
           Logger& logger);
  Upstream(const Upstream&) = delete;
  Upstream& operator=(const Upstream&) = delete;

  struct Call {
    std::string_view path;  ///< a literal
    SharedBytes request;
    net::Metadata metadata;
    std::optional<MonoTime> deadline;
    bool repeatable = false;  ///< it may be done twice
  };
  using Done = absl::AnyInvocable<void(Result<SharedBytes>)>;
  /// Errors: the member's own, or kUnavailable when none can be reached.
  void call(Call call, Done done);

  /// Gets the stream, which is open, or why there is none.
  using Opened = absl::AnyInvocable<void(Result<net::ClientStream>)>;
  void open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler,
            net::Metadata metadata, Opened opened);
  /// To be told how each stream ended: a broken connection shows there.
  void note_end(const Error& status);

  /// `http://127.0.0.1:2379`: the member that is asked now.
  std::string url() const;
  std::vector<Endpoint> endpoints() const { return endpoints_; }
  void set_endpoints(std::vector<Endpoint> endpoints);
  /// Ends every call and stream, and all that would come.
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
  void doubt();
  void move_on();
  /// What runs on it has a little time to end well.
  void retire_link();
  void connect();
  void prove(const Link& link);
  void proved(const Link& link, const Result<SharedBytes>& answer);
  void give_up(const Error& why);
  Link dial(const Endpoint& endpoint) const;

  const Cluster& cluster_;
  net::IoThread& thread_;
  Clock& clock_;
  Logger& logger_;
  std::vector<Endpoint> endpoints_;
  std::size_t at_ = 0;      ///< of endpoints_: whom we talk to, or try
  Link link_;               ///< to him; null: none yet
  bool proved_ = false;     ///< he has answered, and nothing speaks against him
  bool proving_ = false;    ///< he is being asked
  std::size_t silent_ = 0;  ///< members tried in vain since the last that answered
  MonoTime moved_{};        ///< when a member was last left for another
  Link retired_;            ///< to that one
  TimerId retirement_ = TimerId::kNone;
  std::deque<Waiter> waiting_;  ///< for a member that answers
  std::size_t waiting_bytes_ = 0;
  bool stopped_ = false;
};

}  // namespace truss::proxy
