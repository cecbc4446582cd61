#pragma once

#include <spdlog/sinks/base_sink.h>

#include <future>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/common/log_outputs.h"

namespace truss {

/// Appends to a log file, creating its directory if necessary. If rotation is enabled, the file is
/// rotated before it exceeds the size limit. Rotated files are compressed and deleted on a
/// background thread, so logging never waits for that work.
class LogFileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  static Result<std::shared_ptr<LogFileSink>> open(const std::string& path,
                                                   const std::optional<LogRotation>& rotation);
  ~LogFileSink() override;

  /// Appends lines as write_lines() does, and rotates the file between two lines. If another
  /// program has moved or deleted the file, a new one is created. Do not mix calls of this function
  /// with spdlog's.
  std::size_t append(std::string_view lines);
  /// Appends a newline if the file ends within a line, as it can after a crash.
  void end_torn_line();

 private:
  LogFileSink(std::string path, const std::optional<LogRotation>& rotation)
      : path_(std::move(path)), rotation_(rotation) {}
  Result<> reopen();
  bool follow_path();
  void rotate();
  void tidy();
  void sink_it_(const spdlog::details::log_msg& message) override;
  void flush_() override {}

  const std::string path_;
  const std::optional<LogRotation> rotation_;
  SystemClock clock_;
  PosixFileSystem files_;
  int fd_ = -1;
  std::uint64_t size_ = 0;
  std::future<void> tidying_;
};

/// Writes to the systemd journal using its native protocol. Lines that cannot be delivered are
/// written to stderr.
class JournalSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  static Result<std::shared_ptr<JournalSink>> open(const std::string& socket,
                                                   std::string identifier);
  ~JournalSink() override;

 private:
  JournalSink(int fd, std::string socket, std::string identifier)
      : fd_(fd), socket_(std::move(socket)), identifier_(std::move(identifier)) {}
  void sink_it_(const spdlog::details::log_msg& message) override;
  void flush_() override {}

  const int fd_;
  const std::string socket_;
  const std::string identifier_;
};

/// Writes lines to a descriptor, and returns the number of bytes of the complete lines that were
/// written. If a write to a file fails within a line, the start of that line is removed.
std::size_t write_lines(int fd, std::string_view lines);

/// Returns the error for a failed system call, worded as in Go: `open /log/x: permission denied`.
Unexpected fail_as_go(const std::string& what, int sys_errno);

}  // namespace truss
