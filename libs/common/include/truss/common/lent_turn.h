#pragma once

#include <atomic>
#include <condition_variable>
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

  /// Takes the turn for the loop's own thread, after waiting for any borrower to return it.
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
    if (!free() || awaiting_ > 0) return false;
    hold();
    return true;
  }
  /// Returns a borrowed turn. `more` says whether tasks are still queued. Returns true if the
  /// caller must wake the loop's own thread after releasing the lock.
  bool give_back(bool more) {
    let_go();
    if (awaiting_ > 0) over_.notify_all();
    return more && call_anyway();
  }
  /// Blocks until no thread holds the turn.
  void await_guest(Lock& lock) {
    ++awaiting_;
    over_.wait(lock, [this] { return !taken_; });
    --awaiting_;
  }

 private:
  void hold() {
    taken_ = true;
    holder_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  }
  void let_go() {
    holder_.store(std::thread::id(), std::memory_order_relaxed);
    taken_ = false;
  }

  std::atomic<std::thread::id> holder_{};
  bool taken_ = false;
  bool called_ = false;  // the loop's own thread has been woken, or is running
  int awaiting_ = 0;     // number of threads waiting for a borrower to return the turn
  std::condition_variable over_;
};

}  // namespace truss
