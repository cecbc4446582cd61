#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "io/io_thread_impl.h"
#include "io/socket.h"
#include "truss/common/error.h"

namespace truss::net {

/// The address of a name at which a dial has succeeded.
struct DialPosition {
  SocketAddress address;
  std::size_t alternatives = 0;  ///< the name's other addresses of the same family
};

/// Connects to a host and port: looks a name up beside the loop, then tries its addresses in
/// order. One that is silent for a moment gets the next beside it, and the first to answer wins
/// (RFC 8305). A host `unix:PATH` is a socket of this machine.
///
/// Lives on: one net thread. Its owner keeps it until it is done, or cancels it.
class Dialer final : public std::enable_shared_from_this<Dialer> {
 public:
  /// Gets the non-blocking socket, or kUnavailable `dial tcp HOST:PORT: …`, or kDeadlineExceeded.
  using Done = std::function<void(Result<SocketPtr> socket)>;

  Dialer(IoThread::Impl& thread, std::string host, std::string port, Done done);
  /// `deadline`: none means for ever. `done` comes later, never inside this call.
  void start(std::optional<MonoTime> deadline);
  /// Calls from this address, if it is one and of the same kind as the other end's. Before start().
  void call_from(const std::string& address);
  /// Tries the addresses of IPv4 first. Before start().
  void prefer_ipv4() { ipv4_first_ = true; }
  /// Begins `skip` places after `address` in the name's list. Before start().
  void begin_at(const SocketAddress& address, std::size_t skip) { first_ = {address, skip}; }
  /// Valid after a success.
  const DialPosition& position() const { return position_; }
  /// Gives up without calling `done`.
  void cancel();

 private:
  void connect_locally();
  void resolved(const NameRecords& found);
  void try_next();
  void connected(std::size_t attempt, std::error_code error);
  void attempt_failed(std::size_t attempt, const std::string& step, const std::error_code& error);
  void time_out();
  void schedule(LoopTimer& timer, Duration delay, void (Dialer::*step)());
  void finish(Result<SocketPtr> outcome);

  const std::shared_ptr<IoThread::Impl> thread_;
  std::string host_;
  std::string port_;
  std::string subject_;  ///< for messages: `dial tcp 127.0.0.1:2380`
  Done done_;
  std::optional<asio::ip::address> local_;
  bool ipv4_first_ = false;
  std::optional<std::pair<SocketAddress, std::size_t>> first_;  ///< see begin_at()
  DialPosition position_;
  std::vector<SocketAddress> addresses_;
  std::deque<Socket> attempts_;  ///< a socket for each address tried so far
  std::size_t failures_ = 0;
  LoopTimer deadline_timer_{thread_->executor()};
  LoopTimer next_timer_{thread_->executor()};
  Error last_error_{Code::kUnavailable, "no address"};
};

}  // namespace truss::net
