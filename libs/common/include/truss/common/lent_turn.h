#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>
#include <utility>

namespace truss {

/// Tracks which thread is running an event loop that supports inline execution. While the loop's
/// own thread sleeps, a calling thread may borrow the loop and run the queued tasks itself. Only
/// the thread that holds the turn runs tasks, so tasks never run concurrently.
///
/// Thread: call every method with the mutex of the loop's queue held, unless stated otherwise.
class LentTurn {
 public:
  using Lock = std::unique_lock<std::mutex>;

  /// Whether the calling thread holds the turn. Thread: any, without the lock.
  bool is_mine() const {
    return holder_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  /// Whether a calling thread may run queued tasks inline: no thread holds the turn, and the loop's
  /// own thread has not been woken.
  bool free() const { return !taken_ && !called_; }

  /// Notes that a task is queued for the loop's own thread. Returns true if the caller must wake
  /// that thread after releasing the lock. No wakeup is needed while a thread holds the turn,
  /// because that thread checks the queue before it releases the turn.
  bool call() { return !taken_ && call_anyway(); }
  /// Like call(), but requests the wakeup even if the turn is held. Use it for work that only the
  /// loop's own thread handles, such as a timer.
  bool call_anyway() { return !std::exchange(called_, true); }
  /// Whether a wakeup has been requested. The loop's own thread sleeps until this is true.
  bool called() const { return called_; }

  /// Takes the turn for one of the loop's own threads, after waiting for the threads before it.
  void take(Lock& lock) {
    await_guest(lock);
    hold();
  }
  /// Releases the turn when the loop's own thread goes to sleep.
  void end() {
    let_go();
    called_ = false;
  }

  /// Borrows the turn for the calling thread. Returns false if the turn is not available.
  bool borrow() {
    if (!free() || is_awaited()) return false;
    hold();
    return true;
  }
  /// Returns a borrowed turn. `more` says whether tasks are still queued. Returns true if the
  /// caller must wake the loop's own thread after releasing the lock.
  bool give_back(bool more) {
    let_go();
    return more && call_anyway();
  }
  /// Blocks until no thread holds the turn. Waiting threads continue in the order of their arrival.
  void await_guest(Lock& lock) {
    const std::uint64_t ticket = tickets_++;
    over_.wait(lock, [&] { return !taken_ && served_ == ticket; });
    ++served_;
    if (is_awaited()) over_.notify_all();
  }

 private:
  bool is_awaited() const { return served_ != tickets_; }
  void hold() {
    taken_ = true;
    holder_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  }
  void let_go() {
    holder_.store(std::thread::id(), std::memory_order_relaxed);
    taken_ = false;
    if (is_awaited()) over_.notify_all();
  }

  std::atomic<std::thread::id> holder_{};
  bool taken_ = false;
  bool called_ = false;        // the loop's own thread has been woken, or is running
  std::uint64_t tickets_ = 0;  // number of threads that have begun to wait for the turn
  std::uint64_t served_ = 0;   // number of threads that have finished waiting
  std::condition_variable over_;
};

}  // namespace truss
