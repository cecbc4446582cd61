// A read's cost is its estimated running time, which selects one of four cost classes: below 0.25
// ms, 2 ms, 16 ms, and above. run() waits in the AdmissionQueue of that class, whose budget limits
// the total cost of the admitted reads, and then runs the read in a ReadPool. A scan of the whole
// database waits in `scans_` instead. Client 0 (the member itself, or any client if fairness is
// off) never waits. A connection's reads are paused while it has too many large responses in
// `unsent_`.

#include "admission/read_admission.h"

#include <algorithm>

#include "admission/request_cost.h"

namespace truss::api {
namespace {

/// Small reads wait for at most about this much work on each CPU.
constexpr Duration kShortReadsBudget = std::chrono::milliseconds(1);
/// This bounds the number of reads that fit into a budget.
constexpr Duration kMinAdmittedCost = std::chrono::microseconds(1);
/// Every scan exceeds this budget, so one runs at a time.
constexpr Duration kOneReadBudget = std::chrono::nanoseconds(1);
/// All scans read the same database, so they have the same cost.
constexpr Duration kScanCost = std::chrono::seconds(1);
/// Nothing reports that a response was sent, so paused connections are checked this often.
constexpr Duration kUnsentCheckInterval = std::chrono::milliseconds(10);
/// The largest response of each cost class, according to response_cost(). When update_pause()
/// decides on a class, each response counts at most this much, so large responses do not hold back
/// smaller reads. The last class has no upper bound; its entry keeps a single response from pausing
/// a connection.
constexpr std::array<std::size_t, server::kCostClasses> kLargestResponseOfClass = {
    128 << 10, 1 << 20, 8 << 20, ReadAdmission::kMaxUnsentBytes / 2};

}  // namespace

ReadAdmission::ReadAdmission(Clock& clock, Executors executors, std::size_t cpus,
                             net::MemoryAccount& memory)
    : clock_(clock),
      executors_(executors),
      memory_(memory),
      queues_{{{clock, kShortReadsBudget * static_cast<Duration::rep>(cpus)},
               {clock, Duration::max(), cpus},
               {clock, Duration::max(), cpus}}},
      scans_(std::make_shared<server::AdmissionQueue>(clock, kOneReadBudget)) {}

/// Cost classes 0 and 1 share the queue and the pool of short reads.
server::AdmissionQueue& ReadAdmission::queue_of(int cost_class) {
  return queues_[static_cast<std::size_t>(std::max(cost_class - 1, 0))];
}

void ReadAdmission::update_budget(int cost_class) {
  if (cost_class <= 1 || !memory_.is_set()) return;
  memory_.note(0);
  queue_of(cost_class)
      .set_budget(response_cost(net::read_allowance(memory_.thresholds(), memory_.used())));
}

ReadPool& ReadAdmission::pool_of(Duration cost) const {
  const int cost_class = server::cost_class(cost);
  if (cost_class <= 1) return executors_.short_reads;
  return cost_class == 2 ? executors_.medium_reads : executors_.long_reads;
}

void ReadAdmission::place(Duration cost, Placement placement, Task task) {
  if (placement == Placement::kAnyThread) return post(cost, std::move(task));
  executor_of(cost).post(std::move(task));
}

/// The admission callback only posts the read, because the callback may run under `mutex_`.
void ReadAdmission::run(const server::Requester& requester, Duration cost, std::size_t bytes,
                        Read read, Placement placement) {
  if (requester.client == 0) {
    return place(cost, placement, [read = std::move(read)]() mutable { read({}); });
  }
  {
    const std::lock_guard lock(mutex_);
    forget_response(requester);
  }
  cost = std::max(cost, kMinAdmittedCost);
  if (cost <= kSmallRead) ++waiting_small_reads_;
  using Turn = Result<server::AdmissionQueue::Ticket>;
  update_budget(server::cost_class(cost));
  queue_of(server::cost_class(cost))
      .admit(requester, cost, bytes,
             [this, cost, placement, read = std::move(read)](Turn turn) mutable {
               if (cost <= kSmallRead) --waiting_small_reads_;
               const Duration work = turn ? cost : Duration{};
               place(work, placement,
                     [this, work, read = std::move(read), ticket = std::move(turn)]() mutable {
                       if (!ticket) return read(Unexpected(std::move(ticket).error()));
                       const MonoTime start = clock_.now();
                       read({});
                       update_budget(server::cost_class(work));
                       ticket->finish(clock_.now() - start);
                     });
             });
}

void ReadAdmission::run_scan(const server::Requester& requester, Done done,
                             absl::AnyInvocable<void(Done)> start) {
  if (requester.client == 0) return start(std::move(done));
  using Ticket = server::AdmissionQueue::Ticket;
  struct Turn {
    std::shared_ptr<server::AdmissionQueue> queue;
    Ticket ticket;
  };
  scans_->admit(
      requester, kScanCost, 0,
      [this, done = std::move(done), start = std::move(start)](Result<Ticket> ticket) mutable {
        if (!ticket) return done(Unexpected(std::move(ticket).error()));
        start([turn = Turn{scans_, *std::move(ticket)},
               respond = std::move(done)](Result<SharedBytes> response) mutable {
          respond(std::move(response));
          turn.ticket.finish();
        });
      });
}

void ReadAdmission::note_response(const server::Requester& requester, std::size_t bytes) {
  if (bytes <= kSmallResponseBytes || requester.client == 0) return;
  const Connection connection{requester.client, requester.connection};
  const std::lock_guard lock(mutex_);
  if (unsent_.size() >= sweep_at_) sweep();
  forget_response(requester);
  Unsent& unsent = unsent_[connection];
  unsent.responses.emplace_back(requester.gone, bytes);
  update_pause(connection, unsent);
}

/// Stops counting the call's previous response. A RangeStream requests its next chunk only when the
/// previous one has been sent. Calls are identified by the owner of `requester.gone`.
void ReadAdmission::forget_response(const server::Requester& requester) {
  const auto it = unsent_.find({requester.client, requester.connection});
  if (it == unsent_.end()) return;
  std::erase_if(it->second.responses, [&](const auto& response) {
    return !response.first.owner_before(requester.gone) &&
           !requester.gone.owner_before(response.first);
  });
}

/// Drops the responses of calls that have ended, and pauses or resumes each cost class of the
/// connection. The last class pauses first, so a timer repeats the check while that one is paused.
void ReadAdmission::update_pause(const Connection& connection, Unsent& unsent) {
  std::erase_if(unsent.responses, [](const auto& response) { return response.first.expired(); });
  const auto [client, id] = connection;
  for (int cost_class = 0; cost_class < server::kCostClasses; ++cost_class) {
    const auto index = static_cast<std::size_t>(cost_class);
    std::size_t bytes = 0;
    for (const auto& response : unsent.responses) {
      bytes += std::min(response.second, kLargestResponseOfClass[index]);
    }
    const bool paused = bytes >= kMaxUnsentBytes;
    if (std::exchange(unsent.paused[index], paused) != paused) {
      queue_of(cost_class).set_paused(client, server::flow_of(client, id, cost_class), paused);
    }
  }
  if (!unsent.paused.back() || std::exchange(sweep_scheduled_, true)) return;
  executors_.timers.post_at(clock_.now() + kUnsentCheckInterval, [this] {
    const std::lock_guard lock(mutex_);
    sweep_scheduled_ = false;
    sweep();
  });
}

/// Updates all connections, and forgets those without unsent responses.
void ReadAdmission::sweep() {
  for (auto& [connection, unsent] : unsent_) update_pause(connection, unsent);
  std::erase_if(unsent_, [](const auto& entry) { return entry.second.responses.empty(); });
  sweep_at_ = std::max<std::size_t>(64, 2 * unsent_.size());
}

void ReadAdmission::stop() {
  for (server::AdmissionQueue& queue : queues_) queue.stop();
  scans_->stop();
}

server::AdmissionStats ReadAdmission::stats() const {
  server::AdmissionStats sum = scans_->stats();
  for (const server::AdmissionQueue& queue : queues_) sum += queue.stats();
  return sum;
}

}  // namespace truss::api
