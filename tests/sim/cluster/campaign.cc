#include "campaign.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>

#include "truss/common/abort_reason.h"

namespace truss::simulator {
namespace {

/// A seed takes a fraction of a second. One that takes this much CPU time is in an endless loop.
constexpr time_t kCpuSecondsPerSeed = 60;
/// A child runs several seeds, because a new process spends a fifth of a seed's time on page
/// faults.
constexpr std::uint64_t kSeedsPerChild = 25;

/// The seeds of one child and their results, in memory that the child shares with its parent.
struct Batch {
  std::uint64_t seed;  ///< the seed that runs or has failed; `end` if all have passed
  std::uint64_t end;
  std::uint64_t passed;
  Statistics statistics;  ///< of the seeds that have ended
  Statistics running;     ///< of the seed that runs or has crashed
  int output_errno;       ///< of the first failed write of the timeline
  char failure[2048];
};

struct Unmap {
  void operator()(Batch* batch) const { ::munmap(batch, sizeof *batch); }
};
using Children = std::map<pid_t, std::unique_ptr<Batch, Unmap>>;

/// Flushes each line, because the timeline must be complete if the process crashes.
TraceSink printer(Batch& batch) {
  return [&batch](std::string_view line) {
    std::fwrite(line.data(), 1, line.size(), stdout);
    std::fputc('\n', stdout);
    std::fflush(stdout);
    if (std::ferror(stdout) != 0 && batch.output_errno == 0) batch.output_errno = errno;
  };
}

/// Runs the seeds of the batch until one fails.
[[noreturn]] void run_child(const CampaignOptions& options, Batch& batch) {
  const rlimit no_core{0, 0};
  ::setrlimit(RLIMIT_CORE, &no_core);
  static Batch& own = batch;
  std::signal(SIGABRT, [](int) { abort_reason().copy(own.failure, sizeof own.failure - 1); });
  for (; batch.seed != batch.end; ++batch.seed, ++batch.passed) {
    const itimerval cpu_limit{{}, {kCpuSecondsPerSeed, 0}};
    ::setitimer(ITIMER_PROF, &cpu_limit, nullptr);
    const Outcome outcome = simulate(batch.seed, options.faults,
                                     options.trace ? printer(batch) : TraceSink(), &batch.running);
    batch.running = {};
    batch.statistics.add(outcome.statistics);
    if (outcome.failure.copy(batch.failure, sizeof batch.failure - 1) > 0) break;
  }
  ::_exit(0);
}

Result<> start_child(const CampaignOptions& options, std::uint64_t first, std::uint64_t end,
                     Children& children) {
  void* const memory =
      ::mmap(nullptr, sizeof(Batch), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return fail_errno("mmap", errno);
  Children::mapped_type batch(new (memory) Batch{first, end, 0, {}, {}, 0, {}});
  const pid_t pid = ::fork();
  if (pid < 0) return fail_errno("fork", errno);
  if (pid == 0) run_child(options, *batch);
  children[pid] = std::move(batch);
  return {};
}

std::string failure_of(int status, const Batch& batch) {
  if (WIFSIGNALED(status) && batch.failure[0] != '\0')
    return std::string("crash: ") + batch.failure;
  if (WIFSIGNALED(status)) return std::string("crash: ") + ::strsignal(WTERMSIG(status));
  if (WEXITSTATUS(status) != 0) return "crash: exit code " + std::to_string(WEXITSTATUS(status));
  return batch.failure;
}

void count_usage(const rusage& usage, CampaignResult& result) {
  for (const timeval& time : {usage.ru_utime, usage.ru_stime}) {
    result.cpu_seconds +=
        static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  }
  result.peak_memory_bytes =
      std::max(result.peak_memory_bytes, static_cast<std::uint64_t>(usage.ru_maxrss) * 1024);
}

Result<> collect_child(const CampaignOptions& options, Children& children, CampaignResult& result) {
  int status = 0;
  rusage usage{};
  const pid_t pid = ::wait4(-1, &status, 0, &usage);
  if (pid < 0) return fail_errno("wait4", errno);
  const auto child = children.extract(pid);
  if (!child) return {};
  const Batch& batch = *child.mapped();
  if (batch.output_errno != 0) return fail_errno("write the timeline", batch.output_errno);
  result.seeds += batch.passed;
  result.statistics.add(batch.statistics);
  result.statistics.add(batch.running);
  count_usage(usage, result);
  if (batch.seed == batch.end) return {};
  ++result.seeds;
  result.failures[batch.seed] = failure_of(status, batch);
  if (!options.keep_going) return {};
  return start_child(options, batch.seed + 1, batch.end, children);
}

}  // namespace

Result<CampaignResult> run_campaign(const CampaignOptions& options) {
  CampaignResult result;
  Children children;
  for (std::uint64_t started = 0;;) {
    const bool more = started < options.seeds && (options.keep_going || result.failures.empty());
    if (more && children.size() < options.jobs) {
      const std::uint64_t first = options.first_seed + started;
      const std::uint64_t count =
          std::clamp<std::uint64_t>((options.seeds - started) / options.jobs, 1, kSeedsPerChild);
      started += count;
      TRUSS_TRY(start_child(options, first, first + count, children));
    } else if (!children.empty()) {
      TRUSS_TRY(collect_child(options, children, result));
    } else {
      return result;
    }
  }
}

}  // namespace truss::simulator
