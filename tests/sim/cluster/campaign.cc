#include "campaign.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>

namespace truss::simulator {
namespace {

/// A seed takes a fraction of a second. One that takes this much CPU time is in an endless loop.
constexpr rlim_t kCpuSecondsPerSeed = 60;

/// The result of one seed, in memory that the child process shares with its parent.
struct SharedOutcome {
  std::uint64_t seed;
  Statistics statistics;
  char failure[2048];
};

struct Unmap {
  void operator()(SharedOutcome* outcome) const { ::munmap(outcome, sizeof *outcome); }
};
using Children = std::map<pid_t, std::unique_ptr<SharedOutcome, Unmap>>;

void print_line(std::string_view line) {
  std::fwrite(line.data(), 1, line.size(), stdout);
  std::fputc('\n', stdout);
  std::fflush(stdout);  // The timeline must be complete if the process crashes.
}

[[noreturn]] void run_child(const CampaignOptions& options, SharedOutcome& shared) {
  const rlimit cpu{kCpuSecondsPerSeed, kCpuSecondsPerSeed + 1};
  const rlimit no_core{0, 0};
  ::setrlimit(RLIMIT_CPU, &cpu);
  ::setrlimit(RLIMIT_CORE, &no_core);
  const Outcome outcome =
      simulate(shared.seed, options.faults, options.trace ? print_line : TraceSink());
  shared.statistics = outcome.statistics;
  outcome.failure.copy(shared.failure, sizeof shared.failure - 1);
  ::_exit(0);
}

Result<> start_child(const CampaignOptions& options, std::uint64_t seed, Children& children) {
  void* const memory = ::mmap(nullptr, sizeof(SharedOutcome), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return fail_errno("mmap", errno);
  Children::mapped_type shared(new (memory) SharedOutcome{seed, {}, {}});
  const pid_t pid = ::fork();
  if (pid < 0) return fail_errno("fork", errno);
  if (pid == 0) run_child(options, *shared);
  children[pid] = std::move(shared);
  return {};
}

std::string failure_of(int status, const SharedOutcome& shared) {
  if (WIFSIGNALED(status)) return std::string("crash: ") + ::strsignal(WTERMSIG(status));
  if (WEXITSTATUS(status) != 0) return "crash: exit code " + std::to_string(WEXITSTATUS(status));
  return shared.failure;
}

Result<> collect_child(Children& children, CampaignResult& result) {
  int status = 0;
  rusage usage{};
  const pid_t pid = ::wait4(-1, &status, 0, &usage);
  if (pid < 0) return fail_errno("wait4", errno);
  const auto child = children.extract(pid);
  if (!child) return {};
  const SharedOutcome& shared = *child.mapped();
  ++result.seeds;
  result.statistics.add(shared.statistics);
  for (const timeval& time : {usage.ru_utime, usage.ru_stime}) {
    result.cpu_seconds +=
        static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  }
  result.peak_memory_bytes =
      std::max(result.peak_memory_bytes, static_cast<std::uint64_t>(usage.ru_maxrss) * 1024);
  if (std::string failure = failure_of(status, shared); !failure.empty()) {
    result.failures[shared.seed] = std::move(failure);
  }
  return {};
}

}  // namespace

Result<CampaignResult> run_campaign(const CampaignOptions& options) {
  CampaignResult result;
  Children children;
  for (std::uint64_t started = 0;;) {
    const bool more = started < options.seeds && (options.keep_going || result.failures.empty());
    if (more && children.size() < options.jobs) {
      TRUSS_TRY(start_child(options, options.first_seed + started++, children));
    } else if (!children.empty()) {
      TRUSS_TRY(collect_child(children, result));
    } else {
      return result;
    }
  }
}

}  // namespace truss::simulator
