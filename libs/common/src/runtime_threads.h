#pragma once

#include <array>
#include <atomic>
#include <thread>

#include "thread_pool.h"
#include "truss/common/inline_scope.h"

namespace truss {

/// The threads of one ThreadRuntime: its pool, and the InlineScope of each worker and of each
/// event loop thread. A scope lets its thread run the tasks that it dispatches to idle executors.
///
/// Thread: any.
class Turns {
 public:
  explicit Turns(Clock& clock) : pool_(clock, *this) {}

  ThreadPool& pool() { return pool_; }

  /// Registers the calling thread's scope. If the table is full, the thread runs nothing inline.
  void add_scope(InlineScope& scope) {
    for (Slot& slot : slots_) {
      std::thread::id unused;
      if (!slot.thread.compare_exchange_strong(unused, std::this_thread::get_id())) continue;
      slot.scope = &scope;
      return;
    }
  }
  void remove_scope() {
    if (Slot* const slot = own_slot()) slot->thread = std::thread::id();
  }
  /// Returns the calling thread's scope, or null.
  InlineScope* current_scope() {
    const Slot* const slot = own_slot();
    return slot != nullptr ? slot->scope : nullptr;
  }

 private:
  struct Slot {
    std::atomic<std::thread::id> thread{};
    InlineScope* scope = nullptr;  ///< accessed only by `thread`
  };

  Slot* own_slot() {
    const auto self = std::this_thread::get_id();
    for (Slot& slot : slots_) {
      if (slot.thread.load(std::memory_order_relaxed) == self) return &slot;
    }
    return nullptr;
  }

  std::array<Slot, 256> slots_;
  ThreadPool pool_;  ///< declared last, because its workers use the slots
};

}  // namespace truss
