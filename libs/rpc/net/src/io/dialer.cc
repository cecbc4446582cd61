#include "io/dialer.h"

#include <algorithm>
#include <cerrno>

#include "io/host_port.h"

/// Resolves the host, and then tries its addresses in order. The next attempt starts when one
/// fails, or in parallel after kHeadStart. The first connected socket wins. `done_` is null once
/// the dial has finished or was canceled, which makes late events do nothing.
namespace truss::net {
namespace {

/// The delay before the next address is tried in parallel.
constexpr Duration kHeadStart = std::chrono::milliseconds(250);

std::string bracketed(const std::string& host) {
  return host.find(':') == std::string::npos ? host : "[" + host + "]";
}

/// Detects the two failures that async_connect() reports as a success. A Unix socket stays
/// unconnected if the listener's queue is full. When dialing an unused local port in the ephemeral
/// range, the kernel may choose the same port as the source port and connect the socket to itself.
std::error_code verify_connected(const Socket& socket, bool is_unix) {
  std::error_code error;
  const SocketAddress remote = socket.remote_endpoint(error);
  if (error == asio::error::not_connected)
    return is_unix ? asio::error::try_again : asio::error::connection_reset;
  if (!error && socket.local_endpoint(error) == remote) return asio::error::connection_refused;
  return error;
}

}  // namespace

Dialer::Dialer(IoThread::Impl& thread, std::string host, std::string port, Done done)
    : thread_(thread.shared_from_this()),
      host_(std::move(host)),
      port_(std::move(port)),
      subject_(is_unix_address(host_) ? "dial " + host_
                                      : "dial tcp " + bracketed(host_) + ":" + port_),
      done_(std::move(done)) {}

void Dialer::start(std::optional<MonoTime> deadline) {
  if (is_unix_address(host_))
    return thread_->post([self = shared_from_this()] { self->connect_locally(); });
  if (deadline) schedule(deadline_timer_, *deadline - thread_->clock().now(), &Dialer::time_out);
  auto answered = [&thread = *thread_, weak = weak_from_this()](NameRecords records) {
    thread.post([weak, found = std::move(records)] {
      if (const auto self = weak.lock()) self->resolved(found);
    });
  };
  thread_->resolver().look_up(LookupKind::kAddresses, host_.empty() ? "localhost" : host_,
                              kLookupLimit, std::move(answered));
}

void Dialer::call_from(const std::string& address) {
  std::error_code failed;
  const asio::ip::address parsed = asio::ip::make_address(address, failed);
  if (!failed) local_ = parsed;
}

void Dialer::connect_locally() {
  if (!done_) return;
  const Result<SocketAddress> address = parse_unix_address(host_);
  if (!address) return finish(Unexpected(address.error()));
  addresses_.push_back(*address);
  try_next();
}

void Dialer::resolved(const NameRecords& found) {
  if (!done_) return;
  if (!found) return finish(fail(Code::kUnavailable, subject_ + ": " + found.error().message));
  const auto port = port_number(port_);
  if (!port) return finish(fail(Code::kUnavailable, subject_ + ": invalid port"));
  for (const NameRecord& record : *found) {
    std::error_code failed;
    const asio::ip::address address = asio::ip::make_address(record.host, failed);
    const SocketAddress next(asio::ip::tcp::endpoint(address, *port));
    if (!failed && std::count(addresses_.begin(), addresses_.end(), next) == 0)
      addresses_.push_back(next);
  }
  if (ipv4_first_) {
    std::stable_partition(addresses_.begin(), addresses_.end(), [](const SocketAddress& one) {
      return one.protocol().family() == AF_INET;
    });
  }
  if (first_) {
    const auto known = std::find(addresses_.begin(), addresses_.end(), first_->first);
    if (known != addresses_.end()) {
      std::rotate(addresses_.begin(), known, addresses_.end());
      const auto skip = static_cast<std::ptrdiff_t>(first_->second % addresses_.size());
      std::rotate(addresses_.begin(), addresses_.begin() + skip, addresses_.end());
    }
  }
  try_next();
}

void Dialer::try_next() {
  next_timer_.cancel();
  if (failures_ == addresses_.size()) return finish(Unexpected(last_error_));
  if (attempts_.size() == addresses_.size()) return;
  const std::size_t attempt = attempts_.size();
  const SocketAddress& remote = addresses_[attempt];
  Socket& socket = attempts_.emplace_back(thread_->executor());
  std::error_code error;
  socket.open(remote.protocol(), error);
  if (error) return attempt_failed(attempt, "connect", error);
  close_on_exec(socket.native_handle());
  if (local_ && remote.protocol().family() == (local_->is_v4() ? AF_INET : AF_INET6)) {
    socket.bind(asio::ip::tcp::endpoint(*local_, 0), error);
    if (error) return attempt_failed(attempt, "bind " + local_->to_string(), error);
  }
  socket.async_connect(remote, [weak = weak_from_this(), attempt](std::error_code outcome) {
    if (const auto self = weak.lock(); self && self->done_) self->connected(attempt, outcome);
  });
  if (attempts_.size() < addresses_.size()) schedule(next_timer_, kHeadStart, &Dialer::try_next);
}

void Dialer::connected(std::size_t attempt, std::error_code error) {
  // Asio 1.22 reports the EAGAIN of a full listen queue as no_buffer_space.
  if (error == asio::error::no_buffer_space && is_unix_address(host_))
    error = asio::error::try_again;
  if (!error) error = verify_connected(attempts_[attempt], is_unix_address(host_));
  if (error) return attempt_failed(attempt, "connect", error);
  // Asio would otherwise keep watching for writability, which adds an event to every later read.
  SocketPtr socket = move_to_loop(std::move(attempts_[attempt]), thread_->executor(), error);
  if (error) return attempt_failed(attempt, "connect", error);
  const SocketAddress& reached = addresses_[attempt];
  const auto others = std::ranges::count_if(addresses_, [&](const SocketAddress& other) {
    return other != reached && other.protocol().family() == reached.protocol().family();
  });
  position_ = {reached, static_cast<std::size_t>(others)};
  finish(std::move(socket));
}

/// Records a failed attempt. "Connection refused" takes precedence over other errors, because it
/// shows that the host is up.
void Dialer::attempt_failed(std::size_t attempt, const std::string& step,
                            const std::error_code& error) {
  std::error_code ignored;
  attempts_[attempt].close(ignored);
  ++failures_;
  if (last_error_.sys_errno != ECONNREFUSED) {
    last_error_ = {Code::kUnavailable, subject_ + ": " + step + ": " + go_error(error),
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

void Dialer::schedule(LoopTimer& timer, Duration delay, void (Dialer::*step)()) {
  timer.expires_after(delay);
  timer.async_wait([weak = weak_from_this(), step](std::error_code canceled) {
    if (canceled) return;
    if (const auto self = weak.lock(); self && self->done_) (*self.*step)();
  });
}

void Dialer::finish(Result<SocketPtr> outcome) {
  const Done done = std::move(done_);
  cancel();
  done(std::move(outcome));
}

void Dialer::cancel() {
  done_ = nullptr;
  deadline_timer_.cancel();
  next_timer_.cancel();
  attempts_.clear();
}

}  // namespace truss::net
