#include "seeded_threads.h"

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "truss/common/check.h"
#include "truss/common/random.h"

namespace truss::seeded_threads {
namespace {

constexpr MonoTime kNoDeadline = MonoTime::max();
/// Asio wakes up every five minutes, so time continues even in a deadlock.
constexpr MonoTime kDeadlockTime{std::chrono::hours(12)};

struct ManagedThread {
  /// Weights differ widely, so that some schedules starve a thread for long.
  explicit ManagedThread(Random& random) : weight(std::uint64_t{1} << random.below(7)) {
    ::sem_init(&resume, 0, 0);
  }

  const std::uint64_t weight;
  sem_t resume{};
  const std::function<bool()>* condition = nullptr;
  MonoTime deadline{};
  const pthread_cond_t* awaited = nullptr;
  bool exited = false;
  pthread_t handle{};
  void* (*routine)(void*) = nullptr;
  void* argument = nullptr;
};

/// A timerfd, which is emulated with an eventfd.
struct VirtualAlarm {
  int duplicate = -1;  ///< stays valid when the owner closes its descriptor
  MonoTime due = kNoDeadline;
};

/// Accessed only by the one thread that runs.
struct Schedule {
  explicit Schedule(std::uint64_t given) : seed(given), random(given) {}

  const std::uint64_t seed;
  SeededRandom random;
  MonoTime now{std::chrono::hours(1)};
  std::list<ManagedThread> threads;
  std::map<int, VirtualAlarm> alarms;
  std::size_t thread_limit = SIZE_MAX;
  std::uint64_t wakeups = 0;
  std::uint64_t hash = 0;
};

Schedule* schedule = nullptr;
/// Null on a thread that the scheduler does not control.
thread_local ManagedThread* current = nullptr;

/// Returns the time of the next alarm.
MonoTime fire_alarms() {
  MonoTime next = kNoDeadline;
  for (auto& [fd, alarm] : schedule->alarms) {
    if (alarm.due <= schedule->now) {
      alarm.due = kNoDeadline;
      (void)::eventfd_write(alarm.duplicate, 1);
    }
    next = std::min(next, alarm.due);
  }
  return next;
}

ManagedThread& choose_thread() {
  schedule->now += std::chrono::microseconds(1);
  for (;;) {
    MonoTime next = fire_alarms();
    ManagedThread* chosen = nullptr;
    std::uint64_t total_weight = 0;
    for (ManagedThread& thread : schedule->threads) {
      if (thread.exited) continue;
      next = std::min(next, thread.deadline);
      if (thread.deadline > schedule->now && !(*thread.condition)()) continue;
      total_weight += thread.weight;
      if (schedule->random.below(total_weight) < thread.weight) chosen = &thread;
    }
    if (chosen != nullptr) {
      schedule->hash = schedule->hash * 1'000'003 + total_weight * 131 + chosen->weight;
      return *chosen;
    }
    TRUSS_CHECK(next < kDeadlockTime, "deadlock with seed " + std::to_string(schedule->seed));
    schedule->now = next;
  }
}

void await_resumption() {
  while (::sem_wait(&current->resume) != 0) {
  }
}

void block(const std::function<bool()>& condition, MonoTime deadline = kNoDeadline) {
  current->condition = &condition;
  current->deadline = deadline;
  ManagedThread& next = choose_thread();
  if (&next == current) return;
  ::sem_post(&next.resume);
  await_resumption();
}

void* run_managed(void* thread) {
  current = static_cast<ManagedThread*>(thread);
  await_resumption();
  void* const result = current->routine(current->argument);
  current->exited = true;
  current = nullptr;
  ::sem_post(&choose_thread().resume);
  return result;
}

bool is_unlocked(pthread_mutex_t* mutex) {
  return ::pthread_mutex_trylock(mutex) == 0 && ::pthread_mutex_unlock(mutex) == 0;
}

int await_signal(pthread_cond_t* condition, pthread_mutex_t* mutex, MonoTime deadline) {
  ManagedThread* const self = current;
  TRUSS_CHECK(self != nullptr, "a thread waits outside seeded_threads::run()");
  self->awaited = condition;
  ::pthread_mutex_unlock(mutex);
  block([self] { return self->awaited == nullptr; }, deadline);
  const int result = self->awaited == nullptr ? 0 : ETIMEDOUT;
  self->awaited = nullptr;
  ++schedule->wakeups;
  ::pthread_mutex_lock(mutex);
  return result;
}

int signal_waiters(const pthread_cond_t* condition, bool all) {
  if (current == nullptr) return 0;
  pause();
  for (ManagedThread& thread : schedule->threads) {
    if (thread.awaited != condition) continue;
    thread.awaited = nullptr;
    if (!all) break;
  }
  return 0;
}

Duration duration_of(const timespec& time) {
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

template <class Function>
Function* original(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

std::uint64_t run(std::uint64_t seed, const std::function<void()>& body) {
  Schedule state(seed);
  schedule = &state;
  current = &state.threads.emplace_back(state.random);
  body();
  TRUSS_CHECK(state.threads.size() == 1, "a thread has not been joined");
  for (const auto& [fd, alarm] : state.alarms) ::close(alarm.duplicate);
  current = nullptr;
  schedule = nullptr;
  return state.hash;
}

void pause(Duration time) {
  block([] { return false; }, schedule->now + time);
}

bool wait_for(const std::function<bool()>& condition, Duration limit) {
  block(condition, schedule->now + limit);
  return condition();
}

std::size_t thread_count() {
  const auto running = std::ranges::count(schedule->threads, false, &ManagedThread::exited);
  return static_cast<std::size_t>(running) - 1;
}

void limit_threads(std::size_t limit) { schedule->thread_limit = limit; }

std::uint64_t wakeups() { return schedule->wakeups; }

}  // namespace truss::seeded_threads

// The replacements. The dynamic linker prefers them to the C library's functions.
namespace seeded = truss::seeded_threads;
#pragma GCC visibility push(default)
extern "C" {

int pthread_create(pthread_t* handle, const pthread_attr_t* attributes, void* (*routine)(void*),
                   void* argument) noexcept {
  const auto create =
      seeded::original<int(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*)>(
          "pthread_create");
  if (seeded::current == nullptr) return create(handle, attributes, routine, argument);
  if (seeded::thread_count() >= seeded::schedule->thread_limit) return EAGAIN;
  auto& thread = seeded::schedule->threads.emplace_back(seeded::schedule->random);
  thread.routine = routine;
  thread.argument = argument;
  const int failure = create(handle, attributes, seeded::run_managed, &thread);
  TRUSS_CHECK(failure == 0, "cannot start a thread");
  thread.handle = *handle;
  seeded::pause();
  return 0;
}

int pthread_join(pthread_t handle, void** result) {
  const auto join = seeded::original<int(pthread_t, void**)>("pthread_join");
  if (seeded::current == nullptr) return join(handle, result);
  auto& threads = seeded::schedule->threads;
  const auto thread = std::ranges::find(threads, handle, &seeded::ManagedThread::handle);
  seeded::block([thread] { return thread->exited; });
  const int status = join(handle, result);
  threads.erase(thread);
  return status;
}

int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
  do {
    if (seeded::current != nullptr) seeded::block([mutex] { return seeded::is_unlocked(mutex); });
  } while (::pthread_mutex_trylock(mutex) != 0);
  return 0;
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
  return seeded::await_signal(condition, mutex, seeded::kNoDeadline);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t,
                           const timespec* deadline) {
  return seeded::await_signal(condition, mutex, truss::MonoTime(seeded::duration_of(*deadline)));
}

int pthread_cond_signal(pthread_cond_t* condition) noexcept {
  return seeded::signal_waiters(condition, false);
}

int pthread_cond_broadcast(pthread_cond_t* condition) noexcept {
  return seeded::signal_waiters(condition, true);
}

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (seeded::current == nullptr)
    return static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  const std::int64_t nanoseconds = seeded::schedule->now.time_since_epoch().count();
  *time = {nanoseconds / 1'000'000'000, nanoseconds % 1'000'000'000};
  return 0;
}

int epoll_wait(int epoll, epoll_event* events, int capacity, int timeout_ms) {
  for (;;) {
    seeded::block([epoll, timeout_ms] {
      pollfd readable{epoll, POLLIN, 0};
      return timeout_ms == 0 || ::poll(&readable, 1, 0) > 0;
    });
    const int count = ::epoll_pwait(epoll, events, capacity, 0, nullptr);
    if (count > 0 || timeout_ms == 0) return count;
  }
}

// With _FORTIFY_SOURCE, <poll.h> has an inline ppoll(), which Clang does not let us define again.
int seeded_ppoll(pollfd*, nfds_t, const timespec*, const sigset_t*) __asm__("ppoll");
int seeded_ppoll(pollfd* descriptors, nfds_t count, const timespec*, const sigset_t*) {
  seeded::block([=] { return ::poll(descriptors, count, 0) > 0; });
  return 1;
}

int timerfd_create(clockid_t, int) noexcept {
  const int fd = ::eventfd(0, EFD_NONBLOCK);
  seeded::VirtualAlarm& alarm = seeded::schedule->alarms[fd];
  if (alarm.duplicate >= 0) ::close(alarm.duplicate);
  alarm = {::dup(fd)};
  return fd;
}

int timerfd_settime(int fd, int, const itimerspec* time, itimerspec*) noexcept {
  seeded::pause();
  eventfd_t expirations = 0;
  (void)::eventfd_read(fd, &expirations);  // Setting a timerfd also discards these.
  const truss::Duration delay = seeded::duration_of(time->it_value);
  seeded::schedule->alarms[fd].due =
      delay.count() == 0 ? seeded::kNoDeadline : seeded::schedule->now + delay;
  return 0;
}

}  // extern "C"
#pragma GCC visibility pop
