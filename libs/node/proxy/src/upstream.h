#pragma once

#include <absl/functional/any_invocable.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "member_probes.h"
#include "truss/common/log.h"
#include "truss/common/random.h"
#include "truss/net/channel.h"
#include "truss/net/tls.h"
#include "truss/proxy/grpc_proxy.h"

namespace truss::proxy {

/// Returns the metadata to forward to the cluster: the caller's token and the require-leader flag.
net::Metadata forwarded_metadata(const net::CallContext& call);

/// Adds the names of the call's client, for the member's audit log. They come from the connection,
/// except for the user agent. Calls that several clients share must not carry them.
void name_client(net::Metadata& metadata, const net::CallContext& call);

/// Whether the member rejected the request because it is a learner. The code depends on its
/// version.
bool is_learner_rejection(const Error& error);

/// The connection to the cluster behind the proxy. All calls go to the same member, so that a
/// client reads its own writes even with serializable reads. When that member fails or stops
/// responding, calls go to another one. Calls are sent only to a member that has responded to a
/// probe.
///
/// Lives on: the proxy's thread.
class Upstream {
 public:
  /// All references must outlive this object. `on_response` sees every response from the cluster
  /// before its receiver does.
  Upstream(const Cluster& cluster, net::IoThread& thread, Clock& clock, Random& random,
           Logger& logger, std::function<void(ByteView)> on_response);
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
  /// Whether to open a stream again after learners have rejected it `refusals` times in a row. Each
  /// refusal moves the proxy to the next member.
  bool may_find_voter(int refusals) const;

  /// Returns the URL of the current member, such as `http://127.0.0.1:2379`.
  std::string url() const;
  std::vector<Endpoint> endpoints() const { return endpoints_; }
  void set_endpoints(std::vector<Endpoint> endpoints);
  /// Ends every call and stream, and fails all later ones.
  void stop();

 private:
  class ObservedStream;
  using Candidates = std::vector<MemberSearch::Candidate>;
  using Ready = absl::AnyInvocable<void(Result<Link>)>;
  struct Waiter {
    Ready ready;
    std::size_t bytes = 0;
  };

  void log_change(const std::vector<Endpoint>& endpoints);
  void when_ready(std::size_t bytes, Ready ready);
  void send(std::shared_ptr<Call> call, int attempts, Done done);
  void answered(const std::shared_ptr<Call>& call, int attempts, std::uint64_t selection,
                Result<SharedBytes> answer, Done done);
  /// Looks for another member if the final status of a call suggests that this one has failed.
  /// `selection` is the value of `selection_` when the call was sent.
  void note_end(const Error& status, std::uint64_t selection);
  void switch_member();
  void leave_silent_member();
  /// Returns every member, starting with the current one.
  Candidates candidates() const;
  /// Makes calls wait until one of `members` has responded.
  void connect(Candidates members);
  void search(Candidates members, MemberSearch::Found found);
  void use(const MemberSearch::Candidate& member);
  void start_heartbeat();
  void stop_probes();
  /// Stops using the current connection. Its pending calls get a few seconds to finish.
  void retire_link();
  /// Closes the current connection, which fails its pending calls.
  void close_link();
  void give_up(const Error& why);
  Link dial(const Endpoint& endpoint) const;

  const Cluster& cluster_;
  net::IoThread& thread_;
  Clock& clock_;
  Logger& logger_;
  const std::function<void(ByteView)> on_response_;
  std::vector<Endpoint> endpoints_;
  Endpoint current_;
  Link link_;                             ///< connection to the current member; may be null
  bool reachable_ = false;                ///< the member has responded and not failed since
  std::uint64_t selection_ = 0;           ///< advances whenever a member is selected
  std::shared_ptr<MemberSearch> search_;  ///< null unless a search is running
  bool last_search_failed_ = false;
  std::shared_ptr<Heartbeat> heartbeat_;  ///< null unless there is another member to move to
  MonoTime moved_{};                      ///< time of the last switch to another member
  Link retired_;                          ///< connection to the previous member
  TimerId retirement_ = TimerId::kNone;
  std::deque<Waiter> waiting_;  ///< calls that wait for a reachable member
  std::size_t waiting_bytes_ = 0;
  bool stopped_ = false;
};

}  // namespace truss::proxy
