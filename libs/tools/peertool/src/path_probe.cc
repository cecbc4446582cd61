#include "path_probe.h"

#include <algorithm>

#include "drive.h"
#include "getter.h"

namespace truss::peertool {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kFirstBurstBytes = 896;  // With its headers, this fits into any packet.
/// Go's HTTP server closes a connection after 256 KiB of a body that the handler has not read.
constexpr std::uint64_t kLastBurstBytes = 224U << 10;
constexpr std::uint64_t kJumboBurstBytes = 14U << 10;
constexpr int kSlowBursts = 5;
constexpr int kTimeoutsInARow = 3;
constexpr int kLossRequests = 300;

/// Thread: one.
class PathProbe {
 public:
  PathProbe(ProbedPath& path, PeerFindings& out) : path_(path), out_(out) {}

  void run(Duration duration) {
    for (int i = 0; i < kSlowBursts; ++i) {
      if (const auto small = exchange(0, 0)) round_trip_ = std::min(round_trip_, small->took);
    }
    climb(false, out_.outbound);
    if (out_.outbound.blocked_bytes == 0) climb(true, out_.inbound);
    // The requests for large responses are large too, so a slow outbound path hides the other.
    if (out_.outbound.saturated &&
        out_.inbound.bytes_per_second > out_.outbound.bytes_per_second * kResponseFactor / 2)
      out_.inbound.saturated = false;
    if (out_.outbound.blocked_bytes + out_.inbound.blocked_bytes == 0) count_losses(duration);
  }

 private:
  /// Leaves the link idle for most of the time. The rest stays below TCP's retransmission timeout,
  /// after which the congestion window would start over.
  Result<ProbedPath::Exchange> exchange(std::uint64_t out_bytes, std::uint64_t in_bytes) {
    if (over_) return fail(Code::kCanceled, "the test has ended");
    auto result = path_.exchange(out_bytes, in_bytes);
    ++out_.sent;
    if (result) {
      const Duration rest = std::clamp<Duration>(3 * (result->took - round_trip_), 10ms, 150ms);
      path_.rest(rest);
      elapsed_ += result->took + rest;
    } else if (result.error().code == Code::kUnimplemented) {
      over_ = true;
    } else {
      out_.error = result.error().message;
      ++out_.failed;
      over_ = ++failures_ > 2 * kTimeoutsInARow || result.error().code == Code::kCanceled;
    }
    return result;
  }

  void climb(bool inbound, PathFindings& found) {
    for (std::uint64_t bytes = kFirstBurstBytes; bytes <= kLastBurstBytes; bytes *= 2) {
      if (!passes_quickly(inbound, bytes, found)) return;
    }
  }

  /// A busy CPU, a lost packet or slow start delays single bursts. Only a narrow link delays all.
  bool passes_quickly(bool inbound, std::uint64_t bytes, PathFindings& found) {
    double best = 0;
    bool quick = false;
    for (int arrived = 0, timeouts = 0; arrived < kSlowBursts && !over_;) {
      const auto burst = inbound ? exchange(0, bytes) : exchange(bytes, 0);
      if (!burst) {
        // The small request also opens a new connection.
        if (exchange(0, 0) && burst.error().code == Code::kDeadlineExceeded) ++timeouts;
        if (timeouts < kTimeoutsInARow) continue;
        if (arrived == 0 && bytes <= kJumboBurstBytes) found.blocked_bytes = bytes;
        return false;
      }
      if (inbound && burst->received_bytes < bytes) return false;
      const Duration sending = std::max<Duration>(burst->took - round_trip_, 1ms);
      best = std::max(best, static_cast<double>(bytes) / in_seconds(sending));
      found.passed_bytes = bytes;
      found.bytes_per_second = best;
      quick = quick || sending < 50ms + round_trip_;
      if (quick && bytes < kLastBurstBytes) return true;
      ++arrived;
    }
    found.saturated = !quick && !over_;
    return false;
  }

  /// These requests are too small to overflow a queue themselves. A lost outbound packet is
  /// retransmitted by this host, and a lost inbound packet makes later ones arrive out of order.
  void count_losses(Duration duration) {
    const auto size = [](const PathFindings& found) {
      return std::min(found.passed_bytes / 2, kJumboBurstBytes);
    };
    const TcpCounts before = path_.packets();
    TcpCounts now = before;
    elapsed_ = {};
    for (int i = 0; i < kLossRequests && !over_; ++i) {
      const std::uint64_t packets =
          std::min(now.sent - before.sent, now.received - before.received);
      // The first lost packet calls for a sample that can tell chance from a fault.
      const bool suspect =
          now.retransmitted > before.retransmitted || out_.inbound.lost_packets > 0;
      if (elapsed_ > duration + (packets < (suspect ? 10 : 1) * kMinPacketsForLoss ? 10s : 0s))
        break;
      // The directions alternate, because a redirect of a request with a body closes the
      // connection.
      static_cast<void>(i % 2 == 0 ? exchange(size(out_.outbound), 0)
                                   : exchange(0, size(out_.inbound)));
      const TcpCounts previous = std::exchange(now, path_.packets());
      if (now.out_of_order > previous.out_of_order) ++out_.inbound.lost_packets;
    }
    const std::uint64_t retransmitted = now.retransmitted - before.retransmitted;
    out_.outbound.lost_packets =
        retransmitted - std::min(retransmitted, now.duplicates - before.duplicates);
    out_.outbound.packets = now.sent - before.sent;
    out_.inbound.packets = now.received - before.received;
  }

  ProbedPath& path_;
  PeerFindings& out_;
  Duration round_trip_ = 1h;
  Duration elapsed_{};
  int failures_ = 0;
  bool over_ = false;
};

/// A member ignores the body of a GET. No route of a peer port has a large response, but the
/// redirect from an unclean path repeats the query in its header and, HTML-escaped, in its body.
/// Neither request reaches raft, the disk or the log.
class MemberPath final : public ProbedPath {
 public:
  MemberPath(Runtime& runtime, const DoctorOptions& options, const Tick& tick, std::string url)
      : clock_(runtime.clock()),
        tick_(tick),
        url_(std::move(url)),
        getter_(runtime, "path", options.timeout, {.tls = net::always(options.tls)}) {}

  Result<Exchange> exchange(std::uint64_t out_bytes, std::uint64_t in_bytes) override {
    if (tick_ && !tick_(std::min(1.0, ++requests_ / kLossRequests)))
      return fail(Code::kCanceled, "interrupted");
    const std::string query(in_bytes / kResponseFactor, '&');
    net::HttpCall call =
        getter_.call(url_ + (query.empty() ? "/raft/probing" : "/raft//probing?" + query));
    call.body.resize(out_bytes);
    std::ranges::generate(call.body, [this] { return static_cast<char>(random_.next()); });
    const MonoTime start = clock_.now();
    const auto response = getter_.fetch(std::move(call));
    if (!response) {
      std::string message = response.error().message;
      std::erase(message, '&');
      return fail(response.error().code, message);
    }
    if (response->status >= 400)
      return fail(Code::kUnimplemented, "a proxy rejects padded requests");
    return Exchange{clock_.now() - start,
                    response->body.size() + response->header("location").size()};
  }
  void rest(Duration time) override { pause(getter_.thread(), clock_, time); }
  TcpCounts packets() override { return meter_.sample(); }

 private:
  Clock& clock_;
  const Tick& tick_;
  const std::string url_;
  Getter getter_;
  TcpMeter meter_;
  SeededRandom random_{1};
  double requests_ = 0;
};

}  // namespace

void probe_path(ProbedPath& path, Duration duration, PeerFindings& out) {
  PathProbe(path, out).run(duration);
}

void probe_member_path(Runtime& runtime, const DoctorOptions& options, const Tick& tick,
                       PeerFindings& out) {
  MemberPath path(runtime, options, tick, out.url);
  probe_path(path, options.duration, out);
}

void probe_stalled_handshake(Runtime& runtime, const DoctorOptions& options, PeerFindings& out) {
  if (!out.url.starts_with("https://")) return;
  Getter getter(runtime, "path", options.timeout, {.tls = net::always(options.tls)});
  const auto stalls = [&](const std::string& url) {
    const MonoTime start = runtime.clock().now();
    return !getter.fetch(getter.call(url + "/raft/probing")) &&
           runtime.clock().now() - start >= options.timeout;
  };
  if (!stalls(out.url)) return;
  const auto plain =
      getter.fetch(getter.call("http" + out.url.substr(out.url.find(':')) + "/raft/probing"));
  const bool rejected = plain ? plain->status != 200
                              : (plain.error().code != Code::kDeadlineExceeded &&
                                 plain.error().message.find("dial") == std::string::npos);
  out.handshake_stalls = rejected && stalls(out.url);
}

}  // namespace truss::peertool
