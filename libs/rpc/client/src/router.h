#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "link.h"
#include "monitor.h"

namespace truss::client {

/// The state that a Client shares with its watches and leases. It chooses a member for each request
/// and retries as the request's Route allows. Requests stay with one member until it fails or is
/// late. Tasks may refer to the router, because close() stops the loop before the router is freed.
class Router {
 public:
  struct Target {
    Target(Router& router, const std::string& endpoint, const ClientOptions& options,
           Monitor::Times times);
    Link link;
    Monitor monitor;
  };
  struct Reply {
    Result<SharedBytes> response;
    Target* from = nullptr;  ///< Set if the response is not an error.
  };
  using Done = std::function<void(Reply)>;

  /// Without `fails_over`, call() sends each request straight to the only endpoint.
  Router(Clock& clock, const std::vector<std::string>& endpoints, const ClientOptions& options,
         bool fails_over, std::uint64_t cluster_id);
  /// Returns the router for a blocking call. Errors: those of Loop::check_may_block().
  static Result<std::shared_ptr<Router>> of(const Client& client);
  /// Ends all calls and streams. On the loop itself, this finishes after the function has returned.
  static void close(std::shared_ptr<Router> router);

  // Any thread may call these functions.
  Loop& loop() { return loop_; }
  Identity& identity() { return identity_; }
  Duration timeout() const { return timeout_; }
  std::size_t stream_window_bytes() const { return stream_window_bytes_; }
  std::size_t size() const { return targets_.size(); }
  /// Returns the link that was last chosen for such a request.
  Link& link_for(Route route) { return targets_[route == Route::kPinned ? home_ : current_].link; }
  /// Adds to a timeout why no member is usable. If one is usable, it adds `otherwise`.
  Unexpected explain(Error error, const std::string& otherwise = {}) const;

  // These functions block, so they fail on the loop.
  /// Finds the first usable member, and makes it the target of Route::kPinned.
  Result<> connect();
  /// Returns a usable member, preferably another one than `failed`.
  Result<Target*> select(Target* failed = nullptr);
  Result<> log_in();
  /// Makes a call of the application.
  Result<SharedBytes> call(Request request);
  /// Makes a call with retries, even without `fails_over`.
  Result<SharedBytes> call_with_retries(Request request);

  /// Starts a call with retries, which ends by `request.deadline` and within timeout(). A request
  /// without a path only selects a member. Thread: the loop, where `done` runs in a later task.
  void start(Request request, Done done);

 private:
  struct Call;
  using CallPtr = std::shared_ptr<Call>;
  Reply run(Request request, bool retries);
  void note_outage();
  void advance_all();
  void advance(const CallPtr& call);
  Target* choose(Route route);
  void send(const CallPtr& call, Target& target);
  void handle(const CallPtr& call, Target& target, Result<SharedBytes> response);
  void expire(const CallPtr& call);
  void finish(const CallPtr& call, Reply reply);
  void avoid(const Target* target);
  Unexpected no_member() const;

  Loop loop_;
  Identity identity_;
  const Duration timeout_;
  const std::size_t stream_window_bytes_;
  const bool fails_over_;
  std::deque<Target> targets_;
  std::atomic<std::size_t> home_ = 0;
  std::atomic<std::size_t> current_ = 0;
  std::map<std::uint64_t, CallPtr> calls_;
  std::uint64_t last_call_ = 0;
  mutable std::mutex outage_mutex_;
  std::string outage_;  ///< Why no member is usable, or empty.
};

struct Client::Impl : Router {
  using Router::Router;
};

}  // namespace truss::client
