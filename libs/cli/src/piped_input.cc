#include "truss/tool/piped_input.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <optional>

namespace truss::tool {
namespace {

std::optional<int> input_descriptor(const std::string& path) {
  if (path == "-") return STDIN_FILENO;
  const auto fd = named_descriptor(path);
  if (fd && (*fd == STDIN_FILENO || (::fcntl(*fd, F_GETFL) & O_ACCMODE) == O_RDONLY)) return fd;
  return std::nullopt;
}

std::string descriptor_path(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

std::string default_scratch() {
  const char* chosen = std::getenv("TMPDIR");
  if (chosen != nullptr && *chosen != '\0') return chosen;
  return ::access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
}

Result<> copy_until_end(int from, File& to) {
  std::string buffer(std::size_t{1} << 20, '\0');
  for (std::uint64_t offset = 0;;) {
    const ssize_t got = ::read(from, buffer.data(), buffer.size());
    if (got == 0) return {};
    if (got < 0) {
      if (errno != EINTR && errno != EAGAIN) return fail_errno("read", errno);
      pollfd input{.fd = from, .events = POLLIN, .revents = 0};
      ::poll(&input, 1, -1);
      continue;
    }
    TRUSS_TRY(to.pwrite({buffer.data(), static_cast<std::size_t>(got)}, offset));
    offset += static_cast<std::uint64_t>(got);
  }
}

Result<int> copy_to_scratch(FileSystem& fs, int from, const std::string& scratch) {
  if (::isatty(from) == 1)
    return fail(Code::kInvalidArgument,
                "standard input is a terminal; pipe a snapshot into the command, or name a file");
  const std::string what =
      "cannot copy the piped input to " + scratch + " (TMPDIR selects another directory)";
  std::string name = join_path(scratch, "truss-input-XXXXXX");
  const int fd = ::mkostemp(name.data(), O_CLOEXEC);
  if (fd < 0) return fail_errno(what, errno);
  const auto file = fs.open(name, {.write = true});
  ::unlink(name.c_str());
  const Result<> copied = file ? copy_until_end(from, **file) : Unexpected(file.error());
  if (copied) return fd;
  ::close(fd);
  // The message of a failed write names the temporary file, which the user has never seen.
  const Error& error = copied.error();
  return error.sys_errno != 0 ? fail_errno(what, error.sys_errno) : fail(what, error);
}

}  // namespace

bool names_piped_input(const std::string& path) { return input_descriptor(path).has_value(); }

PipedInput::~PipedInput() {
  for (const auto& [input, copy] : copies_)
    if (copy) ::close(*copy);
}

Result<std::string> PipedInput::resolve(const std::string& path) {
  const auto fd = input_descriptor(path);
  if (!fd) return path;
  const std::lock_guard lock(mutex_);
  if (!copies_.contains(*fd)) {
    if (!is_stream(descriptor_path(*fd))) return descriptor_path(*fd);
    copies_.emplace(*fd,
                    copy_to_scratch(files_, *fd, scratch_.empty() ? default_scratch() : scratch_));
  }
  return copies_.at(*fd).transform(descriptor_path);
}

Result<std::unique_ptr<File>> PipedInput::open(const std::string& path, OpenOptions options) {
  if (options.write && names_piped_input(path))
    return fail(Code::kInvalidArgument,
                path + " is piped input, which cannot be written; name a file");
  TRUSS_ASSIGN(const std::string real, resolve(path));
  return files_.open(real, options);
}

Result<FileInfo> PipedInput::stat(const std::string& path) {
  TRUSS_ASSIGN(const std::string real, resolve(path));
  return files_.stat(real);
}

Result<std::string> PipedInput::read(const std::string& path, std::uint64_t limit_bytes) {
  return InputFiles::read(path == "-" ? "/dev/stdin" : path, limit_bytes);
}

}  // namespace truss::tool
