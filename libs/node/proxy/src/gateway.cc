// net::TcpRelay accepts the connections and copies their bytes. Through the net::TcpRoute
// interface, it asks Gateway::Impl which target to dial and reports the outcome. A target that
// fails is marked unreachable, and is probed after each `retry_delay` until it accepts a
// connection.

#include "truss/proxy/gateway.h"

#include <algorithm>
#include <future>
#include <string>
#include <vector>

#include "target_pool.h"
#include "truss/common/error.h"
#include "truss/common/url.h"
#include "truss/net/resolver.h"
#include "truss/net/tcp_relay.h"

namespace truss::proxy {
namespace {

/// The timeout for resolving the host names.
constexpr Duration kOwnAddressLimit = std::chrono::seconds(2);

struct TcpAddress {
  std::string host;
  std::string port;
};

Result<TcpAddress> split(const std::string& address) {
  const auto parts = split_host_port(address);
  if (!parts.port || parts.port->empty()) {
    return fail(Code::kInvalidArgument, "address " + address + ": missing port in address");
  }
  const bool wildcard = parts.host.empty() || parts.host == "::";  // the same as 0.0.0.0
  return TcpAddress{wildcard ? "0.0.0.0" : std::string(parts.host), std::string(*parts.port)};
}

/// Treats a name server failure as "no addresses for now". Only a nonexistent name is an error.
net::NameRecords known_addresses(const net::NameRecords& found) {
  if (found) return found;
  if (found.error().code != Code::kNotFound) return {};
  return fail(Code::kInvalidArgument, found.error().message);
}

/// Rejects a target that is the proxy's own listen address, because the proxy would forward to
/// itself forever. Host names are resolved; a name whose lookup gets no response is accepted.
/// Errors: kInvalidArgument, also for an address without a port or a name that does not exist.
Result<> check_not_self(const std::vector<std::string>& targets,
                        const std::string& listen_address) {
  TRUSS_ASSIGN(const TcpAddress here, split(listen_address));
  // Only targets with the proxy's own port need a lookup. The proxy's own host is resolved last.
  std::vector<std::string> suspects;
  std::vector<std::string> hosts;
  for (const std::string& target : targets) {
    TRUSS_ASSIGN(const TcpAddress there, split(target));
    if (there.port != here.port) continue;
    suspects.push_back(target);
    hosts.push_back(there.host);
  }
  if (suspects.empty()) return {};
  hosts.push_back(here.host);
  const auto found = net::Resolver().await(net::LookupKind::kAddresses, hosts, kOwnAddressLimit);
  TRUSS_ASSIGN(const auto own_addresses, known_addresses(found.back()));
  for (std::size_t i = 0; i < suspects.size(); ++i) {
    TRUSS_ASSIGN(const auto target_addresses, known_addresses(found[i]));
    const auto same = std::find_first_of(
        target_addresses.begin(), target_addresses.end(), own_addresses.begin(),
        own_addresses.end(), [](const auto& a, const auto& b) { return a.host == b.host; });
    if (same == target_addresses.end()) continue;
    return fail(Code::kInvalidArgument,
                "endpoint " + suspects[i] + " resolves to " + same->host +
                    ", the address that the proxy itself listens on (" + listen_address +
                    "); set --endpoints to the client addresses of the members");
  }
  return {};
}

}  // namespace

/// Lives on: the I/O thread, except for construction and destruction.
struct Gateway::Impl final : net::TcpRoute {
  Impl(GatewayOptions given, net::IoThread& loop, Clock& time, Random& random, Logger& log)
      : options(std::move(given)),
        thread(loop),
        clock(time),
        logger(log),
        pool(options.targets, random),
        relay(thread, logger, *this, options.dial_timeout) {}

  std::optional<std::string> next(const std::vector<std::string>& tried) override {
    return pool.pick(tried);
  }
  void reached(const std::string& address) override {
    if (pool.set_unreachable(address, false)) {
      logger.info("activated", {{"address", std::string_view(address)}});
    }
  }
  void failed(const std::string& address, const Error& why) override {
    if (!pool.set_unreachable(address, true)) return;
    logger.warn("deactivated endpoint", {{"address", std::string_view(address)},
                                         {"interval", seconds(options.retry_delay)},
                                         {"error", std::string_view(why.message)}});
    if (timer == TimerId::kNone) schedule_probe();
  }

  static double seconds(Duration d) { return std::chrono::duration<double>(d).count(); }
  void schedule_probe();
  void probe_target(const std::string& address);

  const GatewayOptions options;
  net::IoThread& thread;
  Clock& clock;
  Logger& logger;
  TargetPool pool;
  TimerId timer = TimerId::kNone;  ///< runs while any target is unreachable
  net::TcpRelay relay;
};

void Gateway::Impl::schedule_probe() {
  timer = thread.post_at(clock.now() + options.retry_delay, [this] {
    timer = TimerId::kNone;
    const std::vector<std::string> unreachable = pool.unreachable();
    for (const std::string& address : unreachable) probe_target(address);
    if (!unreachable.empty()) schedule_probe();
  });
}

void Gateway::Impl::probe_target(const std::string& address) {
  relay.probe(address, [this, address](const Result<>& answer) {
    if (answer) return reached(address);
    logger.warn("failed to activate endpoint (stay inactive for another interval)",
                {{"address", std::string_view(address)},
                 {"interval", seconds(options.retry_delay)},
                 {"error", std::string_view(answer.error().message)}});
  });
}

Gateway::Gateway(GatewayOptions options, net::IoThread& thread, Clock& clock, Random& random,
                 Logger& logger)
    : impl_(std::make_unique<Impl>(std::move(options), thread, clock, random, logger)) {}

Gateway::~Gateway() {
  impl_->relay.stop();
  // The relay has stopped, so nothing else sets the timer. Cancel it on the I/O thread, which also
  // waits for a timer task that is already running.
  const auto over = std::make_shared<std::promise<void>>();
  impl_->thread.post([this, over] {
    impl_->thread.cancel(impl_->timer);
    over->set_value();
  });
  over->get_future().wait();
}

Result<std::string> Gateway::start() {
  if (impl_->options.targets.empty()) return fail(Code::kInvalidArgument, "no endpoints found");
  std::vector<std::string> endpoints;
  for (const Target& target : impl_->options.targets) endpoints.push_back(target.address);
  TRUSS_TRY(check_not_self(endpoints, impl_->options.listen_address));
  TRUSS_ASSIGN(std::string address, impl_->relay.listen(impl_->options.listen_address));
  impl_->logger.info("ready to proxy client requests",
                     {{"address", std::string_view(address)}, {"endpoints", endpoints}});
  return address;
}

}  // namespace truss::proxy
