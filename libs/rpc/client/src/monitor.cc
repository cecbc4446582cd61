#include "monitor.h"

#include <utility>

#include "codec.h"
#include "truss/client/endpoint.h"
#include "truss/client/error_kind.h"

namespace truss::client {
namespace {

constexpr Duration kProbeInterval = std::chrono::seconds(1);

/// An empty transaction needs no permission, disk or quorum, and a proxy forwards it.
Request probe_request(bool needs_leader) {
  return {.path = kTxnPath, .with_token = false, .needs_leader = needs_leader};
}

}  // namespace

/// An idle stream whose end reveals that the probed connection takes no more requests.
struct Monitor::Sentinel final : net::ClientStreamHandler {
  explicit Sentinel(Monitor& owner) : monitor(owner) {}
  void on_message(SharedBytes) override {}
  void on_done(const Error&, const net::Metadata&) override {
    if (monitor.sentinel_.get() != this) return;
    if (monitor.is_verified()) monitor.health_ = Health::kUnknown;
    monitor.sentinel_.reset();
  }

  Monitor& monitor;
  net::ClientStream stream;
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
    return drop_sentinel();
  }
  loop_.after(kProbeInterval, [this] { tick(); });
  probe();
}

void Monitor::probe(bool may_repeat) {
  if (std::exchange(probing_, true)) return;
  Duration timeout = times_.failed;
  if (sentinel_ == nullptr) {
    timeout += times_.connect;
    sentinel_ = std::make_shared<Sentinel>(*this);
    net::CallOptions options;
    options.ends_on_goaway = true;
    sentinel_->stream = link_.open(kWatchPath, sentinel_, options);
  }
  late_timer_ = loop_.after(times_.late, [this] {
    late_ = probing_;
    changed_();
  });
  link_.send(probe_request(true), timeout, [=, this](const Result<SharedBytes>& response) {
    // The last response of a connection says nothing about the next connection.
    if (response && sentinel_ == nullptr && may_repeat) {
      loop_.thread().cancel(late_timer_);
      probing_ = false;
      return probe(false);
    }
    const bool rejected = !response && !is_transport_error(response.error()) &&
                          response.error().code != Code::kDeadlineExceeded;
    if (rejected) return identify(response.error());
    finish_probe(response, Health::kReady, {});
  });
}

/// Gets the cluster ID of a member that has rejected the probe. A learner rejects every
/// transaction, and so does etcd 3.4 when its database exceeds the quota.
void Monitor::identify(const Error& rejection) {
  Request request = kind_of(rejection) == ErrorKind::kNoLeader
                        ? probe_request(false)
                        : Request{"/etcdserverpb.Maintenance/Status"};
  request.deadline = loop_.now() + times_.failed;
  link_.call(request, [this, rejection](const Result<SharedBytes>& response) {
    finish_probe(response, is_transient(rejection) ? Health::kLimited : Health::kReady, rejection);
  });
}

void Monitor::finish_probe(const Result<SharedBytes>& response, Health health, Error reason) {
  loop_.thread().cancel(late_timer_);
  probing_ = late_ = false;
  if (!response)
    return report(Health::kFailed, health == Health::kLimited ? reason : response.error());
  const Result<> same = identity_.check_cluster(link_.endpoint(), response->view());
  if (!same) return report(Health::kFailed, same.error());
  report(health, std::move(reason));
}

void Monitor::report(Health health, Error reason) {
  health_ = health;
  reason_ = std::move(reason);
  reported_at_ = loop_.now();
  failures_ = health == Health::kReady ? 0 : failures_ + 1;
  if (health != Health::kReady) loop_.after(retry_pause(failures_), changed_);
  if (health == Health::kFailed) {
    for (auto& held : holds_) held.second.cancel();
    // The channel pings and closes a silent connection only while a stream is open on it.
    if (reason_.code != Code::kDeadlineExceeded) drop_sentinel();
  }
  changed_();
}

void Monitor::drop_sentinel() {
  if (const auto sentinel = std::exchange(sentinel_, nullptr)) sentinel->stream.cancel();
}

Error Monitor::reason() const {
  if (health_ == Health::kUnknown || health_ == Health::kReady)
    return {Code::kUnavailable, link_.endpoint() + ": timed out waiting for a response"};
  if (reason_.message.find(dial_address(link_.endpoint())) != std::string::npos) return reason_;
  return fail(link_.endpoint(), reason_).value();
}

}  // namespace truss::client
