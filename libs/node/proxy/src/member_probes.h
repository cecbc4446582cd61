#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/net/channel.h"
#include "truss/net/io_thread.h"
#include "truss/proxy/endpoint.h"

/// Health checks that decide which member the proxy uses.
namespace truss::proxy {

/// A shared connection to one member.
using Link = std::shared_ptr<net::Channel>;

/// Drops a reference to a channel or its owner before any task that is posted later. A channel must
/// not be closed in its own callback.
void release_later(net::IoThread& thread, std::shared_ptr<void> owner);

/// Finds a member that responds. It probes the candidates in order, and does not wait for one that
/// is slow. A member that reports that it is not serving is chosen only if no other member serves.
///
/// Lives on: the proxy's thread.
class MemberSearch : public std::enable_shared_from_this<MemberSearch> {
 public:
  struct Candidate {
    Endpoint endpoint;
    Link link;
  };
  /// Receives the member, or the last error if no candidate responded.
  using Found = std::function<void(Result<Candidate>)>;
  struct Timing {
    Duration head_start;  ///< how long a candidate may take before the next one is probed too
    Duration timeout;     ///< of each probe
  };

  /// `candidates` must not be empty. All references must outlive the search.
  MemberSearch(std::vector<Candidate> candidates, Timing timing, net::IoThread& thread,
               Clock& clock, Logger& logger);

  /// Calls `found` once, unless the search is canceled first.
  void start(Found found);
  /// Ends the search and closes the connections that no caller holds.
  void cancel();

 private:
  void probe_next();
  void probed(const Candidate& candidate, const Result<SharedBytes>& response);
  void probe_again(const Candidate& candidate);
  void finish(Result<Candidate> result);

  const std::vector<Candidate> candidates_;
  const Timing timing_;
  net::IoThread& thread_;
  Clock& clock_;
  Logger& logger_;
  Found found_;                           ///< null when the search has ended
  std::optional<Candidate> not_serving_;  ///< the fallback if no member serves
  std::size_t started_ = 0;               ///< candidates whose first probe was sent
  std::size_t finished_ = 0;              ///< candidates whose first probe did not end the search
  TimerId timer_ = TimerId::kNone;
};

/// Detects a member that keeps its connections open but does not respond, such as a stopped
/// process. The probes use their own connection, so that a large transfer does not delay them.
///
/// Lives on: the proxy's thread.
class Heartbeat : public std::enable_shared_from_this<Heartbeat> {
 public:
  /// `on_silence` is called after each `timeout` for which a probe remains without a response.
  Heartbeat(Link link, Duration timeout, net::IoThread& thread, Clock& clock,
            std::function<void()> on_silence);

  void start();
  void stop();
  /// Whether the pending probe is overdue.
  bool silent() const { return silent_; }

 private:
  void overdue();
  void schedule(Duration delay, void (Heartbeat::*step)());

  const Link link_;
  const Duration timeout_;
  net::IoThread& thread_;
  Clock& clock_;
  const std::function<void()> on_silence_;
  TimerId timer_ = TimerId::kNone;
  bool silent_ = false;
  bool stopped_ = false;
};

}  // namespace truss::proxy
