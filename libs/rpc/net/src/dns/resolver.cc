#include "truss/net/resolver.h"

#include <arpa/inet.h>

#include <algorithm>
#include <asio/basic_waitable_timer.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "dns/lookup.h"
#include "truss/common/executor.h"

/// Runs all pending lookups on one thread. After every new query, socket event or timer,
/// advance_all() advances each Lookup and notifies its callers. A Lookup tries the names of the
/// search list, a DnsQuestion tries the name servers, and a DnsExchange is one query to one server.
namespace truss::net {
namespace {

/// Returns the canonical form of `host` if it is an IP address, including short forms such as `0`
/// and `127.1`.
std::optional<std::string> numeric_address(const std::string& host) {
  char text[INET6_ADDRSTRLEN];
  in_addr v4{};
  if (::inet_aton(host.c_str(), &v4) != 0) return ::inet_ntop(AF_INET, &v4, text, sizeof text);
  const std::size_t zone = std::min(host.find('%'), host.size());
  in6_addr v6{};
  if (::inet_pton(AF_INET6, host.substr(0, zone).c_str(), &v6) != 1) return std::nullopt;
  return ::inet_ntop(AF_INET6, &v6, text, sizeof text) + host.substr(zone);
}

Unexpected lookup_canceled(const std::string& name) {
  return fail(Code::kCanceled, "lookup " + name + ": the resolver was stopped");
}

}  // namespace

class Resolver::Impl {
 public:
  explicit Impl(std::string name_servers) : name_servers_(std::move(name_servers)) {
    loop_.on_progress = [this] { advance_all(); };
  }

  void ask(LookupKind kind, const std::string& name, Duration limit, Done done);
  void stop();

 private:
  using Timer = asio::basic_waitable_timer<MonoTime::clock, asio::wait_traits<MonoTime::clock>,
                                           asio::io_context::executor_type>;
  using Query = std::pair<LookupKind, std::string>;
  /// A pending lookup. It continues after its callers time out, so that their next attempt can use
  /// a slow server's response.
  struct Open {
    std::unique_ptr<Lookup> lookup;
    std::multimap<MonoTime, Done> callers;  ///< ordered by deadline
  };

  Result<> start_thread(const std::string& name);
  void run();
  void advance_all();
  bool advance(const Query& query, Open& open);
  NameSettings current_settings();
  void set_timer();

  const std::string name_servers_;
  SystemClock clock_;  ///< c-ares always uses the system clock
  DnsLoop loop_;
  std::optional<Timer> timer_;  ///< created with the thread, because it needs descriptors
  std::map<Query, Open> open_;  ///< accessed only by the resolver's thread
  std::size_t rotations_ = 0;   ///< counts lookups for `options rotate`; also only on that thread

  std::mutex mutex_;  ///< guards the members below
  bool stopped_ = false;
  bool thread_runs_ = false;
  Thread thread_;
};

void Resolver::Impl::ask(LookupKind kind, const std::string& name, Duration limit, Done done) {
  std::unique_lock lock(mutex_);
  if (const Result<> runs = start_thread(name); !runs) {
    lock.unlock();
    return done(Unexpected(runs.error()));
  }
  asio::post(loop_.context, [this, query = Query(kind, name), deadline = clock_.now() + limit,
                             caller = std::move(done)]() mutable {
    open_[query].callers.emplace(deadline, std::move(caller));
    advance_all();
  });
}

Result<> Resolver::Impl::start_thread(const std::string& name) {
  if (stopped_) return lookup_canceled(name);
  if (thread_runs_) return {};
  try {
    timer_.emplace(loop_.context);
    thread_ = Thread("names", [this] { run(); });
  } catch (const std::system_error& error) {
    return fail(Code::kUnavailable,
                "lookup " + name + ": cannot start the resolver: " + error.what(),
                error.code().value());
  }
  thread_runs_ = true;
  return {};
}

void Resolver::Impl::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopped_, true) || !thread_runs_) return;
  }
  // The queries that are still queued come first, so that run() cancels them too.
  asio::post(loop_.context, [this] { loop_.context.stop(); });
  thread_.join();
}

void Resolver::Impl::run() {
  const auto work = asio::make_work_guard(loop_.context);
  loop_.context.run();
  for (auto& [query, open] : open_) {
    for (auto& [deadline, done] : open.callers) done(lookup_canceled(query.second));
  }
  open_.clear();
}

void Resolver::Impl::advance_all() {
  for (auto it = open_.begin(); it != open_.end();) {
    it = advance(it->first, it->second) ? open_.erase(it) : std::next(it);
  }
  if (!open_.empty()) set_timer();
}

/// Returns true when the lookup has finished and all its callers have been notified.
bool Resolver::Impl::advance(const Query& query, Open& open) {
  if (open.lookup == nullptr) {
    open.lookup = std::make_unique<Lookup>(loop_, query.first, query.second, current_settings());
  }
  open.lookup->advance(clock_.now());
  if (const auto& answer = open.lookup->answer()) {
    for (auto& [deadline, done] : open.callers) done(*answer);
    return true;
  }
  const auto first_unexpired = open.callers.upper_bound(clock_.now());
  for (auto it = open.callers.begin(); it != first_unexpired; it = open.callers.erase(it)) {
    it->second(fail(Code::kDeadlineExceeded, "lookup " + query.second + ": i/o timeout"));
  }
  return false;
}

NameSettings Resolver::Impl::current_settings() {
  NameSettings settings = read_name_settings();
  std::vector<std::string>& servers = settings.dns.servers;
  // The constructor's comma-separated list, if any, replaces the system's name servers.
  if (!name_servers_.empty()) servers.clear();
  for (std::size_t at = 0; at < name_servers_.size(); at += servers.back().size() + 1) {
    servers.push_back(name_servers_.substr(at, name_servers_.find(',', at) - at));
  }
  if (settings.dns.rotate) {
    const auto first = static_cast<std::ptrdiff_t>(rotations_++ % servers.size());
    std::rotate(servers.begin(), servers.begin() + first, servers.end());
  }
  return settings;
}

void Resolver::Impl::set_timer() {
  Duration time = kLookupLimit;
  for (const auto& [query, open] : open_) {
    time = std::min(time, open.lookup->time_until_due(clock_.now()));
    if (!open.callers.empty()) time = std::min(time, open.callers.begin()->first - clock_.now());
  }
  timer_->expires_after(std::chrono::ceil<std::chrono::milliseconds>(time));
  timer_->async_wait([this](std::error_code canceled) {
    if (!canceled) advance_all();
  });
}

Resolver::Resolver(std::string name_servers)
    : impl_(std::make_unique<Impl>(std::move(name_servers))) {}

Resolver::~Resolver() { stop(); }

void Resolver::stop() { impl_->stop(); }

void Resolver::look_up(LookupKind kind, const std::string& name, Duration limit, Done done) {
  if (const auto address = numeric_address(name); address && kind == LookupKind::kAddresses) {
    return done(std::vector{NameRecord{*address}});
  }
  impl_->ask(kind, name, limit, std::move(done));
}

std::vector<NameRecords> Resolver::await(LookupKind kind, const std::vector<std::string>& names,
                                         Duration limit) {
  std::vector<std::future<NameRecords>> answers;
  for (const std::string& name : names) {
    std::promise<NameRecords> promise;
    answers.push_back(promise.get_future());
    look_up(kind, name, limit, [answer = std::move(promise)](NameRecords records) mutable {
      answer.set_value(std::move(records));
    });
  }
  std::vector<NameRecords> out;
  out.reserve(answers.size());
  for (auto& answer : answers) out.push_back(answer.get());
  return out;
}

bool is_numeric_host(const std::string& host) { return numeric_address(host).has_value(); }

std::string preferred_address(const std::vector<NameRecord>& addresses) {
  for (const NameRecord& address : addresses) {
    if (address.host.find(':') == std::string::npos) return address.host;
  }
  return addresses.front().host;
}

}  // namespace truss::net
