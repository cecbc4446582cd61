#include "remote/link_end.h"

#include <algorithm>
#include <ctime>

#include "drive.h"
#include "numbers.h"
#include "truss/common/random.h"
#include "truss/net/resolver.h"
#include "truss/raft/codec.h"

// The measured traffic consists of real raft messages and snapshots, which the production transport
// sends. Their payload is random bytes ("noise"), and each message carries a number by which its
// arrival is reported. `pipeline_` is a second transport that is never started, so it has no
// streams and sends every message as a POST.
namespace truss::peertool {
namespace {

constexpr cluster::ClusterId kLinkCluster{0x7e57};
constexpr const char* kLinkVersion = "3.6.14";
constexpr Duration kTcpSampleInterval = std::chrono::milliseconds(50);

net::ServerOptions link_port_options(const peer::Options& options) {
  net::ServerOptions out = peer::port_options({}, options);
  out.http_read_timeout = out.write_timeout = control::kSilenceLimit;
  out.handshake_timeout = out.http_header_timeout = control::kSilenceLimit;
  out.max_connections = 128;
  out.max_http_header_bytes = 64U << 10;
  out.max_buffered_request_bytes = 16U << 20;
  out.max_unfinished_request_bytes = 32U << 20;
  return out;
}

peer::Options with_small_messages(peer::Options options) {
  options.max_message_bytes = options.max_post_bytes = 2 * control::kMaxPayloadBytes;
  options.max_snapshot_envelope_bytes = 64U << 10;
  return options;
}

SharedBytes make_noise() {
  return SharedBytes::build(control::kMaxPayloadBytes, [](char* to) {
    SeededRandom random(1);
    std::generate_n(to, control::kMaxPayloadBytes,
                    [&] { return static_cast<char>(random.next()); });
  });
}

class NoiseSnapshot final : public cluster::SnapshotSource {
 public:
  NoiseSnapshot(SharedBytes noise, std::uint64_t size) : noise_(std::move(noise)), size_(size) {}
  std::uint64_t size_bytes() const override { return size_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    const std::size_t size = std::min<std::uint64_t>(into.size(), size_ - std::min(offset, size_));
    for (std::size_t done = 0; done < size;)
      done += noise_.view().copy(into.data() + done, size - done, (offset + done) % noise_.size());
    return size;
  }

 private:
  const SharedBytes noise_;
  const std::uint64_t size_;
};

/// Builds the raft message for `number`. The commit index carries the number, because every
/// encoding has that field. An append with a context cannot use the msgapp stream, so it takes the
/// message stream like a forwarded proposal.
raft::Message numbered_message(Channel channel, std::uint64_t number, std::uint64_t index,
                               const SharedBytes& payload) {
  raft::Message out;
  out.type = raft::MessageType::kHeartbeat;
  out.term = out.log_term = raft::Term(1);
  out.commit = raft::Index(number);
  if (channel != Channel::kMsgApp) out.context = context_of(channel, number);
  if (channel != Channel::kMsgApp && payload.empty()) return out;
  out.type = raft::MessageType::kApp;
  out.index = raft::Index(index - 1);
  out.entries.push_back({raft::Term(1), raft::Index(index), raft::EntryType::kNormal, payload});
  return out;
}

}  // namespace

peer::Identity LinkEnd::identity(raft::NodeId self) {
  return {.self = self,
          .cluster = kLinkCluster,
          .server_version = kLinkVersion,
          .form = raft::MessageForm::k36,
          .peer_urls = {}};
}

LinkEnd::LinkEnd(Runtime& runtime, const peer::Options& options, Events events)
    : clock_(runtime.clock()),
      snapshot_rate_(options.snapshot_bytes_per_second),
      events_(std::move(events)),
      noise_(make_noise()),
      thread_("link", clock_),
      bulk_("link-bulk", clock_),
      transport_(std::make_unique<peer::Transport>(thread_, bulk_, runtime, logger_,
                                                   with_small_messages(options))),
      pipeline_(std::make_unique<peer::Transport>(thread_, runtime, logger_, options)),
      server_(link_port_options(options), thread_, clock_, logger_) {
  transport_->install(server_);
}

Result<std::string> LinkEnd::listen(const std::string& address, net::TlsProvider tls) {
  return server_.listen({address, net::Protocols::kHttpOnly, std::move(tls)});
}

void LinkEnd::start(const peer::Identity& who, peer::Observer* observer,
                    std::vector<cluster::Member> members) {
  self_ = who.self;
  local_.set({who.server_version, "", std::nullopt}, std::move(members));
  for (peer::Transport* transport : {transport_.get(), pipeline_.get()}) {
    transport->identify(who);
    transport->answer_by(local_);
    if (observer != nullptr) transport->observe(*observer);
  }
  transport_->start(*this);
  server_.start();
}

void LinkEnd::stop() {
  if (!transport_) return;
  server_.stop();
  on_executor(thread_, [this] { disconnect(); });
  pipeline_.reset();
  transport_.reset();
  bulk_.stop();
  thread_.stop();
}

void LinkEnd::connect(raft::NodeId id, const std::vector<std::string>& urls) {
  peer_ = id;
  transport_->add_peer(id, urls);
  pipeline_->add_peer(id, urls);
  if (!sampling_) keep_sampling();
}

void LinkEnd::disconnect() {
  if (peer_ == raft::kNoNode) return;
  transport_->remove_peer(peer_);
  pipeline_->remove_peer(peer_);
  peer_ = raft::kNoNode;
  sending_snapshot_ = false;
}

/// Samples the TCP statistics periodically during a snapshot transfer. The snapshot's connection
/// closes when the transfer ends, and its statistics are then lost.
void LinkEnd::keep_sampling() {
  sampling_ = peer_ != raft::kNoNode;
  if (!sampling_) return;
  if (sending_snapshot_) tcp_.sample();
  thread_.post_at(clock_.now() + kTcpSampleInterval, [this] { keep_sampling(); });
}

void LinkEnd::send(Channel channel, std::uint64_t number, std::uint64_t bytes) {
  if (channel == Channel::kSnapshot)
    return send_snapshot({.index = raft::Index(1), .term = raft::Term(1)}, bytes);
  if (payload_.size() != bytes) payload_ = SharedBytes::copy(noise_.view().substr(0, bytes));
  // The msgapp stream uses its compact encoding only for consecutive indexes.
  const std::uint64_t index = channel == Channel::kMsgApp ? ++last_append_ : ++last_other_;
  std::vector<raft::Message> one;
  one.push_back(numbered_message(channel, number, index, payload_));
  one.back().from = self_;
  one.back().to = peer_;
  send_messages(channel, std::move(one));
}

void LinkEnd::send_messages(Channel channel, std::vector<raft::Message> messages) {
  if (peer_ == raft::kNoNode) return;
  (channel == Channel::kPipeline ? pipeline_ : transport_)->send(std::move(messages));
}

void LinkEnd::send_snapshot(raft::SnapshotMetadata metadata, std::uint64_t bytes) {
  if (peer_ == raft::kNoNode || std::exchange(sending_snapshot_, true)) return;
  raft::Message message;
  message.type = raft::MessageType::kSnap;
  message.from = self_;
  message.to = peer_;
  message.term = metadata.term;
  message.has_snapshot = true;
  message.snapshot.data = SharedBytes::copy("{}");
  message.snapshot.metadata = std::move(metadata);
  transport_->send_snapshot(std::move(message), std::make_unique<NoiseSnapshot>(noise_, bytes));
}

void LinkEnd::receive(raft::Message message) {
  if (peer_ != raft::kNoNode && message.from == peer_) events_.received(message);
}

void LinkEnd::report_unreachable(raft::NodeId id) {
  if (id == peer_ && events_.unreachable) events_.unreachable();
}

void LinkEnd::report_snapshot(raft::NodeId id, bool delivered) {
  if (id == peer_ && std::exchange(sending_snapshot_, false) && events_.snapshot_sent)
    events_.snapshot_sent(delivered);
}

control::Counters LinkEnd::counters() {
  const TcpCounts& tcp = tcp_.sample();
  control::Counters out{};
  out[control::kPackets] = tcp.sent;
  out[control::kRetransmitted] = tcp.retransmitted;
  out[control::kWindowLimitedUs] = tcp.window_limited_us;
  out[control::kBufferLimitedUs] = tcp.buffer_limited_us;
  out[control::kCpuUs] = static_cast<std::uint64_t>(std::clock());  // POSIX counts microseconds.
  out[control::kDropped] = dropped();
  out[control::kStreamsAttached] = transport_->counters().streams_attached;
  out[control::kSnapshotRate] = snapshot_rate_;
  return out;
}

std::uint64_t LinkEnd::dropped() const {
  return transport_->counters().dropped_messages + pipeline_->counters().dropped_messages;
}

std::size_t LinkEnd::wire_bytes(Channel channel, std::size_t payload_bytes) const {
  constexpr std::size_t kMessageFrameBytes = 8;
  constexpr std::size_t kAppendFrameBytes = 25;
  raft::Message message = numbered_message(channel, number_of(1, 0), 1U << 20,
                                           SharedBytes::copy(std::string(payload_bytes, 'x')));
  if (channel == Channel::kMsgApp)
    return kAppendFrameBytes + raft::encoded_size(message.entries[0]);
  message.from = self_;
  message.to = control::kListenerId;
  return (channel == Channel::kMessage ? kMessageFrameBytes : 0) +
         raft::encoded(message, raft::MessageForm::k36).size();
}

std::string address_with_port(std::string_view host, std::string_view port) {
  const bool v6 = host.find(':') != std::string_view::npos;
  return (v6 ? "[" + std::string(host) + "]:" : std::string(host) + ":") + std::string(port);
}

bool is_single_address(const std::string& host) {
  return net::is_numeric_host(host) && host.find_first_not_of("0.:") != std::string::npos;
}

}  // namespace truss::peertool
