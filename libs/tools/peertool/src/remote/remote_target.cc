#include "remote/remote_target.h"

#include "advice.h"
#include "drive.h"
#include "getter.h"
#include "path_probe.h"
#include "truss/common/random.h"
#include "truss/common/url.h"
#include "truss/net/connection_failure.h"
#include "truss/peer/text.h"
#include "truss/tool/next.h"

// The client's side of a measurement against a "listener" (`peerbench serve`). on_rig() runs a
// function on the session's executor. A "line" is a series of messages with one arrival callback.
// connect() has these steps:
// 1. greet() checks that the server is a listener, and learns this host's address from it.
// 2. listen() opens the port to which the listener connects back.
// 3. open_session() opens the control connections, and the listener reports whether it got through.
// 4. connect_streams() waits for the raft streams.
namespace truss::peertool {
namespace {

constexpr Duration kSessionPoll = std::chrono::milliseconds(10);
constexpr Duration kSessionTimeout = std::chrono::seconds(15);
constexpr Duration kHandshakeTimeout = std::chrono::seconds(2);
/// The listener may not have noticed yet that the previous client has left.
constexpr Duration kBusyTimeout = std::chrono::seconds(1);

peer::Options dialing_options(const RemoteOptions& options) {
  peer::Options out;
  out.snapshot_bytes_per_second = options.snapshot_bytes_per_second;
  out.tls = net::always(options.tls);
  return out;
}

const char* connection_advice(const Error& error, bool tls) {
  using net::ConnectionFailure;
  const ConnectionFailure failure = net::connection_failure_of(error);
  if (failure == ConnectionFailure::kServerWithoutTls) return "use an http:// URL";
  if (net::is_tls_failure(failure)) return "check --cacert, --cert and --key on both hosts";
  if (failure == ConnectionFailure::kClosed || failure == ConnectionFailure::kReset)
    return tls ? "check that the listener uses https://, and that it trusts --cert"
               : "if the listener uses TLS, use an https:// URL, with --cacert, --cert and --key";
  return "start `peerbench serve` on that host, and open its port in the firewall";
}

}  // namespace

RemoteTarget::RemoteTarget(Runtime& runtime, const RemoteOptions& options,
                           std::function<bool()> go_on)
    : LinkRig(runtime, dialing_options(options)),
      runtime_(runtime),
      options_(options),
      go_on_(std::move(go_on)),
      id_(entropy64() | 1ULL << 63),
      http_(std::make_unique<net::HttpClient>(
          end_.thread(), runtime.clock(),
          net::HttpClientOptions{.tls = net::always(options.tls)})) {}

RemoteTarget::~RemoteTarget() {
  on_executor(end_.thread(), [this] {
    if (control_) control_->end();
  });
  http_.reset();
  end_.stop();
}

Result<> RemoteTarget::connect() {
  TRUSS_ASSIGN(seen_host_, greet());
  TRUSS_TRY(listen());
  end_.start(LinkEnd::identity(raft::NodeId(id_)), &meter_);
  TRUSS_TRY(open_session());
  executor().post([this] { keep_alive(); });
  TRUSS_ASSIGN(const bool known,
               wait_until([this] { return called_back_.has_value(); }, kSessionTimeout));
  if (!known)
    return fail(Code::kUnavailable, subject() + ": the listener did not start the session");
  return connect_streams();
}

/// Checks that the server is a listener, and returns this host's address as the listener sees it.
/// This request comes first, because even a rejected stream request tells a member that it has a
/// peer.
Result<std::string> RemoteTarget::greet() {
  Getter getter(runtime_, "hello", control::kConnectLimit, {.tls = net::always(options_.tls)});
  const MonoTime start = clock().now();
  const auto response = getter.fetch(getter.call(options_.url + control::kHelloPath));
  if (!response && clock().now() - start >= control::kConnectLimit &&
      handshake_stalls(runtime_, options_.url, options_.tls, kHandshakeTimeout)) {
    return fail(Code::kUnavailable,
                subject() +
                    ": the link drops large packets: the port responds to "
                    "small ones, but the TLS handshake stalls; check the MTU",
                tool::suggest({"tracepath", host_of(options_.url)}));
  }
  if (!response) {
    return fail(Code::kUnavailable,
                response.error().message + "; " +
                    connection_advice(response.error(), split_url(options_.url).is_tls()));
  }
  if (response->status == 200 && response->body.starts_with(control::kGreeting)) {
    std::string host = response->body.substr(control::kGreeting.size());
    if (is_single_address(host)) return host;
  }
  return fail(Code::kFailedPrecondition,
              options_.url +
                  " is not a compatible `peerbench serve`, so no load was sent; start the listener "
                  "on a free port of that host, or test a member with `peerbench doctor`",
              tool::suggest(with_tls_flags({"peerbench", "doctor", "--peers", options_.url})));
}

Result<> RemoteTarget::listen() {
  const auto identify = [this](const net::HttpRequest& request, net::HttpReply reply) {
    if (peer::parse_id(request.query_value("id")) != id_) return reply.send(404, {}, {});
    reply.send(200, {}, std::string(control::kGreeting));
  };
  end_.server().add_http({.path = control::kSessionPath, .handler = identify});
  const bool given = !options_.listen_url.empty();
  const auto bound = end_.listen(given ? std::string(split_url(options_.listen_url).authority)
                                       : address_with_port(seen_host_, "0"),
                                 transport_options({.tls = split_url(options_.url).is_tls()}).tls);
  if (!bound && given) return Unexpected(bound.error());
  if (bound) port_ = split_host_port(*bound).port.value_or("0");
  return {};
}

Result<> RemoteTarget::open_session() {
  const std::string url =
      options_.url + control::kSessionPath + "?id=" + peer::id_text(id_) + "&port=" + port_;
  const MonoTime deadline = clock().now() + kBusyTimeout;
  for (;; pause(executor(), clock(), kBusyTimeout / 5)) {
    on_executor(executor(), [&] {
      control_ = std::make_shared<ControlClient>(
          *http_, url, [this](const control::Record& record) { receive(record); });
      control_->open();
    });
    const auto accepted = wait_until([this] { return control_->was_accepted(); }, kSessionTimeout);
    if (accepted) return {};
    if (clock().now() > deadline || !on_rig(*this, [this] { return control_->is_busy(); }))
      return Unexpected(accepted.error());
  }
}

Result<> RemoteTarget::connect_streams() {
  const auto attached = [](const Usage& now) {
    return now.sender[control::kStreamsAttached] + now.receiver[control::kStreamsAttached];
  };
  TRUSS_ASSIGN(const Usage before, usage());
  on_executor(executor(), [this] { end_.connect(control::kListenerId, {options_.url}); });
  for (;;) {
    TRUSS_ASSIGN(const Usage now, usage());
    // Both ends count each stream. There are two streams, or four if the listener has connected
    // back.
    if (attached(now) - attached(before) >= (*called_back_ ? 4U : 2U)) return {};
    if (now.time - before.time > kSessionTimeout)
      return fail(Code::kUnavailable, subject() + ": the streams did not connect within 15 s");
  }
}

Result<> RemoteTarget::reconnect() {
  on_executor(executor(), [this] { end_.disconnect(); });
  return connect_streams();
}

void RemoteTarget::keep_alive() {
  if (control_->ended()) return end_.disconnect();
  control_->send({.kind = control::Kind::kPing});
  executor().post_at(clock().now() + control::kPingInterval, [this] { keep_alive(); });
}

void RemoteTarget::turn(Direction direction) {
  on_executor(executor(), [&] { direction_ = direction; });
}

/// The receiver opens a stream, and the sender opens all other connections. If the listener cannot
/// connect back, only the channels that this host opens are available.
bool RemoteTarget::carries(Channel channel) const {
  const bool stream = channel == Channel::kMessage || channel == Channel::kMsgApp;
  return *called_back_ || stream == (direction_ == Direction::kInbound);
}

std::string RemoteTarget::call_back_problem() const {
  if (*called_back_) return {};
  const std::string cause = port_ == "0" ? "this host, which is behind NAT at " + seen_host_
                                         : address_with_port(seen_host_, port_);
  return "the listener cannot connect back to " + cause +
         ", so each channel was tested in only one direction; members must connect both ways, so "
         "open or forward a port, and give it with --listen";
}

Result<> RemoteTarget::status() {
  if (!go_on_()) return fail(Code::kCanceled, "interrupted");
  if (!on_rig(*this, [this] { return control_->ended(); })) return {};
  const Suggestion again = tool::suggest(tool::typed_with({}));
  return on_rig(*this, [&]() -> Result<> {
    if (control_->is_busy()) {
      return fail(Code::kUnavailable,
                  subject() + " is busy with a measurement from " +
                      truss::quoted(control_->other_client()) + "; try again when that has ended",
                  again);
    }
    return fail(Code::kUnavailable,
                subject() + ": lost the listener, which " +
                    (control_->timed_out() ? "was silent for 20 s" : "closed the connection") +
                    "; check the link and `peerbench serve`, and measure again",
                again);
  });
}

Result<bool> RemoteTarget::wait_until(const std::function<bool()>& done, Duration limit) {
  for (const MonoTime start = clock().now(); !on_rig(*this, done);) {
    TRUSS_TRY(status());
    if (clock().now() - start > limit) return false;
    pause(executor(), clock(), kSessionPoll);
  }
  return true;
}

Result<RemoteTarget::Usage> RemoteTarget::usage() {
  std::optional<Usage> out;
  const std::uint64_t line = open_line([&](std::uint64_t, MonoTime at) {
    out = Usage{end_.counters(), far_counters_, at};
    if (direction_ == Direction::kInbound) std::swap(out->sender, out->receiver);
  });
  bool asked = false;
  const auto waited = wait_until(
      [&] {
        asked =
            asked || control_->send({.kind = control::Kind::kCount, .number = number_of(line, 0)});
        return out.has_value();
      },
      4 * kSessionTimeout);
  on_executor(executor(), [&] { close_line(line); });
  if (!waited) return Unexpected(waited.error());
  if (!out) return fail(Code::kUnavailable, subject() + ": the listener is more than 60 s behind");
  dropped_ = out->sender[control::kDropped];
  return *out;
}

void RemoteTarget::send(Channel channel, std::uint64_t line, std::uint64_t index,
                        std::size_t payload_bytes) {
  const std::uint64_t number = number_of(line, index);
  // Without a connection for the channel, a ping on the control connection replaces the message.
  if (!carries(channel)) {
    control_->send({.kind = control::Kind::kPing, .number = number});
  } else if (direction_ == Direction::kInbound) {
    control_->send({control::Kind::kSend, channel, payload_bytes, number});
  } else {
    end_.send(channel, number, payload_bytes);
  }
}

void RemoteTarget::send_snapshot(std::uint64_t bytes, std::function<void(bool)> done) {
  snapshot_done_ = std::move(done);
  send(Channel::kSnapshot, 0, 0, bytes);
}

void RemoteTarget::receive(const control::Record& record) {
  using control::Kind;
  if (record.kind == Kind::kArrived) lines_.arrived(record.number, clock().now());
  if (record.kind == Kind::kCounter) far_counters_[record.size] = record.number;
  if (record.kind == Kind::kSnapshotSent) snapshot_sent(record.number == 1);
  if (record.kind == Kind::kCalledBack && !called_back_) called_back_ = record.number == 1;
}

}  // namespace truss::peertool
