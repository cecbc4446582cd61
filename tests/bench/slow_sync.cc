// Usage: truss_slow_sync MICROSECONDS PROGRAM [ARGUMENT...]
// Executes PROGRAM in this process, and delays each of its fsync and fdatasync calls.
// A seccomp filter reports the calls to a child process, which lets each call continue after the
// delay. Unlike LD_PRELOAD, this also works for Go programs. It needs Linux 5.19, but not root.
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <queue>

namespace {

using Clock = std::chrono::steady_clock;

struct DelayedCall {
  __u64 id;
  Clock::time_point due;
};

/// Returns the descriptor that reports the syncs of this process, or -1.
int intercept_syncs() {
  std::array<sock_filter, 5> filter{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  }};
  const sock_fprog program{filter.size(), filter.data()};
  // Without WAIT_KILLABLE_RECV, a signal would restart the call and its delay.
  const auto flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
  return static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program));
}

timespec time_until(Clock::time_point due) {
  const std::chrono::nanoseconds left = std::max(due - Clock::now(), Clock::duration::zero());
  return {left.count() / 1'000'000'000, left.count() % 1'000'000'000};
}

/// Calls from different threads wait concurrently, as they do on a network disk.
[[noreturn]] void delay_syncs(int listener, std::chrono::microseconds delay) {
  for (std::queue<DelayedCall> calls;;) {
    pollfd readable{listener, POLLIN, 0};
    const timespec timeout = calls.empty() ? timespec{1, 0} : time_until(calls.front().due);
    seccomp_notif call{};
    if (::ppoll(&readable, 1, &timeout, nullptr) > 0 &&
        ::ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
      calls.push({call.id, Clock::now() + delay});
    }
    for (; !calls.empty() && calls.front().due <= Clock::now(); calls.pop()) {
      seccomp_notif_resp response{calls.front().id, 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE};
      ::ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
    }
  }
}

int fail(const char* what) {
  std::perror(what);
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) {
    std::fputs("usage: truss_slow_sync MICROSECONDS PROGRAM [ARGUMENT...]\n", stderr);
    return 2;
  }
  const int listener = intercept_syncs();
  if (listener < 0) return fail("truss_slow_sync: cannot install the seccomp filter");
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  if (child < 0) return fail("truss_slow_sync: fork");
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent) return 0;
    delay_syncs(listener, std::chrono::microseconds(std::atol(argv[1])));
  }
  ::close(listener);
  ::execvp(argv[2], argv + 2);
  return fail(argv[2]);
}
