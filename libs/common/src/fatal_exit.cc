#include "fatal_exit.h"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <csignal>

#include "truss/common/crash_log.h"

namespace truss {
namespace {

std::atomic<bool> log_gate_closed{false};
std::atomic<int> log_gate_writers{0};
std::atomic<int> code_at_deadline{1};

/// Waits briefly for the lines that are being written.
void close_log_gate() {
  constexpr int kPatienceMilliseconds = 100;
  if (log_gate_closed.exchange(true)) return;
  for (int waited = 0; log_gate_writers > 0 && waited < kPatienceMilliseconds; ++waited) {
    ::poll(nullptr, 0, 1);
  }
}

}  // namespace

void set_exit_deadline(int code) noexcept {
  constexpr unsigned kReportSeconds = 2;
  code_at_deadline = code;
  struct sigaction action {};
  action.sa_handler = [](int) { ::_exit(code_at_deadline); };
  ::sigaction(SIGALRM, &action, nullptr);
  sigset_t alarm_only;
  ::sigemptyset(&alarm_only);
  ::sigaddset(&alarm_only, SIGALRM);
  ::pthread_sigmask(SIG_UNBLOCK, &alarm_only, nullptr);
  ::alarm(kReportSeconds);
}

void begin_fatal_exit() noexcept {
  set_exit_deadline(1);
  close_log_gate();
}

LogGate::LogGate() noexcept {
  ++log_gate_writers;
  is_open_ = !log_gate_closed;
  if (!is_open_) --log_gate_writers;
}

LogGate::~LogGate() {
  if (is_open_) --log_gate_writers;
}

}  // namespace truss
