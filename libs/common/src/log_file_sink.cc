#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <filesystem>
#include <fstream>

#include "log_rotation.h"
#include "log_sinks.h"

namespace truss {
namespace {

/// Rotation renames the target of a symbolic link, so that the link leads to the newest lines.
/// A link such as /dev/stdout leads to another program's file, which is never rotated.
std::string rotated_file(const std::string& path) {
  std::error_code error;
  const bool standard_stream =
      parent_path(path) == "/dev" || path.starts_with("/dev/fd/") || path.starts_with("/proc/");
  if (standard_stream || !std::filesystem::is_symlink(path, error)) return path;
  const auto target = std::filesystem::canonical(path, error);
  return error ? path : target.string();
}

/// Returns the leading lines that fit into `limit` bytes, or the first line if it is longer.
std::string_view leading_lines(std::string_view lines, std::uint64_t limit) {
  if (lines.size() <= limit) return lines;
  const std::size_t last = lines.substr(0, limit).rfind('\n');
  return lines.substr(0, (last == std::string_view::npos ? lines.find('\n') : last) + 1);
}

}  // namespace

std::size_t write_lines(int fd, std::string_view lines) {
  struct stat status {};
  const bool is_file = ::fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
  std::size_t done = 0;
  while (done < lines.size()) {
    // The main log may share a pipe, which keeps only small writes in one piece.
    const std::string_view chunk = leading_lines(lines.substr(done), is_file ? SIZE_MAX : PIPE_BUF);
    const auto written = ::write(fd, chunk.data(), chunk.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) break;
    done += static_cast<std::size_t>(written);
  }
  // This is 0 if no newline was written. A partly written last line is removed from a file.
  const std::size_t complete = lines.substr(0, done).rfind('\n') + 1;
  if (is_file && complete < done) {
    (void)!::ftruncate(fd, ::lseek(fd, -static_cast<off_t>(done - complete), SEEK_CUR));
  }
  return complete;
}

Result<std::shared_ptr<LogFileSink>> LogFileSink::open(const std::string& path,
                                                       const std::optional<LogRotation>& rotation) {
  std::shared_ptr<LogFileSink> sink(
      new LogFileSink(rotation ? rotated_file(path) : path, rotation));
  TRUSS_TRY(make_dirs(sink->files_, parent_path(path), 0755));
  TRUSS_TRY(sink->reopen());
  if (rotation) sink->tidy();
  return sink;
}

LogFileSink::~LogFileSink() {
  if (fd_ >= 0) ::close(fd_);
}

Result<> LogFileSink::reopen() {
  struct stat before {};
  const bool had_file = fd_ >= 0 && ::fstat(fd_, &before) == 0;
  const int fd = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC,
                        had_file ? before.st_mode & 07777 : 0600);
  if (fd < 0) return fail_as_go("open " + path_, errno);
  struct stat now {};
  size_ = ::fstat(fd, &now) == 0 ? static_cast<std::uint64_t>(now.st_size) : 0;
  if (had_file) {
    // Preserve the file's owner, as Go's lumberjack does.
    (void)!::fchown(fd, before.st_uid, before.st_gid);
    ::close(fd_);
  }
  fd_ = fd;
  return {};
}

/// Reopens the path if it no longer leads to the open file. Returns false if lines would be written
/// to a deleted file.
bool LogFileSink::follow_path() {
  struct stat named {};
  struct stat opened {};
  if (::fstat(fd_, &opened) != 0 || !S_ISREG(opened.st_mode)) return true;
  const bool same = ::stat(path_.c_str(), &named) == 0 && named.st_dev == opened.st_dev &&
                    named.st_ino == opened.st_ino;
  return same || reopen().has_value() || opened.st_nlink > 0;
}

// If the file cannot be renamed, logging continues in it, so no line is lost.
void LogFileSink::rotate() {
  struct stat named {};
  struct stat opened {};
  const bool present = ::lstat(path_.c_str(), &named) == 0;
  if ((present && !S_ISREG(named.st_mode)) || ::fstat(fd_, &opened) != 0) return;
  if (!present || named.st_dev != opened.st_dev || named.st_ino != opened.st_ino) {
    (void)reopen();  // Another program has moved the log away.
    return;
  }
  const std::string rotated = backup_name(path_, clock_.wall(), rotation_->local_time);
  if (exists(files_, rotated) || !files_.rename(path_, rotated)) return;
  if (reopen()) tidy();
}

/// Compresses and deletes old rotated files on another thread.
void LogFileSink::tidy() {
  const bool busy =
      tidying_.valid() && tidying_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  if (busy) return;  // the next rotation cleans up the remaining files
  tidying_ = std::async(std::launch::async, [path = path_, rotation = *rotation_] {
    PosixFileSystem files;
    // A failure cannot be logged from here.
    (void)prune_backups(files, path, rotation, SystemClock().wall());
  });
}

std::size_t LogFileSink::append(std::string_view lines) {
  if (lines.empty() || !follow_path()) return 0;
  const std::uint64_t max_bytes = rotation_ ? rotation_->max_size_bytes : UINT64_MAX;
  std::size_t done = 0;
  while (done < lines.size()) {
    const std::string_view rest = lines.substr(done);
    // With a limit of 0, leading_lines() returns the first line.
    if (size_ > 0 && size_ + leading_lines(rest, 0).size() > max_bytes) rotate();
    const std::string_view chunk =
        size_ < max_bytes ? leading_lines(rest, max_bytes - size_) : rest;
    const std::size_t written = write_lines(fd_, chunk);
    size_ += written;
    done += written;
    if (written < chunk.size()) break;
  }
  return done;
}

void LogFileSink::end_torn_line() {
  if (size_ == 0) return;
  std::ifstream file(path_, std::ios::binary);
  char last = '\n';
  if (file.seekg(-1, std::ios::end).get(last) && last != '\n') size_ += write_lines(fd_, "\n");
}

void LogFileSink::sink_it_(const spdlog::details::log_msg& message) {
  spdlog::memory_buf_t line;
  formatter_->format(message, line);
  const std::uint64_t max_bytes = rotation_ ? rotation_->max_size_bytes : UINT64_MAX;
  if (size_ > 0 && size_ + line.size() > max_bytes) rotate();
  const auto written = ::write(fd_, line.data(), line.size());
  // Fall back to stderr, for example when the disk is full.
  if (written < 0) (void)!::write(STDERR_FILENO, line.data(), line.size());
  if (written > 0) size_ += static_cast<std::uint64_t>(written);
}

}  // namespace truss
