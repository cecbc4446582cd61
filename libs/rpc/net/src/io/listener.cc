#include "io/listener.h"

#include <sys/stat.h>
#include <unistd.h>

#include <asio/ip/v6_only.hpp>
#include <cerrno>

#include "io/host_port.h"

namespace truss::net {
namespace {

constexpr int kBacklog = 4096;
constexpr int kAcceptsPerTurn = 16;
constexpr auto kPauseWithoutDescriptors = std::chrono::milliseconds(100);

/// As Go's Listen: `localhost` is 127.0.0.1 where /etc/hosts also has it for ::1. Waits for the
/// look-up of a name.
Result<asio::ip::tcp::endpoint> socket_address(const std::string& host, const std::string& port) {
  const auto number = port_number(port);
  if (!number) return fail(Code::kInvalidArgument, "invalid port");
  TRUSS_ASSIGN(const auto found, Resolver().await(LookupKind::kAddresses, {host}).front());
  std::error_code failed;
  const asio::ip::address chosen = asio::ip::make_address(preferred_address(found), failed);
  if (failed) return fail(Code::kInvalidArgument, failed.message());
  return asio::ip::tcp::endpoint(chosen, *number);
}

Result<asio::ip::tcp::endpoint> tcp_address(const std::string& text) {
  TRUSS_TRY(check_host_port(text));
  const auto [host, port] = split_address(text);
  auto address = socket_address(host.empty() ? "0.0.0.0" : host, port);
  if (address) return address;
  return fail(Code::kInvalidArgument, "address " + text + ": " + address.error().message);
}

bool lacks_ipv6(const Error& error) {
  return error.sys_errno == EAFNOSUPPORT || error.sys_errno == EADDRNOTAVAIL;
}

}  // namespace

Listener::Listener(IoThread::Impl& thread, Logger& logger)
    : thread_(thread), logger_(logger), acceptor_(thread.executor()), pause_(thread.executor()) {}

Result<> Listener::listen(const std::string& address, bool shares_port) {
  address_ = address;
  if (is_unix_address(address)) {
    TRUSS_ASSIGN(const SocketAddress path, parse_unix_address(address));
    remove_dead_socket();
    return open(path, false);
  }
  TRUSS_ASSIGN(const auto where, tcp_address(address));
  // As Go's Listen: 0.0.0.0 is every address of the machine, IPv6 included, where the kernel has
  // it.
  if (where.address() == asio::ip::address_v4::any()) {
    auto both = open(asio::ip::tcp::endpoint(asio::ip::tcp::v6(), where.port()), shares_port);
    if (both || !lacks_ipv6(both.error())) return both;
  }
  return open(where, shares_port);
}

Result<> Listener::open(const SocketAddress& where, bool shares_port) {
  Acceptor acceptor(thread_.executor());
  std::error_code error;
  acceptor.open(where.protocol(), error);
  if (!error) acceptor.non_blocking(true, error);
  if (error) return failure("socket", error);
  close_on_exec(acceptor.native_handle());
  std::error_code ignored;
  // Without this option, accept() would wait for the next client after an aborted connection.
  acceptor.set_option(Acceptor::enable_connection_aborted(true), ignored);
  acceptor.set_option(Acceptor::reuse_address(true), ignored);
  if (where.protocol().family() == AF_INET6) acceptor.set_option(asio::ip::v6_only(false), ignored);
  if (const int on = 1; shares_port) {
    ::setsockopt(acceptor.native_handle(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
  }
  acceptor.bind(where, error);
  if (error) return failure("bind", error);
  acceptor.listen(kBacklog, error);
  if (error) return failure("listen", error);
  if (!is_unix_address(address_)) address_ = address_text(acceptor.local_endpoint(ignored));
  acceptor_ = std::move(acceptor);
  return {};
}

Unexpected Listener::failure(const char* call, const std::error_code& error) const {
  const char* const action = is_unix_address(address_) ? "listen unix " : "listen tcp ";
  return fail(Code::kUnavailable, action + address_ + ": " + call + ": " + go_error(error),
              error.value());
}

bool Listener::is_on_network() const {
  return !is_unix_address(address_) && !address_.starts_with("127.") &&
         !address_.starts_with("[::1]:");
}

/// A process that was killed leaves its unix socket behind, at which nobody answers any more.
/// A connection to a file that is no socket is refused in the same way.
void Listener::remove_dead_socket() const {
  if (!is_unix_address(address_)) return;
  const Result<SocketAddress> where = parse_unix_address(address_);
  const std::string path = address_.substr(address_.find(':') + 1);
  struct stat info {};
  if (!where || ::lstat(path.c_str(), &info) != 0 || !S_ISSOCK(info.st_mode)) return;
  Socket probe(thread_.executor());
  std::error_code error;
  probe.open(where->protocol(), error);
  if (!error) probe.non_blocking(true, error);
  if (!error) probe.connect(*where, error);
  if (error == asio::error::connection_refused) ::unlink(path.c_str());
}

void Listener::start(Accepted accepted) {
  accepted_ = std::move(accepted);
  wait();
}

/// async_accept() would admit one client per turn, and would report a lack of descriptors even
/// while no client waits.
void Listener::wait() {
  if (!acceptor_.is_open()) return;
  acceptor_.async_wait(Acceptor::wait_read,
                       [self = shared_from_this()](std::error_code) { self->accept_some(); });
}

void Listener::accept_some() {
  for (int i = 0; i < kAcceptsPerTurn && acceptor_.is_open(); ++i) {
    Socket socket(thread_.executor());
    std::error_code error;
    acceptor_.accept(socket, error);
    if (error == asio::error::connection_aborted) continue;
    if (error == asio::error::would_block) break;
    if (error) return pause(error);
    close_on_exec(socket.native_handle());
    tune_socket(socket);
    accepted_(std::move(socket));
  }
  wait();
}

void Listener::pause(const std::error_code& error) {
  const std::string why = go_error(error);
  logger_.warn("failed to accept a connection; retrying after a delay",
               {{"error", std::string_view(why)}});
  pause_.expires_after(kPauseWithoutDescriptors);
  pause_.async_wait([self = shared_from_this()](std::error_code) { self->wait(); });
}

void Listener::close() {
  std::error_code ignored;
  acceptor_.close(ignored);
  pause_.cancel();
  accepted_ = nullptr;
}

}  // namespace truss::net
