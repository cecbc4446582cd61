#include "admission/write_admission.h"

#include <algorithm>
#include <vector>

#include "members/peer_poll.h"
#include "truss/common/coding.h"

namespace truss::server {
namespace {

constexpr Duration kAdmissionCheckInterval = std::chrono::milliseconds(100);
constexpr Duration kCheckAfterLoadFor = std::chrono::seconds(1);
/// A forwarded write can be lost, and then holds its budget until it times out. When nothing has
/// started for this long, the writes in flight no longer count.
constexpr Duration kPresumeLostAfter = std::chrono::milliseconds(300);
constexpr Duration kLinearizableReadCost = std::chrono::microseconds(5);

/// The response to kLightClientsTopic holds two weights, as big-endian nanoseconds.
constexpr std::size_t kWeightBytes = 8;

Duration load_weight(const char* bytes) {
  return std::max(Duration(static_cast<Duration::rep>(load_be64(bytes))), Duration{});
}

}  // namespace

void WriteAdmission::Permit::finish(bool succeeded) {
  if (timing_ && succeeded) {
    const AdmissionQueue::Load load = admission_.queue_.load();
    admission_.observe({.latency = admission_.member_.clock().now() - timing_->start,
                        .cost = timing_->cost,
                        .running = std::max(load.running, timing_->load.running),
                        .limited = load.has_waiting || timing_->load.has_waiting});
  }
  if (timing_) admission_.next_timing_ = 0;
  ticket_.finish();
}

WriteAdmission::WriteAdmission(ThisMember& member, Executor& executor)
    : member_(member), executor_(executor), queue_(member.clock(), WriteBudget().shared()) {}

void WriteAdmission::note_read(const Requester& requester) {
  note(requester, kLinearizableReadCost, member_.clock().now());
}

void WriteAdmission::note(const Requester& requester, Duration cost, MonoTime now) {
  const std::lock_guard lock(mutex_);
  clients_.note(requester.client, cost, now);
  flows_.note(static_cast<std::uint64_t>(flow_of(requester, cost)), cost, now);
}

std::optional<WriteAdmission::Permit::Timing> WriteAdmission::try_timing(Duration cost,
                                                                         MonoTime arrival) {
  Duration::rep next = next_timing_.load(std::memory_order_relaxed);
  if (arrival.time_since_epoch().count() < next) return std::nullopt;
  const MonoTime now = member_.clock().now();
  const MonoTime lost_at = now + member_.config.election_timeout;
  if (!next_timing_.compare_exchange_strong(next, lost_at.time_since_epoch().count()))
    return std::nullopt;
  return Permit::Timing{now, cost, queue_.load()};
}

void WriteAdmission::observe(const WriteBudget::Sample& sample) {
  {
    const std::lock_guard lock(mutex_);
    WriteBudget::Sample judged = sample;
    judged.limited = sample.limited && !alone_;
    budget_.observe(judged);
  }
  if (sample.limited) update_budget();
}

/// Two threads may set the budget in the wrong order. The next check corrects that.
void WriteAdmission::update_budget() {
  std::unique_lock lock(mutex_);
  const Duration budget = alone_ ? budget_.alone() : budget_.shared();
  lock.unlock();
  queue_.set_budget(budget);
}

/// The first check comes after an interval, so that the census has weighed the heavy client.
void WriteAdmission::begin_checks() {
  if (checking_.exchange(true)) return;
  const MonoTime now = member_.clock().now();
  executor_.post_at(now + kAdmissionCheckInterval, [this, now] {
    moved_at_ = busy_at_ = now;
    check();
  });
}

void WriteAdmission::check() {
  const MonoTime now = member_.clock().now();
  const AdmissionQueue::Load load = queue_.load();
  const std::uint64_t throttled = queue_.stats().throttled;
  const bool moved = std::exchange(throttled_before_, throttled) != throttled;
  std::unique_lock lock(mutex_);
  const WriteBudget budget = budget_;
  lock.unlock();

  if (moved || !load.has_waiting) moved_at_ = now;
  if (now - moved_at_ >= std::max(kPresumeLostAfter, 4 * budget.target())) queue_.forget_running();
  queue_.expire(member_.config.request_timeout());

  if (moved || load.has_waiting || load.running > budget.shared()) busy_at_ = now;
  if (now - busy_at_ < kCheckAfterLoadFor) {
    if (has_light_clients({})) {
      peers_.clear();
    } else {
      ask_peers();
    }
    decide();
    executor_.post_at(now + kAdmissionCheckInterval, [this] { check(); });
    return;
  }
  peers_.clear();
  lock.lock();
  alone_ = false;
  lock.unlock();
  update_budget();
  checking_ = false;
  if (queue_.load().has_waiting) begin_checks();
}

void WriteAdmission::ask_peers() {
  const auto question = [this](const std::string& url, auto reply) {
    member_.env.queries.repair(url, {member_.cluster, kLightClientsTopic, {}},
                               member_.config.election_timeout, std::move(reply));
  };
  for (const Member& peer : member_.other_members()) {
    if (std::exchange(peers_[peer.id].asked, true)) continue;
    PeerPoll<std::string>::begin(
        {peer}, question, [this, id = peer.id](std::vector<Result<std::string>> responses) {
          executor_.post(
              [this, id, response = std::move(responses.front())] { take_response(id, response); });
        });
  }
}

/// An etcd member cannot tell, so it is assumed to have light clients. A member that is down has
/// none.
void WriteAdmission::take_response(raft::NodeId peer, const Result<std::string>& response) {
  const auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  it->second = {};
  if (response && response->size() >= 2 * kWeightBytes) {
    it->second.lightest = {load_weight(response->data()),
                           load_weight(response->data() + kWeightBytes)};
  } else if (!response && response.error().code != Code::kNotFound) {
    it->second.lightest = {};
  }
  decide();
}

std::string WriteAdmission::report_lightest() const {
  const MonoTime now = member_.clock().now();
  std::string response(2 * kWeightBytes, '\0');
  const std::lock_guard lock(mutex_);
  store_be64(response.data(), static_cast<std::uint64_t>(clients_.extremes(now).lightest.count()));
  store_be64(response.data() + kWeightBytes,
             static_cast<std::uint64_t>(flows_.extremes(now).lightest.count()));
  return response;
}

bool WriteAdmission::has_light_clients(const Lightest& others) const {
  const MonoTime now = member_.clock().now();
  const auto is_uneven = [](const Census::Extremes& own, Duration lightest) {
    return std::min(own.lightest, lightest) <= own.heaviest / Census::kLightRatio;
  };
  const std::lock_guard lock(mutex_);
  return is_uneven(clients_.extremes(now), others.client) ||
         is_uneven(flows_.extremes(now), others.flow);
}

void WriteAdmission::decide() {
  Lightest others;
  for (const Member& member : member_.other_members()) {
    const Lightest& lightest = peers_[member.id].lightest;
    others = {std::min(others.client, lightest.client), std::min(others.flow, lightest.flow)};
  }
  const bool alone = !has_light_clients(others);
  {
    const std::lock_guard lock(mutex_);
    alone_ = alone;
  }
  update_budget();
}

}  // namespace truss::server
