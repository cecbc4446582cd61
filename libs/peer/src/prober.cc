#include "prober.h"

#include <chrono>

#include "truss/common/log_text.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

constexpr Duration kWatchHealthy = std::chrono::seconds(30);
constexpr Duration kWatchUnhealthy = std::chrono::seconds(5);
constexpr Duration kUnhealthyReminder = std::chrono::minutes(5);
constexpr Duration kMaxClockDifference = std::chrono::seconds(1);
/// A slow link must get below half of this time to count as fast again.
constexpr Duration kSlowRoundTrip = std::chrono::milliseconds(500);
constexpr int kProbesToConfirm = 3;

}  // namespace

Prober::Prober(std::shared_ptr<Context> context, raft::NodeId peer, const char* channel,
               net::HttpClient& client, std::shared_ptr<PeerUrls> urls,
               std::shared_ptr<Activity> activity)
    : context_(std::move(context)),
      peer_(peer),
      channel_(channel),
      client_(client),
      urls_(std::move(urls)),
      activity_(std::move(activity)) {}

void Prober::start() {
  probe();
  after(kWatchUnhealthy, &Prober::watch);
}

void Prober::after(Duration delay, void (Prober::*what)()) {
  context_->thread.post_at(context_->now() + delay, [weak = weak_from_this(), what] {
    const auto self = weak.lock();
    if (self && !self->stopped_ && !self->context_->stopped) ((*self).*what)();
  });
}

void Prober::probe() {
  const std::string url = urls_->current();
  net::HttpCall call;
  call.url = url + "/raft/probing";
  call.times.connect = context_->options.dial_timeout;
  call.times.whole = context_->options.probe_interval;
  call.max_response_bytes = 4u << 10;
  client_.fetch(std::move(call),
                on_thread(*context_, shared_from_this(),
                          [url, sent = context_->now()](Prober& self,
                                                        const Result<net::HttpResponse>& answer) {
                            if (!answer) self.urls_->failed(url);
                            self.answered(sent, answer);
                          }));
  after(context_->options.probe_interval, &Prober::probe);
}

void Prober::answered(MonoTime sent, const Result<net::HttpResponse>& answer) {
  if (!answer) return status_.record_failure(answer.error().message);
  if (answer->status != 200) {
    return status_.record_failure("the peer returned HTTP status " +
                                  std::to_string(answer->status));
  }
  const auto probe = parse_probe_json(answer->body);
  if (!probe) return status_.record_failure(probe.error().message);
  if (!probe->ok) return status_.record_failure("the peer's probe response has OK set to false");
  activity_->counts().round_trips.add(context_->now() - sent);
  status_.record(sent, context_->now(), context_->clock.wall(), *probe);
  note_round_trip(context_->now() - sent);
}

/// Only one of a peer's two probers reports, so that the log names the link once.
bool Prober::reports() const { return std::string_view(channel_) == "ROUND_TRIPPER_RAFT_MESSAGE"; }

void Prober::note_round_trip(Duration round_trip) {
  if (!reports()) return;
  const bool slow = round_trip >= (slow_ ? kSlowRoundTrip / 2 : kSlowRoundTrip);
  contrary_ = slow == slow_ ? 0 : contrary_ + 1;
  if (contrary_ < kProbesToConfirm) return;
  slow_ = slow;
  contrary_ = 0;
  const auto rounded = std::chrono::round<std::chrono::milliseconds>(round_trip);
  context_->logger.log(
      slow ? LogLevel::kWarn : LogLevel::kInfo,
      slow ? "slow link to a peer; check the network and the load of both members"
           : "the link to a peer is no longer slow",
      {{"remote-peer-id", id_text(peer_.value())}, {"rtt", duration_text(rounded)}});
}

void Prober::watch() {
  if (status_.healthy()) next_unhealthy_line_ = {};
  if (!status_.healthy()) {
    // The last probe may be older than the peer's return.
    const MonoTime active = activity_->since();
    const bool just_returned =
        active != MonoTime{} && context_->now() - active < 2 * context_->options.probe_interval;
    const bool is_news = reports() && !just_returned && context_->now() >= next_unhealthy_line_;
    if (is_news) next_unhealthy_line_ = context_->now() + kUnhealthyReminder;
    context_->logger.log(is_news ? LogLevel::kWarn : LogLevel::kDebug,
                         "prober detected unhealthy status",
                         {{"round-tripper-name", channel_},
                          {"remote-peer-id", id_text(peer_.value())},
                          {"error", status_.last_error()}});
  } else if (status_.clock_difference() > kMaxClockDifference) {
    context_->logger.warn("prober found high clock drift",
                          {{"round-tripper-name", channel_},
                           {"remote-peer-id", id_text(peer_.value())},
                           {"clock-drift", duration_text(status_.clock_difference())},
                           {"rtt", duration_text(status_.smoothed_rtt())}});
  }
  after(status_.healthy() ? kWatchHealthy : kWatchUnhealthy, &Prober::watch);
}

}  // namespace truss::peer
