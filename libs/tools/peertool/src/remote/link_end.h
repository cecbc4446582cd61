#pragma once

#include <functional>
#include <string>
#include <vector>

#include "local_stub.h"
#include "remote/control.h"
#include "tcp_meter.h"
#include "truss/peer/transport.h"

namespace truss::peertool {

/// One end of a measured link: a peer port and a transport, with the threads and options of a
/// member. It exchanges numbered messages with one peer, and discards what it receives.
///
/// Thread: the owner's for listen(), start() and stop(), and thread() for everything else.
class LinkEnd final : private cluster::TransportSink {
 public:
  struct Events {
    std::function<void(std::uint64_t number)> arrived{};
    std::function<void(bool delivered)> snapshot_sent{};
  };

  LinkEnd(Runtime& runtime, raft::NodeId self, const peer::Options& options, Events events);
  ~LinkEnd() override { stop(); }

  net::IoThread& thread() { return thread_; }
  net::Server& server() { return server_; }
  /// Binds `address`, and returns it with its port filled in.
  Result<std::string> listen(const std::string& address, net::TlsProvider tls);
  /// `observer` may be null.
  void start(peer::Observer* observer);
  /// No event occurs and no task of thread() runs after this returns.
  void stop();

  /// Accepts streams from `id`, and connects to `urls` unless the list is empty.
  void connect(raft::NodeId id, const std::vector<std::string>& urls);
  /// Closes the streams, and discards everything that is still queued.
  void disconnect();
  /// Sends a heartbeat if `bytes` is 0 and the channel carries heartbeats, and otherwise an entry
  /// or a snapshot of that size.
  void send(Channel channel, std::uint64_t number, std::uint64_t bytes);
  control::Counters counters();

  /// Returns the size of a message on the wire, without HTTP. Thread: any.
  static std::size_t wire_bytes(Channel channel, std::size_t payload_bytes);

 private:
  void receive(raft::Message message) override;
  void report_snapshot(raft::NodeId id, bool delivered) override;
  void report_unreachable(raft::NodeId) override {}
  void removed() override {}
  void send_snapshot(std::uint64_t bytes);
  void keep_sampling();

  Clock& clock_;
  const raft::NodeId self_;
  const std::uint64_t snapshot_rate_;
  const Events events_;
  const SharedBytes noise_;  ///< random, so that a link that compresses gains nothing
  NullLogger logger_;
  LocalStub local_;
  net::IoThread thread_;
  net::IoThread bulk_;
  std::unique_ptr<peer::Transport> transport_;
  /// never started, so it has no streams and sends only POSTs
  std::unique_ptr<peer::Transport> pipeline_;
  net::Server server_;

  raft::NodeId peer_ = raft::kNoNode;
  TcpMeter tcp_;
  SharedBytes payload_;
  std::uint64_t last_append_ = 0;  ///< the last entry index sent on the msgapp stream
  std::uint64_t last_other_ = 0;   ///< the last entry index sent on any other channel
  bool sending_snapshot_ = false;
  bool sampling_ = false;
};

/// Returns `host:port`, with brackets around an IPv6 address.
std::string address_with_port(std::string_view host, std::string_view port);
/// Whether `host` is one IP address, rather than a name or a wildcard.
bool is_single_address(const std::string& host);

}  // namespace truss::peertool
