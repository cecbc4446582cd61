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
/// member. It exchanges messages with one peer, and discards the snapshots that it receives.
///
/// Thread: the owner's for listen(), start() and stop(), any for the const methods, and thread()
/// for everything else.
class LinkEnd final : private cluster::TransportSink {
 public:
  /// Only `received` is required.
  struct Events {
    std::function<void(const raft::Message&)> received{};
    std::function<void(bool delivered)> snapshot_sent{};
    std::function<void()> unreachable{};
  };

  /// Returns the identity of an end whose peer is another LinkEnd.
  static peer::Identity identity(raft::NodeId self);
  /// Returns the number that another LinkEnd's send() gave to a message.
  static std::uint64_t number(const raft::Message& message) { return message.commit.value(); }

  LinkEnd(Runtime& runtime, const peer::Options& options, Events events);
  ~LinkEnd() override { stop(); }

  net::IoThread& thread() { return thread_; }
  net::Server& server() { return server_; }
  /// Binds `address`, and returns it with its port filled in.
  Result<std::string> listen(const std::string& address, net::TlsProvider tls);
  /// `observer` may be null. `members` is the response to `GET /members`, which a new Truss member
  /// requests before it trusts its first leader.
  void start(const peer::Identity& who, peer::Observer* observer,
             std::vector<cluster::Member> members = {});
  /// No event occurs and no task of thread() runs after this returns.
  void stop();

  /// Accepts streams from `id`, and connects to `urls` unless the list is empty.
  void connect(raft::NodeId id, const std::vector<std::string>& urls);
  /// Closes the streams, and discards everything that is still queued.
  void disconnect();
  /// Sends a heartbeat if `bytes` is 0 and the channel carries heartbeats, and otherwise an entry
  /// or a snapshot of that size.
  void send(Channel channel, std::uint64_t number, std::uint64_t bytes);
  /// Posts the messages if `channel` is the pipeline. Otherwise their types select the streams.
  void send_messages(Channel channel, std::vector<raft::Message> messages);
  /// Sends a database of `bytes`, unless another one is being sent.
  void send_snapshot(raft::SnapshotMetadata metadata, std::uint64_t bytes);
  control::Counters counters();

  /// Returns how many messages full queues have dropped.
  std::uint64_t dropped() const;
  /// Returns how many raft messages have arrived, from any sender.
  std::uint64_t received() const { return transport_->counters().received_messages; }
  /// Whether the peer has opened both streams on which this end sends.
  bool has_streams() const { return transport_->counters().streams_attached >= 2; }
  /// Returns the size of a message of send() on the wire, without HTTP.
  std::size_t wire_bytes(Channel channel, std::size_t payload_bytes) const;

 private:
  void receive(raft::Message message) override;
  void report_snapshot(raft::NodeId id, bool delivered) override;
  void report_unreachable(raft::NodeId id) override;
  void removed() override {}
  void keep_sampling();

  Clock& clock_;
  raft::NodeId self_ = raft::kNoNode;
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
