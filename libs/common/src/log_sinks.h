#pragma once

#include <spdlog/sinks/base_sink.h>

#include <future>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/common/log_outputs.h"

namespace truss {

/// A log file to append to, its folder made if need be. With a rotation it is put aside for a fresh
/// one before it outgrows its size; old ones are compressed and removed beside, so that whoever
/// logs never waits for it.
class LogFileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  static Result<std::shared_ptr<LogFileSink>> open(const std::string& path,
                                                   const std::optional<LogRotation>& rotation);
  ~LogFileSink() override;

 private:
  LogFileSink(std::string path, const std::optional<LogRotation>& rotation)
      : path_(std::move(path)), rotation_(rotation) {}
  Result<> reopen();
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

/// systemd's journal, by its native protocol. What it won't take goes to stderr.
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

/// `open /log/x: permission denied`: a failed system call in Go's words.
Unexpected fail_as_go(const std::string& what, int sys_errno);

}  // namespace truss
