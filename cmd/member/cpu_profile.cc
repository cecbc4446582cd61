// A sampling profiler. A timer sends SIGPROF, and the handler appends the current stack to a
// buffer.
// The output is a sequence of machine words: a header with the sampling period, one record per
// sample (count, depth, addresses), and a trailer. The text of /proc/self/maps follows.

#include "cpu_profile.h"

#include <execinfo.h>
#include <signal.h>
#include <sys/time.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <fstream>
#include <initializer_list>
#include <sstream>
#include <vector>

namespace truss::member {
namespace {

constexpr int kPeriodMicros = 10'000;
constexpr int kMaxDepth = 64;
/// The number of stack frames that belong to the signal handler and the kernel's trampoline.
constexpr int kOwnFrames = 2;
constexpr std::size_t kMaxWords = 4u << 20;

/// The sample buffer. It is global because a signal handler has no other way to reach its data.
struct Samples {
  std::vector<std::uintptr_t> words;
  std::atomic<std::size_t> used{0};
};
std::atomic<Samples*> running{nullptr};

/// Returns a buffer that is never freed, because a late signal may still write to it.
Samples& sample_buffer() {
  static Samples samples;
  return samples;
}

/// The SIGPROF handler. It must not take a lock or allocate memory.
void sample_stack(int /*signal*/) {
  const int saved = errno;
  Samples* samples = running.load(std::memory_order_acquire);
  std::array<void*, kMaxDepth + kOwnFrames> frames{};
  const int depth = ::backtrace(frames.data(), static_cast<int>(frames.size())) - kOwnFrames;
  if (samples != nullptr && depth > 0) {
    const auto size = static_cast<std::size_t>(depth) + 2;
    const std::size_t at = samples->used.fetch_add(size);
    if (at + size <= samples->words.size()) {
      samples->words[at] = 1;  // sample count
      samples->words[at + 1] = size - 2;
      for (std::size_t i = 2; i < size; ++i) {
        samples->words[at + i] = reinterpret_cast<std::uintptr_t>(frames[kOwnFrames + i - 2]);
      }
    }
  }
  errno = saved;
}

void set_timer(int micros) {
  const itimerval every{{0, micros}, {0, micros}};
  ::setitimer(ITIMER_PROF, &every, nullptr);
}

void put_words(std::string& out, std::initializer_list<std::uintptr_t> words) {
  for (const std::uintptr_t word : words) {
    out.append(reinterpret_cast<const char*>(&word), sizeof(word));
  }
}

}  // namespace

Result<> begin_cpu_profile() {
  // `begun` excludes concurrent callers until `running` is set.
  static std::atomic<bool> begun{false};
  if (running.load() != nullptr || begun.exchange(true)) {
    return fail(Code::kAlreadyExists, "another CPU profile is already being recorded");
  }
  Samples& samples = sample_buffer();
  samples.words.resize(kMaxWords);
  samples.used = 0;
  void* first = nullptr;
  ::backtrace(&first, 1);  // loads the unwinder now, because that is unsafe in a signal handler
  running = &samples;
  begun = false;
  struct sigaction action {};
  action.sa_handler = sample_stack;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGPROF, &action, nullptr);
  set_timer(kPeriodMicros);
  return {};
}

std::string end_cpu_profile() {
  set_timer(0);
  ::signal(SIGPROF, SIG_IGN);
  const Samples* const samples = running.load();
  std::string out;
  put_words(out, {0, 3, 0, kPeriodMicros, 0});
  const std::size_t used = std::min(samples->used.load(), samples->words.size());
  for (std::size_t at = 0; at + 2 <= used;) {
    const std::uintptr_t depth = samples->words[at + 1];
    if (depth == 0 || at + 2 + depth > used) break;  // the last sample did not fit
    out.append(reinterpret_cast<const char*>(&samples->words[at]),
               (depth + 2) * sizeof(std::uintptr_t));
    at += depth + 2;
  }
  put_words(out, {0, 1, 0});
  running = nullptr;
  std::ostringstream maps;
  maps << std::ifstream("/proc/self/maps").rdbuf();
  return out + maps.str();
}

}  // namespace truss::member
