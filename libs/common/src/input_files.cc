#include "truss/common/input_files.h"

#include <absl/strings/numbers.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

namespace truss {
namespace {

using InputChunk = std::array<char, 16 << 10>;

Unexpected input_too_long(const std::string& path, std::uint64_t limit_bytes) {
  return fail(Code::kResourceExhausted, path + ": the input exceeds the file size limit of " +
                                            std::to_string(limit_bytes) + " bytes");
}

Result<std::string> read_sized(File& file, const std::string& path, std::uint64_t limit_bytes) {
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  if (size > limit_bytes) {
    return fail(Code::kResourceExhausted, path + ": " + std::to_string(size) +
                                              " bytes exceeds the file size limit of " +
                                              std::to_string(limit_bytes));
  }
  std::string out(size, '\0');
  TRUSS_ASSIGN(const std::size_t got, file.pread(out, 0));
  out.resize(got);
  return out;
}

/// Reads beyond the reported size, which is 0 in /proc and in some FUSE file systems.
Result<std::string> read_to_end(File& file, const std::string& path, std::uint64_t limit_bytes) {
  TRUSS_ASSIGN(std::string out, read_sized(file, path, limit_bytes));
  for (InputChunk chunk{}; out.size() <= limit_bytes;) {
    TRUSS_ASSIGN(const std::size_t got, file.pread(chunk, out.size()));
    if (got == 0) return out;
    out.append(chunk.data(), got);
  }
  return input_too_long(path, limit_bytes);
}

Result<std::string> read_descriptor(int fd, const std::string& path, std::uint64_t limit_bytes) {
  if (::isatty(fd) == 1)
    return fail(Code::kInvalidArgument, path + " is a terminal; use a pipe, or name a file");
  std::string out;
  InputChunk chunk{};
  while (const ssize_t got = ::read(fd, chunk.data(), chunk.size())) {
    if (got > 0) {
      out.append(chunk.data(), static_cast<std::size_t>(got));
      if (out.size() > limit_bytes) return input_too_long(path, limit_bytes);
      continue;
    }
    if (errno != EINTR && errno != EAGAIN) return fail_errno("read " + path, errno);
    pollfd input{.fd = fd, .events = POLLIN, .revents = 0};
    ::poll(&input, 1, -1);
  }
  // The shell does not report that the command in `<(command)` has failed.
  if (out.find_first_not_of(" \t\r\n") != std::string::npos) return out;
  return fail(Code::kInvalidArgument,
              path + ": the piped input is empty; check the command that writes it");
}

Result<std::string> read_stream(const std::string& path, std::uint64_t limit_bytes) {
  // A socket, or a pipe that another user created, cannot be opened again by its path.
  if (const auto fd = named_descriptor(path)) return read_descriptor(*fd, path, limit_bytes);
  int fd = -1;
  do fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  while (fd == -1 && errno == EINTR);
  if (fd < 0) return fail_errno("open " + path, errno);
  auto contents = read_descriptor(fd, path, limit_bytes);
  ::close(fd);
  return contents;
}

/// Works for descriptors even if /proc is not mounted.
std::optional<struct stat> input_status(const std::string& path) {
  struct stat info {};
  const auto fd = named_descriptor(path);
  if ((fd ? ::fstat(*fd, &info) : ::stat(path.c_str(), &info)) != 0) return std::nullopt;
  return info;
}

bool is_same_input(const std::string& a, const std::string& b) {
  const auto first = input_status(a), second = input_status(b);
  return first && second && first->st_dev == second->st_dev && first->st_ino == second->st_ino;
}

}  // namespace

std::optional<int> named_descriptor(const std::string& path) {
  if (path == "/dev/stdin") return STDIN_FILENO;
  for (const std::string_view prefix : {"/dev/fd/", "/proc/self/fd/"}) {
    int fd = 0;
    if (path.starts_with(prefix) && absl::SimpleAtoi(path.substr(prefix.size()), &fd)) return fd;
  }
  return std::nullopt;
}

bool is_stream(const std::string& path) {
  const auto info = input_status(path);
  const auto fd = named_descriptor(path);
  if (!info || !fd) return info && S_ISFIFO(info->st_mode);
  return !S_ISREG(info->st_mode) || ::lseek(*fd, 0, SEEK_CUR) != 0 ||
         ::access(path.c_str(), R_OK) != 0;
}

InputFiles::InputFiles(FileSystem& files, const History& earlier) : ForwardingFileSystem(files) {
  for (const auto& [path, contents] : earlier) {
    Piped& piped = paths_[path];
    if (!contents.empty()) piped.emplace(contents);
  }
}

InputFiles::Piped InputFiles::piped_contents(const std::string& path, std::uint64_t limit_bytes) {
  const std::lock_guard lock(mutex_);
  const auto [entry, first_use] = paths_.try_emplace(path);
  Piped& piped = entry->second;
  if (!is_stream(path)) {
    // A named pipe is often deleted after use, and its contents then stay valid.
    if (piped && input_status(path)) piped.reset();
  } else if (first_use) {
    for (const auto& [other, contents] : paths_)
      if (contents && is_same_input(path, other)) return piped = contents;
    piped = read_stream(path, limit_bytes);
  }
  return piped;
}

Result<std::string> InputFiles::read(const std::string& path, std::uint64_t limit_bytes) {
  if (Piped piped = piped_contents(path, limit_bytes)) {
    if (*piped && (*piped)->size() > limit_bytes) return input_too_long(path, limit_bytes);
    return *std::move(piped);
  }
  TRUSS_ASSIGN(const auto file, files_.open(path, {}));
  return read_to_end(*file, path, limit_bytes);
}

InputFiles::History InputFiles::history() const {
  const std::lock_guard lock(mutex_);
  History out;
  for (const auto& [path, piped] : paths_) out[path] = piped ? piped->value_or("") : "";
  return out;
}

Result<std::string> read_file(FileSystem& fs, const std::string& path, std::uint64_t limit_bytes) {
  if (auto* const inputs = dynamic_cast<InputFiles*>(&fs)) return inputs->read(path, limit_bytes);
  if (uses_host_paths(fs)) return InputFiles(fs).read(path, limit_bytes);
  TRUSS_ASSIGN(const auto file, fs.open(path, {}));
  return read_sized(*file, path, limit_bytes);
}

}  // namespace truss
