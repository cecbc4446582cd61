#include "truss/bolt/batch.h"

#include <utility>

namespace truss::bolt {

Result<> Batch::run(const Change& change) {
  Call call{change};
  {
    std::lock_guard lock(mutex_);
    waiting_.push_back(&call);
  }
  std::lock_guard turn(turn_);
  if (call.done) return call.outcome;
  Calls calls;
  {
    std::lock_guard lock(mutex_);
    calls.swap(waiting_);
  }
  settle(std::move(calls));
  return call.outcome;
}

std::size_t Batch::waiting() const {
  std::lock_guard lock(mutex_);
  return waiting_.size();
}

/// Gives every call its outcome.
void Batch::settle(Calls calls) {
  const bool several = calls.size() > 1;
  Calls failed;
  while (!calls.empty()) {
    Call* const bad = commit(calls);
    if (bad == nullptr) break;
    failed.push_back(bad);
    std::erase(calls, bad);
  }
  // Together they may have been too much for the file.
  if (calls.size() > 1 && !calls.front()->outcome)
    failed.insert(failed.end(), calls.begin(), calls.end());
  // It may have failed by what another did that is undone by now.
  for (Call* call : failed) {
    if (several) commit({call});
  }
}

/// Makes the changes in one transaction. Gives the first that fails; nothing is committed then.
Batch::Call* Batch::commit(const Calls& calls) {
  const auto end = [&](const Result<>& outcome) {
    for (Call* call : calls) {
      call->done = true;
      call->outcome = outcome;
    }
    return nullptr;
  };
  auto tx = db_.begin_write();
  if (!tx) return end(Unexpected(std::move(tx).error()));
  for (Call* call : calls) {
    call->outcome = call->change(*tx);
    call->done = true;
    if (!call->outcome) return call;
  }
  return end(tx->commit());
}

}  // namespace truss::bolt
