#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "truss/common/clock.h"

/// A seeded scheduler for unmodified multithreaded code. The test program replaces the C library's
/// functions for threads, mutexes, condition variables, epoll, timers and the clock. Only one
/// thread runs at a time, and at each of these calls the seed decides which thread continues.
///
/// Time is virtual. It advances by one microsecond per call, and jumps when all threads wait. A
/// lost wake-up therefore shows as a large delay, or as a deadlock, which aborts the program.
///
/// Code under test must not wait in any other way, such as with std::future or sleep_for().
namespace truss::seeded_threads {

/// Runs `body` and all threads that it starts, which it must join. Returns a hash of the schedule.
std::uint64_t run(std::uint64_t seed, const std::function<void()>& body);

/// Lets other threads run for `time`.
void pause(Duration time = {});
/// Waits until `condition` holds, for at most `limit`. Returns whether it holds. Any thread may
/// evaluate the condition, so it must have no effects and take no locks.
bool wait_for(const std::function<bool()>& condition, Duration limit = std::chrono::hours(1));

/// The number of running threads, without the one that called run().
std::size_t thread_count();
/// Makes thread creation fail while thread_count() is at least `limit`.
void limit_threads(std::size_t limit);
/// How many waits for a condition variable have ended.
std::uint64_t wakeups();

}  // namespace truss::seeded_threads
