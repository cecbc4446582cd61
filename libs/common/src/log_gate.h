#pragma once

namespace truss {

/// Admits one line to the log outputs, unless the process is ending. This keeps the cause of a
/// fatal error at the end of the log, where `systemctl status` and Kubernetes show it.
class LogGate {
 public:
  LogGate() noexcept;
  ~LogGate();
  LogGate(const LogGate&) = delete;
  LogGate& operator=(const LogGate&) = delete;

  [[nodiscard]] bool is_open() const noexcept { return is_open_; }

  /// Admits no further lines, and waits for those that are being written, but not for a stalled
  /// output. A signal handler may call this function.
  static void close() noexcept;

 private:
  bool is_open_ = false;
};

}  // namespace truss
