#include "monitor.h"

#include <utility>

#include "codec.h"
#include "truss/client/endpoint.h"
#include "truss/client/error_kind.h"
#include "truss/net/connection_observer.h"

namespace truss::client {
namespace {

constexpr Duration kProbeInterval = std::chrono::seconds(1);
constexpr std::size_t kMaxCandidates = 6;
/// A load balancer may still have members of the right cluster, so one response proves nothing.
constexpr std::uint64_t kForeignProbes = 8;
/// A connection has fewer stream IDs than this. With TLS, etcd 3.7 announces it to mean no limit.
constexpr std::uint32_t kNoStreamLimit = INT32_MAX;

/// An empty transaction needs no permission, disk or quorum, and a proxy forwards it.
Request probe_request(bool needs_leader) {
  return {.path = kTxnPath, .with_token = false, .needs_leader = needs_leader};
}

}  // namespace

/// An idle stream whose end reveals that the probed connection takes no more requests.
struct Monitor::Sentinel final : net::ConnectionObserver {
  explicit Sentinel(Monitor& owner) : monitor(owner) {}
  void on_message(SharedBytes) override {}
  void on_activity() override {
    if (monitor.probing_ && monitor.sentinel_.get() == this)
      monitor.quiet_since_ = monitor.loop_.now();
  }
  void on_done(const Error&, const net::Metadata&) override {
    ended = true;
    if (monitor.sentinel_.get() != this) return;
    if (monitor.is_verified()) monitor.health_ = Health::kUnknown;
    monitor.sentinel_.reset();
  }

  Monitor& monitor;
  net::ClientStream stream;
  bool ended = false;
};

Monitor::Monitor(Loop& loop, Identity& identity, Link& link, Times times,
                 std::function<void()> changed)
    : loop_(loop), identity_(identity), link_(link), times_(times), changed_(std::move(changed)) {}

void Monitor::demand() {
  demanded_ = true;
  if (!std::exchange(ticking_, true)) loop_.after(kProbeInterval, [this] { tick(); });
  if (health_ == Health::kReady) return;
  if (health_ == Health::kUnknown || loop_.now() >= reported_at_ + retry_pause(failures_)) probe();
}

std::uint64_t Monitor::hold(net::ClientStream stream) {
  holds_.emplace(++last_hold_, std::move(stream));
  demand();
  return last_hold_;
}

void Monitor::tick() {
  ticking_ = std::exchange(demanded_, false) || probing_ || !holds_.empty();
  if (!ticking_) {
    health_ = Health::kUnknown;
    failures_ = foreign_ = 0;
    // HAProxy and nginx, which limit streams, do not pass on etcd's GOAWAY, so the sentinel would
    // delay its graceful stop. Elsewhere it stays, because etcd's metrics count each cancellation.
    if (link_.main_channel().stream_limit() < kNoStreamLimit) drop_sentinel();
    return;
  }
  loop_.after(kProbeInterval, [this] { tick(); });
  probe();
}

void Monitor::probe(bool may_repeat) {
  if (std::exchange(probing_, true)) return;
  if (needs_replacement()) {
    if (health_ != Health::kFailed) ++replacements_;
    replace_connection();
  }
  Duration timeout = times_.failed;
  if (sentinel_ == nullptr) {
    timeout += times_.connect;
    sentinel_ = open_sentinel(link_.main_channel());
  }
  time_probe();
  link_.send(probe_request(true), timeout,
             [this, may_repeat, number = ended_probes_](const Result<SharedBytes>& response) {
               if (number != ended_probes_) return;
               // The last response of a connection says nothing about the next connection.
               if (response && sentinel_ == nullptr && may_repeat) {
                 end_probe();
                 return probe(false);
               }
               const bool rejected = !response && !is_transport_error(response.error()) &&
                                     response.error().code != Code::kDeadlineExceeded;
               if (rejected) return identify(response.error());
               finish_probe(response, Health::kReady, {});
             });
}

void Monitor::time_probe() {
  late_timer_ = loop_.after(times_.late, [this] {
    late_ = probing_;
    changed_();
  });
  probed_at_ = quiet_since_ = loop_.now();
  // This delay only saves connections. It does not decide which address is used.
  probe_candidates_after(std::max({times_.late, 2 * probe_time_, retry_pause(1)}), probed_at_);
}

void Monitor::probe_candidates_after(Duration silence, MonoTime from) {
  silence_timer_ = loop_.after(from + silence - loop_.now(), [=, this, number = ended_probes_] {
    if (number != ended_probes_) return;
    if (quiet_since_ > from) return probe_candidates_after(silence, quiet_since_);
    while (candidates_.size() < std::min(link_.other_addresses(), kMaxCandidates))
      candidates_.push_back({&link_.add_spare(candidates_.size() + 1)});
    for (std::size_t index = 0; index < candidates_.size(); ++index) probe_candidate(index);
    probe_candidates_after(silence, loop_.now());
  });
}

/// A candidate wins if it is ready before the main connection has received another byte. A probe
/// can wait behind a large response, and a second copy of that read would share the bandwidth.
void Monitor::probe_candidate(std::size_t index) {
  Candidate& candidate = candidates_[index];
  if (std::exchange(candidate.probing, true)) return;
  if (candidate.sentinel == nullptr || candidate.sentinel->ended)
    candidate.sentinel = open_sentinel(*candidate.channel);
  const auto done = [this, index, sent = loop_.now(),
                     number = ended_probes_](const Result<SharedBytes>& response) {
    if (number != ended_probes_) return;
    Candidate& probed = candidates_[index];
    probed.probing = false;
    if (!response || probed.sentinel->ended || quiet_since_ > sent) return;
    if (!identity_.check_cluster(link_.endpoint(), response->view())) return;
    net::Channel& former = link_.main_channel();
    drop_sentinel();
    link_.promote(*probed.channel);
    sentinel_ = probed.sentinel;
    probed_at_ = sent;
    follow_former(former, last_hold_);
    finish_probe(response, Health::kReady, {});
  };
  link_.send(*candidate.channel, probe_request(true), times_.failed + times_.connect, done);
}

/// The member of a former main channel may only have been slow, so it keeps its calls, and keeps
/// its watches until it fails a probe. The channel closes after its last call.
void Monitor::follow_former(net::Channel& channel, std::uint64_t last_hold) {
  if (!channel.has_calls()) return link_.drop_spare(channel);
  link_.send(channel, probe_request(false), times_.failed,
             [=, this, &channel](const Result<SharedBytes>& response) {
               if (!response && is_transient(response.error())) cancel_holds(last_hold);
               loop_.after(kProbeInterval,
                           [=, this, &channel] { follow_former(channel, last_hold); });
             });
}

void Monitor::end_probe() {
  loop_.thread().cancel(late_timer_);
  loop_.thread().cancel(silence_timer_);
  probing_ = false;
  ++ended_probes_;
  for (const Candidate& candidate : std::exchange(candidates_, {}))
    link_.drop_spare(*candidate.channel);
}

bool Monitor::needs_replacement() const {
  if (!unready_since_) return false;
  return health_ == Health::kFailed ||
         loop_.now() >= *unready_since_ + replacement_delay(replacements_);
}

void Monitor::replace_connection() {
  drop_sentinel();
  link_.replace_connection();
  unready_since_.reset();
  if (is_verified()) health_ = Health::kUnknown;
}

void Monitor::cancel_holds(std::uint64_t last) {
  for (auto& [number, stream] : holds_) {
    if (number <= last) stream.cancel();
  }
}

bool Monitor::is_foreign() const { return foreign_ >= kForeignProbes + link_.other_addresses(); }

/// Gets the cluster ID of a member that has rejected the probe. A learner rejects every
/// transaction, and so does etcd 3.4 when its database exceeds the quota.
void Monitor::identify(const Error& rejection) {
  Request request = kind_of(rejection) == ErrorKind::kNoLeader
                        ? probe_request(false)
                        : Request{"/etcdserverpb.Maintenance/Status"};
  request.deadline = loop_.now() + times_.failed;
  link_.call(request, [this, rejection,
                       number = ended_probes_](const Result<SharedBytes>& response) {
    if (number != ended_probes_) return;
    finish_probe(response, is_transient(rejection) ? Health::kLimited : Health::kReady, rejection);
  });
}

void Monitor::finish_probe(const Result<SharedBytes>& response, Health health, Error reason) {
  end_probe();
  late_ = false;
  probe_time_ = response ? loop_.now() - probed_at_ : Duration::zero();
  if (!response)
    return report(Health::kFailed, health == Health::kLimited ? reason : response.error());
  const Result<> same = identity_.check_cluster(link_.endpoint(), response->view());
  foreign_ = same ? 0 : foreign_ + 1;
  if (!same) return report(Health::kFailed, same.error());
  report(health, std::move(reason));
}

void Monitor::report(Health health, Error reason) {
  health_ = health;
  reason_ = std::move(reason);
  reported_at_ = loop_.now();
  failures_ = health == Health::kReady ? 0 : failures_ + 1;
  if (health == Health::kReady) {
    replacements_ = 0;
    unready_since_.reset();
  } else {
    unready_since_ = unready_since_.value_or(reported_at_);
    loop_.after(retry_pause(failures_), changed_);
  }
  if (health == Health::kFailed) {
    cancel_holds(last_hold_);
    drop_sentinel();
  }
  changed_();
}

std::shared_ptr<Monitor::Sentinel> Monitor::open_sentinel(net::Channel& channel) {
  auto sentinel = std::make_shared<Sentinel>(*this);
  net::CallOptions options;
  options.ends_on_goaway = true;
  sentinel->stream = channel.open(kWatchPath, sentinel, options);
  return sentinel;
}

void Monitor::drop_sentinel() {
  if (const auto sentinel = std::exchange(sentinel_, nullptr)) sentinel->stream.cancel();
}

Error Monitor::reason() const {
  if (!has_failures())
    return {Code::kUnavailable, link_.endpoint() + ": timed out waiting for a response"};
  if (reason_.message.find(dial_address(link_.endpoint())) != std::string::npos) return reason_;
  return fail(link_.endpoint(), reason_).error();
}

}  // namespace truss::client
