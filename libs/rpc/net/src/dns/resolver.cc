#include "truss/net/resolver.h"

#include <arpa/inet.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "dns/lookup.h"
#include "truss/common/executor.h"

namespace truss::net {
namespace {

/// The resolver's thread exits after this long without a lookup.
constexpr Duration kResolverIdleTime = std::chrono::seconds(2);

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
  explicit Impl(std::string name_servers) : name_servers_(std::move(name_servers)) {}

  void ask(LookupKind kind, const std::string& name, Duration limit, Done done);
  void stop();

 private:
  using Query = std::pair<LookupKind, std::string>;
  /// A pending lookup. It continues after its callers time out, so that their next attempt can use
  /// a slow server's response.
  struct Open {
    std::unique_ptr<Lookup> lookup;
    std::multimap<MonoTime, Done> callers;  ///< ordered by deadline
  };
  struct Asked {
    Query query;
    MonoTime deadline;
    Done done;
  };

  Result<> start_thread(const std::string& name);
  void run();
  bool take_queries();
  bool advance(const Query& query, Open& open);
  NameSettings current_settings();
  void sleep();

  const std::string name_servers_;
  SystemClock clock_;           ///< c-ares always uses the system clock
  std::map<Query, Open> open_;  ///< accessed only by the resolver's thread
  std::size_t rotations_ = 0;   ///< likewise
  MonoTime last_busy_;          ///< likewise

  std::mutex mutex_;  ///< guards the members below
  std::vector<Asked> asked_;
  bool stopped_ = false;
  bool thread_runs_ = false;
  int wake_ = -1;  ///< constant while the thread runs
  Thread thread_;
};

void Resolver::Impl::ask(LookupKind kind, const std::string& name, Duration limit, Done done) {
  std::unique_lock lock(mutex_);
  if (const Result<> runs = start_thread(name); !runs) {
    lock.unlock();
    return done(Unexpected(runs.error()));
  }
  asked_.push_back({{kind, name}, clock_.now() + limit, std::move(done)});
  (void)::eventfd_write(wake_, 1);
}

Result<> Resolver::Impl::start_thread(const std::string& name) {
  if (stopped_) return lookup_canceled(name);
  if (thread_runs_) return {};
  if (wake_ < 0) wake_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wake_ < 0) return fail_errno("lookup " + name, errno);
  try {
    thread_ = Thread("names", [this] { run(); });
  } catch (const std::system_error& error) {
    return fail(Code::kUnavailable, "lookup " + name + ": cannot start a thread: " + error.what());
  }
  thread_runs_ = true;
  return {};
}

void Resolver::Impl::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopped_, true) || wake_ < 0) return;
  }
  (void)::eventfd_write(wake_, 1);
  thread_.join();
  ::close(wake_);
}

void Resolver::Impl::run() {
  while (take_queries()) {
    for (auto it = open_.begin(); it != open_.end();) {
      it = advance(it->first, it->second) ? open_.erase(it) : std::next(it);
    }
    sleep();
  }
  for (auto& [query, open] : open_) {
    for (auto& [deadline, done] : open.callers) done(lookup_canceled(query.second));
  }
  open_.clear();
}

/// Moves new queries to `open_`. Returns false if the thread must exit.
bool Resolver::Impl::take_queries() {
  const std::lock_guard lock(mutex_);
  for (Asked& one : asked_) open_[one.query].callers.emplace(one.deadline, std::move(one.done));
  asked_.clear();
  const MonoTime now = clock_.now();
  if (!open_.empty()) last_busy_ = now;
  thread_runs_ = !stopped_ && now - last_busy_ < kResolverIdleTime;
  return thread_runs_;
}

/// Returns true when the lookup has finished and all its callers have been notified.
bool Resolver::Impl::advance(const Query& query, Open& open) {
  if (open.lookup == nullptr) {
    open.lookup = std::make_unique<Lookup>(query.first, query.second, current_settings());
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

void Resolver::Impl::sleep() {
  std::vector<pollfd> sockets = {{wake_, POLLIN, 0}};
  Duration time = kResolverIdleTime;
  for (const auto& [query, open] : open_) {
    open.lookup->add_sockets(sockets);
    time = std::min(time, open.lookup->time_until_due(clock_.now()));
    if (!open.callers.empty()) time = std::min(time, open.callers.begin()->first - clock_.now());
  }
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(std::max(time, Duration::zero()));
  (void)::poll(sockets.data(), sockets.size(), static_cast<int>(ms.count()));
  eventfd_t wakes = 0;
  (void)::eventfd_read(wake_, &wakes);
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
