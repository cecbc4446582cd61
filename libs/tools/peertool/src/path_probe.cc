#include "path_probe.h"

#include <algorithm>
#include <deque>

#include "drive.h"
#include "getter.h"
#include "path_verdict.h"
#include "truss/net/connection_failure.h"

// Measures the network path to a running member without saturating it for long. A "burst" is one
// padded request (outbound) or one large response (inbound). PathProbe::run() has three steps:
// 1. Small requests measure the round trip.
// 2. In each direction, climb() doubles the burst size until the link delays or drops the bursts.
//    Delayed bursts give the bandwidth. If none is delayed, `bytes_per_second` stays 0.
// 3. count_losses() sends smaller bursts with pauses, and counts the lost packets.
namespace truss::peertool {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kFirstBurstBytes = 896;  // With its headers, this fits into any packet.
constexpr std::uint64_t kJumboBurstBytes = 14U << 10;
/// After this many consecutive slow bursts, a shorter delay is enough to show saturation. This is
/// also the number of small requests that measure the round trip.
constexpr int kSlowBursts = 5;
constexpr int kBurstsPerSize = 8;
constexpr int kMaxRepeats = 40;
/// The largest burst is repeated up to this total, to use up the allowance of a rate limiter.
constexpr std::uint64_t kSustainedBytes = 8U << 20;
constexpr Duration kMinSustainedTime = 2s;
constexpr int kTimeoutsInARow = 3;
constexpr int kLossRequests = 300;

/// Thread: one.
class PathProbe {
 public:
  PathProbe(ProbedPath& path, Duration duration, PeerFindings& out)
      : path_(path), duration_(duration), out_(out) {}

  void run() {
    for (int i = 0; i < kSlowBursts; ++i) {
      if (const auto small = exchange(0, 0)) round_trip_ = std::min(round_trip_, small->took);
    }
    climb(false, out_.outbound);
    if (out_.outbound.blocked_bytes == 0) climb(true, out_.inbound);
    // The requests for large responses are large too, so a slow outbound path can look like a slow
    // inbound path. The outbound path is measured again, because its rate limiter may have only
    // just taken effect. An inbound rate that the outbound limit can explain is then discarded.
    if (out_.inbound.bytes_per_second > 0 && out_.outbound.bytes_per_second == 0)
      climb(false, out_.outbound);
    if (const double outbound = out_.outbound.bytes_per_second;
        outbound > 0 && out_.inbound.bytes_per_second > outbound * kResponseFactor / 3)
      out_.inbound.bytes_per_second = 0;
    if (out_.outbound.blocked_bytes + out_.inbound.blocked_bytes == 0) count_losses();
  }

 private:
  /// Sends one request and counts it. Ends the test after a cancellation, after too many failures,
  /// or if a proxy rejects padded requests.
  Result<ProbedPath::Exchange> exchange(std::uint64_t out_bytes, std::uint64_t in_bytes) {
    if (over_) return fail(Code::kCanceled, "the test has ended");
    auto result = path_.exchange(out_bytes, in_bytes);
    ++out_.sent;
    if (result) {
      elapsed_ += result->delay + result->took;
    } else if (result.error().code == Code::kUnimplemented) {
      over_ = true;
    } else {
      out_.error = result.error();
      ++out_.failed;
      over_ = ++failures_ > 2 * kTimeoutsInARow || result.error().code == Code::kCanceled;
    }
    return result;
  }

  /// Leaves the link idle for most of the time. The rest stays below TCP's retransmission timeout,
  /// after which the congestion window would start over.
  void rest_after(Duration took) {
    const Duration rest = std::clamp<Duration>(3 * (took - round_trip_), 10ms, 150ms);
    path_.rest(rest);
    elapsed_ += rest;
  }

  static Duration adequate_time(std::uint64_t bytes) {
    return std::chrono::duration_cast<Duration>(
        1s * (static_cast<double>(bytes) / kAdequateBytesPerSecond));
  }
  Result<ProbedPath::Exchange> send_burst(bool inbound, std::uint64_t bytes) {
    return inbound ? exchange(0, bytes) : exchange(bytes, 0);
  }

  void climb(bool inbound, PathFindings& found) {
    std::uint64_t bytes = kFirstBurstBytes;
    while (passes_quickly(inbound, bytes, found) && bytes < kMaxBurstBytes) bytes *= 2;
    if (found.bytes_per_second > 0) confirm(inbound, bytes / 2, found);
  }

  /// Checks a measured rate with smaller bursts, and discards it if they are 8 times as fast. On a
  /// fast link with a short queue, each large burst may lose its tail and wait for TCP's timer.
  void confirm(bool inbound, std::uint64_t bytes, PathFindings& found) {
    elapsed_ = {};
    int bursts = 0;
    for (; bursts < kMaxRepeats && elapsed_ < 500ms; ++bursts) {
      if (!send_burst(inbound, bytes)) return;
    }
    const double rate = bursts * static_cast<double>(bytes) / in_seconds(elapsed_);
    found.offered_bytes_per_second = std::max(found.offered_bytes_per_second, rate);
    found.bytes_per_second =
        rate < 8 * found.bytes_per_second ? std::max(found.bytes_per_second, rate) : 0;
  }

  bool repeated_enough(std::uint64_t bytes, const PathFindings& found) const {
    if (bytes < kMaxBurstBytes)
      return found.total_bytes >= kBurstsPerSize * bytes || elapsed_ > 150ms;
    return found.total_bytes >= kSustainedBytes ||
           elapsed_ > std::max(duration_, kMinSustainedTime);
  }

  /// Repeats bursts of one size, and returns whether a larger size may be tried. If the link delays
  /// all bursts, this function sets `bytes_per_second` and returns false. A busy CPU, a lost packet
  /// or slow start delays only single bursts. There are no pauses, so that a rate limiter's burst
  /// allowance runs out early.
  bool passes_quickly(bool inbound, std::uint64_t bytes, PathFindings& found) {
    // TCP's window or its pacing may spread a burst over one more round trip.
    const Duration allowed = (bytes < kMaxBurstBytes ? 50ms : adequate_time(bytes)) + round_trip_;
    std::deque<Duration> recent;
    Duration last_quick = elapsed_ = {};
    Duration first_slow{};
    found.total_bytes = 0;
    for (int slow = 0, timeouts = 0; !over_;) {
      const auto burst = send_burst(inbound, bytes);
      if (!burst) {
        // The small request also opens a new connection.
        if (exchange(0, 0) && burst.error().code == Code::kDeadlineExceeded) ++timeouts;
        slow = 0;  // A rate limiter has saved up an allowance during the timeout.
        if (timeouts < kTimeoutsInARow) continue;
        if (found.total_bytes == 0 && bytes <= kJumboBurstBytes) found.blocked_bytes = bytes;
        return false;
      }
      if (inbound && burst->received_bytes < bytes) return false;
      const Duration sending = std::max<Duration>(burst->took - round_trip_, 1ms);
      slow = sending < allowed ? 0 : slow + 1;
      if (slow == 0) last_quick = elapsed_;
      if (slow == 1) first_slow = elapsed_;
      // The link is saturated if consecutive bursts have been slow for 0.5 s plus ten round trips.
      // Fewer than kSlowBursts suffice after 2 s, because more would disturb the member.
      const bool saturated =
          slow > 1 && elapsed_ - last_quick > (slow < kSlowBursts ? 2s : 500ms) + 10 * round_trip_;
      recent.push_front(sending);
      // `recent` holds the latest sending times, whose minimum gives the peak rate. After
      // saturation it excludes the first slow burst, which may have used the rest of the limiter's
      // allowance.
      while (std::ssize(recent) > (saturated ? slow - 1 : std::max(slow, kMaxRepeats)))
        recent.pop_back();
      const auto size = static_cast<double>(bytes);
      found.passed_bytes = bytes;
      found.total_bytes += bytes;
      found.total_time = elapsed_;
      found.burst_bytes_per_second = size / in_seconds(std::ranges::min(recent));
      found.offered_bytes_per_second = size / in_seconds(std::ranges::min(recent) + round_trip_);
      if (saturated) {
        // The round trips count too, because a rate limiter renews its allowance during them.
        found.bytes_per_second = (slow - 1) * size / in_seconds(elapsed_ - first_slow);
        return false;
      }
      if (slow == 0 && repeated_enough(bytes, found)) return true;
    }
    return false;
  }

  /// Counts the lost packets in both directions. The requests are too small to overflow a queue
  /// themselves. A lost outbound packet is retransmitted by this host, and a lost inbound packet
  /// makes later ones arrive out of order.
  void count_losses() {
    const auto size = [](const PathFindings& found) {
      return std::min(found.passed_bytes / 2, kJumboBurstBytes);
    };
    const TcpCounts before = path_.packets();
    TcpCounts now = before;
    elapsed_ = {};
    for (int i = 0; i < kLossRequests && !over_; ++i) {
      const std::uint64_t packets =
          std::min(now.sent - before.sent, now.received - before.received);
      // After the first lost packet, a larger sample is needed to distinguish chance from a real
      // problem.
      const bool suspect =
          now.retransmitted > before.retransmitted || out_.inbound.lost_packets > 0;
      if (elapsed_ > duration_ + (packets < (suspect ? 10 : 1) * kMinPacketsForLoss ? 10s : 0s))
        break;
      // The directions alternate, because a redirect of a request with a body closes the
      // connection.
      const auto done =
          i % 2 == 0 ? exchange(size(out_.outbound), 0) : exchange(0, size(out_.inbound));
      if (done) rest_after(done->took);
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
  const Duration duration_;
  PeerFindings& out_;
  Duration round_trip_ = 1h;
  Duration elapsed_{};
  int failures_ = 0;
  bool over_ = false;  ///< the test has ended, so no more requests are sent
};

/// Sends bursts to a member's peer port. An outbound burst is the body of a GET, which the member
/// ignores. No route of a peer port has a large response, so an inbound burst is a redirect: the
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
    // Each `&` returns as kResponseFactor bytes: once in the header, and as `&amp;` in the body.
    const std::string query(in_bytes / kResponseFactor, '&');
    net::HttpCall call =
        getter_.call(url_ + (query.empty() ? "/raft/probing" : "/raft//probing?" + query));
    while (padding_.size() < out_bytes) padding_ += static_cast<char>(random_.next());
    call.body = padding_.substr(0, out_bytes);
    const MonoTime start = clock_.now();
    const auto response = getter_.fetch(std::move(call));
    const Duration delay = start - std::exchange(ended_, clock_.now());
    if (!response) {
      Error error = response.error();
      std::erase(error.message, '&');
      return Unexpected(error);
    }
    if (response->status >= 400)
      return fail(Code::kUnimplemented, "a proxy rejects padded requests");
    return Exchange{ended_ - start, response->body.size() + response->header("location").size(),
                    delay};
  }
  void rest(Duration time) override {
    pause(getter_.thread(), clock_, time);
    ended_ = clock_.now();
  }
  TcpCounts packets() override { return meter_.sample(); }

 private:
  Clock& clock_;
  const Tick& tick_;
  const std::string url_;
  Getter getter_;
  TcpMeter meter_;
  SeededRandom random_{1};
  std::string padding_;
  MonoTime ended_ = clock_.now();
  double requests_ = 0;
};

}  // namespace

void probe_path(ProbedPath& path, Duration duration, PeerFindings& out) {
  PathProbe(path, duration, out).run();
}

void probe_member_path(Runtime& runtime, const DoctorOptions& options, const Tick& tick,
                       PeerFindings& out) {
  MemberPath path(runtime, options, tick, out.url);
  probe_path(path, options.duration, out);
}

/// Detects a link that drops large packets: TLS requests time out both before and after the port
/// has promptly rejected a small plaintext request.
bool handshake_stalls(Runtime& runtime, const std::string& url,
                      const std::shared_ptr<const net::TlsContext>& tls, Duration timeout) {
  if (!url.starts_with("https://")) return false;
  Getter getter(runtime, "path", timeout, {.tls = net::always(tls)});
  const auto stalls = [&] {
    const MonoTime start = runtime.clock().now();
    return !getter.fetch(getter.call(url + "/raft/probing")) &&
           runtime.clock().now() - start >= timeout;
  };
  if (!stalls()) return false;
  const auto plain =
      getter.fetch(getter.call("http" + url.substr(url.find(':')) + "/raft/probing"));
  const bool rejected = plain ? plain->status != 200
                              : (plain.error().code != Code::kDeadlineExceeded &&
                                 !net::is_dial_failure(net::connection_failure_of(plain.error())));
  return rejected && stalls();
}

}  // namespace truss::peertool
