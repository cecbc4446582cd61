#include "archive_monitor.h"

#include <unistd.h>

#include <algorithm>

#include "truss/common/json_writer.h"
#include "truss/common/parse_number.h"
#include "truss/net/server.h"
#include "truss/tool/report.h"
#include "truss/tool/systemd.h"

namespace truss::snapctl {
namespace {

net::ServerOptions metrics_server_options() {
  net::ServerOptions options;
  options.max_connections = 64;
  options.max_http_header_bytes = 16 << 10;
  options.max_buffered_request_bytes = 64 << 10;
  options.handshake_timeout = options.http_header_timeout = options.write_timeout =
      std::chrono::seconds(10);
  options.http_read_timeout = std::chrono::minutes(2);
  return options;
}

std::string health_json(const std::string& problem) {
  return tool::json_line([&](JsonWriter& json) {
    json.field("health", problem.empty() ? "true" : "false").field("reason", problem);
  });
}

/// Sends one datagram without blocking. Returns false if it was not sent.
bool send_to_systemd(const std::string& path, const std::string& message) {
  return tool::notify_systemd(path, message) == tool::NotifyResult::kSent;
}

std::int64_t number_or_zero(const std::string& text) {
  return leading_number<std::int64_t>(text).value_or(0);
}

}  // namespace

MetricsServer::MetricsServer(Clock& clock, const archive::Monitor& monitor)
    : logger_(make_json_logger(LogLevel::kError, {"stderr"})),
      server_(std::make_unique<net::Server>(metrics_server_options(), clock, *logger_)) {
  const auto metrics = [&monitor](const net::HttpRequest&, net::HttpReply reply) {
    reply.send(200, {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}},
               monitor.metrics_text());
  };
  const auto health = [&monitor](const net::HttpRequest&, net::HttpReply reply) {
    const std::string problem = monitor.health_problem();
    reply.send(problem.empty() ? 200 : 503, {{"Content-Type", "application/json"}},
               health_json(problem));
  };
  server_->add_http({"/metrics", metrics, 1024});
  server_->add_http({"/health", health, 1024});
}

MetricsServer::~MetricsServer() = default;

Result<std::string> MetricsServer::listen(const std::string& address) {
  TRUSS_ASSIGN(std::string bound, server_->listen({address, net::Protocols::kHttpOnly}));
  server_->start();
  return bound;
}

SystemdNotifier::SystemdNotifier(const archive::Host& host, const archive::Monitor& monitor)
    : host_(host), monitor_(monitor) {
  if (!host.variable("NOTIFY_SOCKET").empty()) thread_ = Thread("systemd", [this] { run(); });
}

SystemdNotifier::~SystemdNotifier() {
  stopping_ = true;
  thread_.join();
}

/// Sends READY=1 once, and then the watchdog signal and any new status at each interval. The
/// interval is a quarter of the watchdog timeout, and at most a second. As systemd specifies, the
/// watchdog applies only if WATCHDOG_PID is unset or names this process.
void SystemdNotifier::run() {
  constexpr Duration kStep = std::chrono::milliseconds(100);
  const std::string socket = host_.variable("NOTIFY_SOCKET");
  const std::int64_t pid = number_or_zero(host_.variable("WATCHDOG_PID"));
  const std::int64_t timeout_us =
      pid == 0 || pid == ::getpid() ? number_or_zero(host_.variable("WATCHDOG_USEC")) : 0;
  const Duration interval = std::chrono::microseconds(
      timeout_us > 0 ? std::min<std::int64_t>(timeout_us / 4, 1'000'000) : 1'000'000);
  bool ready = false;
  std::string reported;
  for (MonoTime next = host_.clock.now(); !stopping_; host_.wait(kStep)) {
    if (host_.clock.now() < next) continue;
    next = host_.clock.now() + interval;
    ready = ready || send_to_systemd(socket, "READY=1");
    if (timeout_us > 0 && monitor_.is_responsive()) send_to_systemd(socket, "WATCHDOG=1");
    const std::string problem = monitor_.health_problem();
    const std::string status =
        "STATUS=" + (problem.empty() ? "the backup is current" : printable(problem));
    if (status != reported && send_to_systemd(socket, status)) reported = status;
  }
}

}  // namespace truss::snapctl
