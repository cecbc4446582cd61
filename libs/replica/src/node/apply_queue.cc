#include "node/apply_queue.h"

#include <algorithm>
#include <utility>

#include "node/records.h"

namespace truss::replica {
namespace {

constexpr std::uint64_t kMaxBatchBytes = 2 << 20;
constexpr Duration kLongestDelay = std::chrono::milliseconds(10);

}  // namespace

void ApplyQueue::add(std::vector<raft::Entry> commands, std::vector<Calls::Number> reads,
                     raft::Index through, Urgency urgency) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  const auto charge = [this](Batch& batch, std::uint64_t bytes) {
    batch.bytes += bytes;
    bytes_ += bytes;
  };
  for (raft::Entry& command : commands) {
    Batch& batch = open_batch();
    charge(batch, weight_of(command));
    batch.through = command.index;
    batch.commands.push_back(std::move(command));
  }
  Batch& last = open_batch();
  charge(last, reads.size() * sizeof(Calls::Number));
  last.reads.append_range(reads);
  last.through = through;
  const bool is_large = bytes_ >= std::min(kMaxBatchBytes, with_.max_bytes) / 4;
  urgency == Urgency::kNow || is_large ? schedule() : schedule_later();
}

void ApplyQueue::add_task(StateTask task, raft::Index through) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  batches_.push_back({.task = std::move(task), .through = through});
  schedule();
}

void ApplyQueue::close() {
  std::deque<Batch> dropped;
  const std::lock_guard lock(mutex_);
  closed_ = true;
  dropped.swap(batches_);
}

/// A read that later commands overtake is still linearizable.
ApplyQueue::Batch& ApplyQueue::open_batch() {
  if (batches_.empty() || batches_.back().task || batches_.back().bytes >= kMaxBatchBytes)
    batches_.emplace_back();
  return batches_.back();
}

void ApplyQueue::schedule() {
  due_ = true;
  if (!std::exchange(scheduled_, true)) with_.executor.post([this] { drain(); });
}

void ApplyQueue::schedule_later() {
  if (std::exchange(timer_set_, true)) return;
  with_.executor.post_at(with_.clock.now() + kLongestDelay, [this] {
    const std::lock_guard lock(mutex_);
    timer_set_ = false;
    schedule();
  });
}

std::optional<ApplyQueue::Batch> ApplyQueue::take() {
  const std::lock_guard lock(mutex_);
  scheduled_ = due_ && !batches_.empty();
  due_ = scheduled_ && batches_.size() > 1;
  if (!scheduled_) return std::nullopt;
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  return batch;
}

void ApplyQueue::drain() {
  while (std::optional<Batch> batch = take()) {
    if (Result<> done = run(*batch); !done) {
      with_.on_failure(std::move(done).error());
      return close();
    }
    if (bytes_.fetch_sub(batch->bytes) >= with_.max_bytes) with_.on_space();
  }
}

Result<> ApplyQueue::run(Batch& batch) {
  if (batch.task) TRUSS_TRY(batch.task(with_.state));
  std::vector<Command> commands;
  commands.reserve(batch.commands.size());
  for (const raft::Entry& entry : batch.commands)
    commands.push_back({entry.index, decode_proposal(entry.data.view())->body, {}});
  if (!commands.empty()) {
    if (Result<> applied = with_.state.apply(commands); !applied)
      return fail("the state machine failed to apply a command", std::move(applied).error());
  }
  applied_ = std::max(applied_.load(), batch.through.value());
  for (std::size_t i = 0; i < commands.size(); ++i) {
    const CallId call = decode_proposal(batch.commands[i].data.view())->call;
    if (call.run != with_.run) continue;
    if (auto done = with_.proposals.claim(call.number)) done(std::move(commands[i].result));
  }
  for (const Calls::Number number : batch.reads) {
    if (auto done = with_.reads.claim(number)) done(std::string());
  }
  return {};
}

}  // namespace truss::replica
