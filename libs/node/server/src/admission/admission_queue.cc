#include "truss/server/admission_queue.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <list>
#include <mutex>
#include <vector>

#include "admission/fair_order.h"
#include "truss/server/errors.h"

/// Each request has a cost, its expected running time, and the budget limits the total cost of the
/// started requests. A "flow" is the requests of one client connection that have a similar cost.
///
/// A request starts in one of two ways. It starts "in turn" if the budget has space and no waiting
/// request precedes it in the fair order. It starts out of turn if its flow has nothing waiting and
/// stays within its own share of the budget. The fair order has two levels: State::order chooses
/// the client, and Client::order chooses one of that client's flows.
namespace truss::server {

struct AdmissionQueue::State {
  struct Waiting {
    Requester requester;
    Duration cost;
    std::size_t bytes;
    MonoTime since;
    Start start;
  };
  /// A flow exists while it has started or waiting requests, or is paused.
  struct Flow {
    std::uint64_t client = 0;
    Duration running{0};
    std::list<Waiting> waiting = {};
    std::size_t waiting_bytes = 0;
    bool paused = false;
  };
  /// A client exists while it has flows.
  struct Client {
    std::size_t flows = 0;
    FairOrder<FlowId> order;
  };

  Flow& open_flow(std::uint64_t client, FlowId id) {
    const auto [it, added] = flows.try_emplace(id, Flow{client});
    if (added) ++clients[client].flows;
    return it->second;
  }

  void close_if_idle(FlowId id, const Flow& flow) {
    if (flow.running > Duration{} || !flow.waiting.empty() || flow.paused) return;
    if (--clients.at(flow.client).flows == 0) clients.erase(flow.client);
    flows.erase(id);
  }

  /// Returns the number by which to divide a limit for the flow's share of it.
  std::size_t sharers(const Flow& flow) const {
    return clients.size() * clients.at(flow.client).flows;
  }

  /// Returns whether a request may start in turn. Requests that start out of turn may keep the
  /// budget full, so one request in turn is always allowed.
  bool has_room() const {
    return running_in_turn == 0 ||
           (running < budget && running_in_turn < max_running.value_or(SIZE_MAX));
  }

  Ticket::Hold start(FlowId id, Flow& flow, Duration cost, bool in_turn) {
    flow.running += cost;
    running += cost;
    running_in_turn += in_turn ? 1 : 0;
    return {id, cost, generation, in_turn};
  }

  void charge(FlowId id, const Flow& flow, Duration cost) {
    clients.at(flow.client).order.charge(id, cost);
    order.charge(flow.client, cost);
  }

  /// Updates both levels of the fair order after the flow's first request has changed.
  void reorder(FlowId id, const Flow& flow) {
    FairOrder<FlowId>& own = clients.at(flow.client).order;
    flow.waiting.empty() || flow.paused ? own.erase(id) : own.set(id, flow.waiting.front().cost);
    own.empty() ? order.erase(flow.client) : order.set(flow.client, own.first_cost());
  }

  Waiting take_first(FlowId id, Flow& flow) {
    Waiting first = std::move(flow.waiting.front());
    flow.waiting.pop_front();
    flow.waiting_bytes -= first.bytes;
    waiting_bytes -= first.bytes;
    --stats.queued;
    reorder(id, flow);
    return first;
  }

  /// The flows are sorted, because the order of a hash map would make simulations differ.
  std::vector<FlowId> flow_ids() const {
    std::vector<FlowId> ids;
    ids.reserve(flows.size());
    for (const auto& entry : flows) ids.push_back(entry.first);
    std::sort(ids.begin(), ids.end());
    return ids;
  }

  std::vector<Waiting> take_older_than(MonoTime limit) {
    std::vector<Waiting> taken;
    if (stats.queued == 0) return taken;
    for (const FlowId id : flow_ids()) {
      Flow& flow = flows.at(id);
      while (!flow.waiting.empty() && flow.waiting.front().since < limit) {
        taken.push_back(take_first(id, flow));
      }
      close_if_idle(id, flow);
    }
    return taken;
  }

  mutable std::mutex mutex;  // guards all below
  Duration budget{0};
  std::optional<std::size_t> max_running;
  Duration running{0};
  std::size_t running_in_turn = 0;
  std::size_t waiting_bytes = 0;
  std::uint32_t generation = 0;  ///< forget_running() advances it, which voids earlier tickets
  bool starting = false;         ///< a thread is in start_waiting()
  bool stopped = false;
  absl::flat_hash_map<FlowId, Flow> flows;
  absl::flat_hash_map<std::uint64_t, Client> clients;
  FairOrder<std::uint64_t> order;
  AdmissionStats stats;
};

AdmissionQueue::AdmissionQueue(Clock& clock, Duration budget,
                               std::optional<std::size_t> max_running)
    : clock_(clock), state_(std::make_unique<State>()) {
  state_->budget = budget;
  state_->max_running = max_running;
}

AdmissionQueue::~AdmissionQueue() { stop(); }

std::optional<AdmissionQueue::Ticket::Hold> AdmissionQueue::try_start(const Requester& requester,
                                                                      Duration cost) {
  State& s = *state_;
  const FlowId id = flow_of(requester, cost);
  const std::lock_guard lock(s.mutex);
  if (s.stopped) return std::nullopt;
  State::Flow& flow = s.open_flow(requester.client, id);
  if (flow.waiting.empty() && !flow.paused) {
    if (s.order.empty() && s.has_room()) return s.start(id, flow, cost, true);
    const Duration share = s.budget / static_cast<Duration::rep>(s.sharers(flow));
    if (!s.max_running && flow.running + cost <= share) return s.start(id, flow, cost, false);
  }
  s.close_if_idle(id, flow);
  return std::nullopt;
}

void AdmissionQueue::enqueue(const Requester& requester, Duration cost, std::size_t bytes,
                             Start start) {
  State& s = *state_;
  const FlowId id = flow_of(requester, cost);
  const MonoTime now = clock_.now();
  std::unique_lock lock(s.mutex);
  if (s.stopped) {
    lock.unlock();
    return start(Unexpected(errors::stopped()));
  }
  State::Flow& flow = s.open_flow(requester.client, id);
  bytes += kBytesPerCall;
  if (s.waiting_bytes >= kMaxWaitingBytes &&
      flow.waiting_bytes + bytes > kMaxWaitingBytes / s.sharers(flow)) {
    ++s.stats.rejected;
    s.close_if_idle(id, flow);
    lock.unlock();
    return start(Unexpected(errors::too_many_requests()));
  }
  flow.waiting.push_back({requester, cost, bytes, now, std::move(start)});
  flow.waiting_bytes += bytes;
  s.waiting_bytes += bytes;
  ++s.stats.queued;
  if (flow.waiting.size() == 1) s.reorder(id, flow);
  start_waiting(lock);
}

void AdmissionQueue::release(const Ticket::Hold& hold, Duration took) {
  State& s = *state_;
  std::unique_lock lock(s.mutex);
  if (hold.generation != s.generation) return;
  State::Flow& flow = s.flows.at(hold.flow);
  flow.running -= hold.cost;
  s.running -= hold.cost;
  s.running_in_turn -= hold.in_turn ? 1 : 0;
  if (took > hold.cost) s.charge(hold.flow, flow, took - hold.cost);
  s.close_if_idle(hold.flow, flow);
  start_waiting(lock);
}

/// A request may finish inside its callback. Only one thread runs this loop, so that such requests
/// do not nest.
template <class Lock>
void AdmissionQueue::start_waiting(Lock& lock) {
  State& s = *state_;
  if (std::exchange(s.starting, true)) return;
  while (!s.order.empty() && s.has_room()) {
    const FlowId id = s.clients.at(s.order.first()).order.first();
    State::Flow& flow = s.flows.at(id);
    const MonoTime now = clock_.now();
    const bool wanted = !flow.waiting.front().requester.has_left(now);
    if (wanted) s.charge(id, flow, flow.waiting.front().cost);
    {
      State::Waiting next = s.take_first(id, flow);
      if (wanted) {
        const Ticket::Hold hold = s.start(id, flow, next.cost, true);
        ++s.stats.throttled;
        s.stats.throttled_time += now - next.since;
        lock.unlock();
        if (next.requester.throttled != nullptr) *next.requester.throttled += now - next.since;
        next.start(Ticket(*this, hold));
      } else {
        s.close_if_idle(id, flow);
        lock.unlock();
        next.start(Unexpected(errors::abandoned(next.requester, now)));
      }
    }
    lock.lock();
  }
  s.starting = false;
}

void AdmissionQueue::set_budget(Duration budget) {
  std::unique_lock lock(state_->mutex);
  state_->budget = budget;
  start_waiting(lock);
}

void AdmissionQueue::set_paused(std::uint64_t client, FlowId id, bool paused) {
  State& s = *state_;
  std::unique_lock lock(s.mutex);
  State::Flow& flow = s.open_flow(client, id);
  flow.paused = paused;
  s.reorder(id, flow);
  s.close_if_idle(id, flow);
  start_waiting(lock);
}

void AdmissionQueue::expire(Duration timeout) {
  std::unique_lock lock(state_->mutex);
  auto expired = state_->take_older_than(clock_.now() - timeout);
  lock.unlock();
  for (State::Waiting& request : expired) request.start(Unexpected(errors::timeout()));
}

void AdmissionQueue::forget_running() {
  State& s = *state_;
  std::unique_lock lock(s.mutex);
  ++s.generation;
  s.running = {};
  s.running_in_turn = 0;
  for (const FlowId id : s.flow_ids()) {
    State::Flow& flow = s.flows.at(id);
    flow.running = {};
    s.close_if_idle(id, flow);
  }
  start_waiting(lock);
}

void AdmissionQueue::stop() {
  std::unique_lock lock(state_->mutex);
  state_->stopped = true;
  auto dropped = state_->take_older_than(MonoTime::max());
  lock.unlock();
  for (State::Waiting& request : dropped) request.start(Unexpected(errors::stopped()));
}

AdmissionQueue::Load AdmissionQueue::load() const {
  const std::lock_guard lock(state_->mutex);
  return {state_->running, !state_->order.empty()};
}

AdmissionStats AdmissionQueue::stats() const {
  const std::lock_guard lock(state_->mutex);
  return state_->stats;
}

}  // namespace truss::server
