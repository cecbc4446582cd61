#include "io/rejection_log.h"

#include <utility>

/// Rate-limits the log of rejected connections. A Kind is a message, a host and an error. The first
/// rejection of each kind in an interval is logged. `repeated_` counts the later ones, `others_`
/// counts those beyond kKinds kinds, and sum_up() logs both counts when the interval ends.
namespace truss::net {
namespace {

constexpr Duration kInterval = std::chrono::seconds(10);
constexpr std::size_t kKinds = 16;  // the most kinds that are logged in one interval

/// A client that connects and closes immediately is usually a load balancer's health check. Like
/// etcd, Truss logs it only at debug level.
LogLevel level_of(const std::string& error) {
  return error == "EOF" ? LogLevel::kDebug : LogLevel::kWarn;
}

void write_line(Logger& logger, const std::string& message, const std::string& remote,
                const Rejection& why) {
  std::vector<LogField> fields = {{"remote-addr", std::string_view(remote)},
                                  {"server-name", std::string_view(why.server_name)}};
  if (!why.names.hosts.empty() || !why.names.addresses.empty()) {
    fields.push_back({"ip-addresses", why.names.addresses});
    fields.push_back({"dns-names", why.names.hosts});
  }
  fields.push_back({"error", std::string_view(why.error)});
  if (!why.detail.empty()) fields.push_back({"detail", std::string_view(why.detail)});
  logger.write(level_of(why.error), message, fields, LogCaller::here());
}

}  // namespace

void RejectionLog::add(const std::string& message, const std::string& remote,
                       const Rejection& why) {
  if (!logger_.enabled(level_of(why.error))) return;
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  if (repeated_.empty()) {
    thread_.post_at(thread_.clock().now() + kInterval, [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (self == nullptr) return;
      const std::lock_guard in_time(self->mutex_);
      if (!self->stopped_) self->sum_up();
    });
  }
  const Kind kind{message, remote.substr(0, remote.rfind(':')), why.error};
  if (const auto known = repeated_.find(kind); known != repeated_.end()) {
    ++known->second;
  } else if (repeated_.size() == kKinds) {
    ++others_;
  } else {
    repeated_.emplace(kind, 0);
    write_line(logger_, message, remote, why);
  }
}

void RejectionLog::sum_up() {
  for (const auto& [kind, times] : std::exchange(repeated_, {})) {
    if (times == 0) continue;
    logger_.log(level_of(kind.error), kind.message + " (repeated)",
                {{"remote-host", std::string_view(kind.host)},
                 {"times", times},
                 {"error", std::string_view(kind.error)}});
  }
  if (const std::uint64_t others = std::exchange(others_, 0); others > 0) {
    logger_.warn("rejected more connections; details were omitted to limit log volume",
                 {{"times", others}});
  }
}

void RejectionLog::stop() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(stopped_, true)) sum_up();
}

}  // namespace truss::net
