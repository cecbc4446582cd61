#pragma once

namespace truss {

/// Prepares the process to report why it ends. Other threads stop logging, so that the cause stays
/// at the end of the log. If a stalled output blocks the report, SIGALRM ends the process with code
/// 1 after two seconds. A signal handler may call this function.
void begin_fatal_exit() noexcept;

/// Admits one line to the log outputs, unless begin_fatal_exit() has been called.
class LogGate {
 public:
  LogGate() noexcept;
  ~LogGate();
  LogGate(const LogGate&) = delete;
  LogGate& operator=(const LogGate&) = delete;

  [[nodiscard]] bool is_open() const noexcept { return is_open_; }

 private:
  bool is_open_ = false;
};

}  // namespace truss
