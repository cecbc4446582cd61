#include "log_gate.h"

#include <poll.h>

#include <atomic>

namespace truss {
namespace {

std::atomic<bool> log_gate_closed{false};
std::atomic<int> log_gate_writers{0};

}  // namespace

LogGate::LogGate() noexcept {
  ++log_gate_writers;
  is_open_ = !log_gate_closed;
  if (!is_open_) --log_gate_writers;
}

LogGate::~LogGate() {
  if (is_open_) --log_gate_writers;
}

void LogGate::close() noexcept {
  constexpr int kPatienceMilliseconds = 100;
  if (log_gate_closed.exchange(true)) return;
  for (int waited = 0; log_gate_writers > 0 && waited < kPatienceMilliseconds; ++waited) {
    ::poll(nullptr, 0, 1);
  }
}

}  // namespace truss
