#include "io/dialer.h"

#include <algorithm>
#include <cerrno>

#include "io/host_port.h"
#include "io/listener.h"

namespace truss::net {
namespace {

/// The delay before the next address is tried in parallel.
constexpr Duration kHeadStart = std::chrono::milliseconds(250);

bool is_unix_host(const std::string& host) { return host.starts_with("unix:"); }

std::string bracketed(const std::string& host) {
  return host.find(':') == std::string::npos ? host : "[" + host + "]";
}

/// Returns the text of a system error with a lower-case first letter, as in Go.
std::string text_of(const std::error_code& error) {
  std::string text = error.message();
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z') text[0] = static_cast<char>(text[0] + 32);
  return text;
}

/// Detects a TCP self-connection. When dialing an unused local port in the ephemeral range, the
/// kernel may choose the same port as the source port and connect the socket to itself.
bool connected_to_itself(const asio::ip::tcp::socket& socket) {
  std::error_code failed;
  return socket.local_endpoint(failed) == socket.remote_endpoint(failed) && !failed;
}

}  // namespace

Dialer::Dialer(IoThread::Impl& thread, std::string host, std::string port, Done done)
    : thread_(thread),
      host_(std::move(host)),
      port_(std::move(port)),
      subject_(is_unix_host(host_) ? host_ : "dial tcp " + bracketed(host_) + ":" + port_),
      done_(std::move(done)) {}

void Dialer::start(std::optional<MonoTime> deadline) {
  if (is_unix_host(host_)) {
    return thread_.post([self = shared_from_this()] {
      if (self->done_) self->finish(start_connect(self->host_));
    });
  }
  if (deadline) deadline_timer_ = at(*deadline, &Dialer::time_out);
  auto answered = [&thread = thread_, weak = weak_from_this()](NameRecords records) {
    thread.post([weak, found = std::move(records)] {
      if (const auto self = weak.lock()) self->resolved(found);
    });
  };
  thread_.resolver().look_up(LookupKind::kAddresses, host_.empty() ? "localhost" : host_,
                             kLookupLimit, std::move(answered));
}

void Dialer::call_from(const std::string& address) {
  std::error_code failed;
  const asio::ip::address parsed = asio::ip::make_address(address, failed);
  if (!failed) local_ = parsed;
}

void Dialer::resolved(const NameRecords& found) {
  if (!done_) return;
  if (!found) return finish(fail(Code::kUnavailable, subject_ + ": " + found.error().message));
  const auto port = port_number(port_);
  if (!port) return finish(fail(Code::kUnavailable, subject_ + ": invalid port"));
  for (const NameRecord& record : *found) {
    std::error_code failed;
    const asio::ip::address address = asio::ip::make_address(record.host, failed);
    if (!failed) addresses_.emplace_back(address, *port);
  }
  if (ipv4_first_) {
    std::stable_partition(addresses_.begin(), addresses_.end(),
                          [](const Endpoint& one) { return one.address().is_v4(); });
  }
  try_next();
}

void Dialer::try_next() {
  thread_.cancel(next_timer_);
  if (failures_ == addresses_.size()) return finish(Unexpected(last_error_));
  if (attempts_.size() == addresses_.size()) return;
  const Endpoint& remote = addresses_[attempts_.size()];
  Socket& socket = attempts_.emplace_back(thread_.context());
  if (const std::error_code failed = bind_to(socket, remote)) {
    return attempt_failed(socket, "bind " + local_->to_string(), failed);
  }
  socket.async_connect(remote, [self = shared_from_this(), &socket](const std::error_code& error) {
    self->thread_.turn([&] { self->connected(socket, error); });
  });
  if (attempts_.size() < addresses_.size()) {
    next_timer_ = at(thread_.clock().now() + kHeadStart, &Dialer::try_next);
  }
}

std::error_code Dialer::bind_to(Socket& socket, const Endpoint& remote) {
  std::error_code failed;
  if (!local_ || local_->is_v4() != remote.address().is_v4()) return failed;
  socket.open(remote.protocol(), failed);
  if (!failed) socket.bind(Endpoint(*local_, 0), failed);
  return failed;
}

void Dialer::connected(Socket& socket, const std::error_code& error) {
  if (!done_) return;
  const std::error_code failure =
      !error && connected_to_itself(socket) ? asio::error::connection_refused : error;
  if (failure) return attempt_failed(socket, "connect", failure);
  std::error_code failed;
  socket.native_non_blocking(true, failed);
  const int fd = socket.release(failed);
  if (failed) return finish(fail(Code::kUnavailable, subject_ + ": " + text_of(failed)));
  finish(fd);
}

/// Records a failed attempt. "Connection refused" takes precedence over other errors, because it
/// shows that the host is up.
void Dialer::attempt_failed(Socket& socket, const std::string& step, const std::error_code& error) {
  std::error_code ignored;
  socket.close(ignored);
  ++failures_;
  if (last_error_.sys_errno != ECONNREFUSED) {
    last_error_ = {Code::kUnavailable, subject_ + ": " + step + ": " + text_of(error),
                   error.value()};
  }
  try_next();
}

void Dialer::time_out() {
  if (last_error_.sys_errno == ECONNREFUSED) return finish(Unexpected(last_error_));
  const bool looking = addresses_.empty() && !is_numeric_host(host_);
  finish(fail(Code::kDeadlineExceeded,
              subject_ + (looking ? ": lookup " + host_ : "") + ": i/o timeout"));
}

TimerId Dialer::at(MonoTime when, void (Dialer::*step)()) {
  return thread_.post_at(when, [weak = weak_from_this(), step] {
    if (const auto self = weak.lock(); self && self->done_) (*self.*step)();
  });
}

void Dialer::finish(Result<int> outcome) {
  const Done done = std::move(done_);
  cancel();
  done(std::move(outcome));
}

void Dialer::cancel() {
  done_ = nullptr;
  thread_.cancel(deadline_timer_);
  thread_.cancel(next_timer_);
  std::error_code ignored;
  for (Socket& socket : attempts_) socket.close(ignored);
}

}  // namespace truss::net
