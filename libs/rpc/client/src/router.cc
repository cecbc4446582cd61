#include "router.h"

#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "truss/client/endpoint.h"
#include "truss/client/error_kind.h"

namespace truss::client {
namespace {

using Health = Monitor::Health;
using namespace std::chrono_literals;

/// A blocked caller gives up this long after its deadline, in case a callback blocks the loop.
constexpr Duration kBlockedLoopGrace = 1s;

Monitor::Times probe_times(const ClientOptions& options, std::size_t endpoints) {
  const Duration share = options.timeout / static_cast<std::int64_t>(endpoints + 1);
  return {std::clamp<Duration>(share, 1ms, 500ms), std::clamp<Duration>(options.timeout, 1s, 30s),
          bounded(std::max(options.channel.connect_timeout, options.channel.setup_timeout))};
}

ClientOptions failover_options(const std::string& endpoint, ClientOptions options) {
  if (!scheme_wants_tls(endpoint).value_or(true)) options.channel.tls = nullptr;
  if (options.channel.keepalive != Duration::zero()) return options;
  options.channel.keepalive = 6s;  // By default, etcd tolerates one ping in five seconds.
  if (options.channel.keepalive_timeout == Duration::zero())
    options.channel.keepalive_timeout = std::clamp<Duration>(options.timeout, 3s, 10s);
  return options;
}

}  // namespace

struct Router::Call {
  std::uint64_t id = 0;
  Request request;
  Done done;  ///< Null once the call has finished.
  MonoTime started;
  TimerId timer = TimerId::kNone;
  std::set<std::pair<Target*, std::uint64_t>> in_flight;  ///< with the link's generation
  bool pausing = false;
  std::uint64_t failures = 0;
  std::optional<Error> last_error;
  std::string cause;  ///< The last error other than a timeout or a stale token.
};

Router::Target::Target(Router& router, const std::string& endpoint, const ClientOptions& options,
                       Monitor::Times times)
    : link(router.loop_, router.identity_, endpoint, options),
      monitor(router.loop_, router.identity_, link, times, [&router] { router.advance_all(); }) {}

Router::Router(Clock& clock, const std::vector<std::string>& endpoints,
               const ClientOptions& options, bool fails_over, std::uint64_t cluster_id)
    : loop_(clock),
      identity_(options.token, cluster_id),
      timeout_(bounded(options.timeout)),
      stream_window_bytes_(options.channel.stream_window_bytes),
      fails_over_(fails_over) {
  for (const std::string& endpoint : endpoints) {
    targets_.emplace_back(*this, endpoint,
                          fails_over ? failover_options(endpoint, options) : options,
                          probe_times(options, endpoints.size()));
  }
}

Result<std::shared_ptr<Router>> Router::of(const Client& client) {
  if (client.impl_ == nullptr) return moved_from();
  TRUSS_TRY(client.impl_->loop().check_may_block());
  return std::shared_ptr<Router>(client.impl_);
}

void Router::close(std::shared_ptr<Router> router) {
  if (router == nullptr) return;
  if (router->loop_.is_inherited()) return abandon(std::move(router));
  if (!router->loop_.check_has_thread()) return;
  router->loop_.close();
  net::IoThread& thread = router->loop_.thread();
  thread.post([&targets = router->targets_] {
    for (Target& target : targets) target.link.close();
  });
  if (!thread.is_current()) return thread.stop();
  // The loop cannot wait for its own end.
  std::thread([owner = std::move(router)] { owner->loop_.thread().stop(); }).detach();
}

Result<> Router::connect() {
  TRUSS_ASSIGN(const Target* const chosen, select());
  while (&targets_[home_] != chosen) ++home_;
  current_ = home_.load();
  return {};
}

Result<Router::Target*> Router::select(Target* failed) {
  if (!fails_over_) return &targets_.front();
  avoid(failed);
  const Reply reply = run({.path = {}, .route = Route::kLocal}, true);
  if (!reply.response) return Unexpected(reply.response.error());
  return reply.from;
}

Result<> Router::log_in() {
  return identity_.accept_login(call({.path = kLoginPath,
                                      .body = identity_.login_request(),
                                      .route = Route::kRepeatable,
                                      .with_token = false}));
}

Result<SharedBytes> Router::call(Request request) {
  return run(std::move(request), fails_over_).response;
}

Result<SharedBytes> Router::call_with_retries(Request request) {
  return run(std::move(request), true).response;
}

Router::Reply Router::run(Request request, bool retries) {
  if (auto allowed = loop_.check_may_block(); !allowed) return {Unexpected(allowed.error())};
  struct Slot {
    std::mutex mutex;
    std::condition_variable_any filled;
    std::optional<Reply> reply;
  };
  const auto slot = std::make_shared<Slot>();
  const auto fill = [slot](Reply reply) {
    const std::lock_guard lock(slot->mutex);
    slot->reply.emplace(std::move(reply));
    slot->filled.notify_one();
  };
  // Without retries, the request, a login and the second request each get the whole timeout.
  const MonoTime now = loop_.now();
  const int steps = !retries && identity_.has_user() ? 3 : 1;
  request.deadline = std::min(request.deadline, now + steps * timeout_);
  loop_.post([this, request, retries, fill] {
    if (retries) return start(request, fill);
    targets_.front().link.call(request, [fill](Result<SharedBytes> r) { fill({std::move(r)}); });
  });
  std::unique_lock lock(slot->mutex);
  const Duration limit = request.deadline - now + kBlockedLoopGrace;
  if (loop_.wait(slot->filled, lock, limit, [&] { return slot->reply.has_value(); }))
    return *std::move(slot->reply);
  if (loop_.closed()) return {client_closed()};
  return {fail(Code::kDeadlineExceeded, "context deadline exceeded")};
}

void Router::start(Request request, Done done) {
  const auto call = std::make_shared<Call>();
  call->id = ++last_call_;
  call->started = loop_.now();
  request.deadline = std::min(request.deadline, call->started + timeout_);
  request.needs_leader = request.route == Route::kOnce || request.route == Route::kRepeatable;
  call->timer = loop_.after(request.deadline - call->started, [this, call] { expire(call); });
  call->request = std::move(request);
  call->done = std::move(done);
  calls_.emplace(call->id, call);
  advance(call);
}

Unexpected Router::explain(Error error, const std::string& otherwise) const {
  const std::lock_guard lock(outage_mutex_);
  return with_cause(std::move(error), outage_.empty() ? otherwise : outage_);
}

void Router::note_outage() {
  const bool outage = std::ranges::all_of(targets_, [](const Target& one) {
    return one.monitor.has_failures() || one.monitor.is_late();
  });
  const std::lock_guard lock(outage_mutex_);
  outage_ = outage ? no_member().error().message : std::string();
}

void Router::advance_all() {
  note_outage();
  for (auto next = calls_.begin(); next != calls_.end();) advance(CallPtr((next++)->second));
}

/// A read that a late member still owes is also sent to the next member. The first response wins.
void Router::advance(const CallPtr& call) {
  const Route route = call->request.route;
  const bool single = route == Route::kOnce || route == Route::kPinned;
  if (!call->done || call->pausing || (single && !call->in_flight.empty())) return;
  const bool only_selects = call->request.path.empty();
  if (Target* const target = choose(route)) {
    if (only_selects) return finish(call, {SharedBytes(), target});
    if (call->in_flight.emplace(target, target->link.generation()).second) send(call, *target);
    return;
  }
  const auto failed = [&](const Target& one) { return one.monitor.failed_since(call->started); };
  if (route == Route::kPinned && failed(targets_[home_]))
    return finish(call, {unsent(targets_[home_].monitor.reason())});
  if (only_selects && std::all_of(targets_.begin(), targets_.end(), failed))
    return finish(call, {no_member()});
  const auto foreign = [&](const Target& one) { return failed(one) && one.monitor.is_foreign(); };
  if (call->request.ends_with_cluster && std::ranges::all_of(targets_, foreign)) {
    finish(call,
           {fail(Code::kDataLoss, no_member().error().message +
                                      "; if the cluster was recovered, create a new client")});
  }
}

/// Returns null if the request must wait for a probe.
Router::Target* Router::choose(Route route) {
  if (route == Route::kPinned) {
    Target& home = targets_[home_];
    home.monitor.demand();
    return home.monitor.is_verified() ? &home : nullptr;
  }
  Target* limited = nullptr;
  for (std::size_t step = 0, first = current_; step < size(); ++step) {
    const std::size_t index = (first + step) % size();
    Target& target = targets_[index];
    target.monitor.demand();
    if (target.monitor.is_late() && size() > 1) continue;
    const Health health = target.monitor.health();
    if (health == Health::kUnknown) return nullptr;
    if (health == Health::kLimited && limited == nullptr) limited = &target;
    if (health != Health::kReady) continue;
    current_ = index;
    return &target;
  }
  return route == Route::kLocal ? limited : nullptr;
}

void Router::send(const CallPtr& call, Target& target) {
  const std::uint64_t hold = target.monitor.hold();
  target.link.call(call->request, [this, call, &target, hold,
                                   generation =
                                       target.link.generation()](Result<SharedBytes> response) {
    target.monitor.release(hold);
    if (response && call->request.path.starts_with("/etcdserverpb.")) {
      if (auto same = identity_.check_cluster(target.link.endpoint(), response->view()); !same) {
        target.monitor.report(Health::kFailed, same.error());
        response = Unexpected(same.error());
      }
    }
    call->in_flight.erase({&target, generation});
    if (call->done) handle(call, target, std::move(response));
  });
}

void Router::handle(const CallPtr& call, Target& target, Result<SharedBytes> response) {
  if (response) return finish(call, {std::move(response), &target});
  const Error& error = response.error();
  if (is_transient(error)) avoid(&target);
  // Even a new token is rejected if a user or role has changed since the login.
  const bool stale = needs_login(error) && call->request.with_token && identity_.has_user();
  if (!stale && !may_retry(call->request.route, error)) return finish(call, {Unexpected(error)});
  call->last_error = error;
  if (!stale && error.code != Code::kDeadlineExceeded) call->cause = error.message;
  call->pausing = true;
  loop_.after(retry_pause(++call->failures), [this, call] {
    call->pausing = false;
    advance(call);
  });
}

void Router::expire(const CallPtr& call) {
  if (!call->done) return;
  if (call->in_flight.empty()) {
    if (call->request.route == Route::kPinned && !call->last_error)
      call->last_error = targets_[home_].monitor.reason();
    if (!call->last_error) return finish(call, {no_member()});
    const Error& error = *call->last_error;
    return finish(call, {is_transport_error(error) ? explain(error) : Unexpected(error)});
  }
  if (Target* const current = &targets_[current_];
      call->in_flight.contains({current, current->link.generation()}))
    avoid(current);
  finish(call, {fail(Code::kDeadlineExceeded, "context deadline exceeded")});
}

void Router::finish(const CallPtr& call, Reply reply) {
  if (!reply.response && reply.response.error().code == Code::kDeadlineExceeded)
    reply.response = explain(reply.response.error(), call->cause);
  loop_.post(std::bind_front(std::exchange(call->done, nullptr), std::move(reply)));
  loop_.thread().cancel(call->timer);
  calls_.erase(call->id);
}

/// A member can pass its probes and still fail requests, for example if its disk hangs.
void Router::avoid(const Target* target) {
  if (const std::size_t index = current_; &targets_[index] == target)
    current_ = (index + 1) % size();
}

Unexpected Router::no_member() const {
  Error all{Code::kInvalidArgument, {}};
  for (const Target& target : targets_) {
    const Error reason = target.monitor.reason();
    all.message += (all.message.empty() ? "" : "; ") + reason.message;
    if (reason.code != Code::kInvalidArgument) all.code = Code::kUnavailable;
  }
  return unsent(std::move(all));
}

}  // namespace truss::client
