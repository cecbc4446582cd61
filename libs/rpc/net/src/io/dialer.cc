#include "io/dialer.h"

#include <sys/socket.h>
#include <unistd.h>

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
std::string text_of(int error) {
  std::string text = std::system_category().message(error);
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z') text[0] = static_cast<char>(text[0] + 32);
  return text;
}

/// Returns 0 if the socket is connected, EINPROGRESS if it is still connecting, or else the error.
int connect_status(int fd) {
  asio::ip::tcp::endpoint local;
  asio::ip::tcp::endpoint remote;
  auto size = static_cast<socklen_t>(remote.capacity());
  if (::getpeername(fd, remote.data(), &size) == 0 && ::getsockname(fd, local.data(), &size) == 0) {
    // When dialing an unused local port in the ephemeral range, the kernel may choose the same port
    // as the source port and connect the socket to itself.
    return local == remote ? ECONNREFUSED : 0;
  }
  int error = 0;
  size = sizeof(error);
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) return errno;
  return error != 0 ? error : EINPROGRESS;
}

}  // namespace

Dialer::Dialer(IoThread::Impl& thread, std::string host, std::string port, Done done)
    : thread_(thread),
      host_(std::move(host)),
      port_(std::move(port)),
      subject_(is_unix_host(host_) ? host_ : "dial tcp " + bracketed(host_) + ":" + port_),
      done_(std::move(done)) {}

Dialer::~Dialer() {
  for (const int fd : attempts_) {
    if (fd >= 0) ::close(fd);
  }
}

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
  const std::size_t attempt = attempts_.size();
  const Endpoint& remote = addresses_[attempt];
  const int fd = attempts_.emplace_back(
      ::socket(remote.protocol().family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (fd < 0) return attempt_failed(attempt, "connect", errno);
  if (local_ && local_->is_v4() == remote.address().is_v4()) {
    const Endpoint source(*local_, 0);
    if (::bind(fd, source.data(), static_cast<socklen_t>(source.size())) != 0) {
      const int error = errno;
      return attempt_failed(attempt, "bind " + local_->to_string(), error);
    }
  }
  if (::connect(fd, remote.data(), static_cast<socklen_t>(remote.size())) != 0 &&
      errno != EINPROGRESS) {
    return attempt_failed(attempt, "connect", errno);
  }
  await_connection(attempt);
  if (attempts_.size() < addresses_.size()) {
    next_timer_ = at(thread_.clock().now() + kHeadStart, &Dialer::try_next);
  }
}

void Dialer::await_connection(std::size_t attempt) {
  const auto check = [self = shared_from_this(), attempt] { self->check_connection(attempt); };
  thread_.sockets().await_write(attempts_[attempt], make_waiter(check));
}

void Dialer::check_connection(std::size_t attempt) {
  const int status = connect_status(attempts_[attempt]);
  if (status == EINPROGRESS) return await_connection(attempt);
  if (status != 0) return attempt_failed(attempt, "connect", status);
  finish(take_socket(attempt));
}

/// Ends an attempt. Returns its socket, or -1 if it has none.
int Dialer::take_socket(std::size_t attempt) {
  const int fd = std::exchange(attempts_[attempt], -1);
  if (fd >= 0) thread_.sockets().remove(fd);
  return fd;
}

/// Records a failed attempt. "Connection refused" takes precedence over other errors, because it
/// shows that the host is up.
void Dialer::attempt_failed(std::size_t attempt, const std::string& step, int error) {
  if (const int fd = take_socket(attempt); fd >= 0) ::close(fd);
  ++failures_;
  if (last_error_.sys_errno != ECONNREFUSED) {
    last_error_ = {Code::kUnavailable, subject_ + ": " + step + ": " + text_of(error), error};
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
  for (std::size_t attempt = 0; attempt < attempts_.size(); ++attempt) {
    if (const int fd = take_socket(attempt); fd >= 0) ::close(fd);
  }
}

}  // namespace truss::net
