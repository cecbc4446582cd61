#pragma once

#include <functional>
#include <memory>
#include <string>

#include "io/io_thread_impl.h"
#include "io/socket.h"
#include "truss/common/error.h"
#include "truss/common/log.h"

namespace truss::net {

/// Accepts on one socket.
///
/// Lives on: one net thread from start() on. It must not outlive that thread.
class Listener final : public std::enable_shared_from_this<Listener> {
 public:
  using Accepted = std::function<void(Socket socket)>;

  Listener(IoThread::Impl& thread, Logger& logger);
  /// Binds and listens. \param shares_port  see ListenAddress. Errors: see Server::listen.
  Result<> listen(const std::string& address, bool shares_port = false);
  /// The bound address, with the real port.
  const std::string& address() const { return address_; }
  /// Whether the socket is a TCP socket that other hosts may be able to reach.
  bool is_on_network() const;
  /// `accepted` gets each new socket, which is still in blocking mode.
  void start(Accepted accepted);
  void close();
  /// Removes the file of a Unix socket at which no process listens. Does nothing for other files
  /// and addresses. Thread: any that may wait for a disk.
  void remove_dead_socket() const;

 private:
  using Acceptor = asio::basic_socket_acceptor<SocketProtocol, LoopExecutor>;

  Result<> open(const SocketAddress& where, bool shares_port);
  Unexpected failure(const char* call, const std::error_code& error) const;
  void wait();
  void accept_some();
  void pause(const std::error_code& error);

  IoThread::Impl& thread_;
  Logger& logger_;
  Acceptor acceptor_;
  LoopTimer pause_;
  std::string address_;
  Accepted accepted_;
};

}  // namespace truss::net
