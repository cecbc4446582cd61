#include "standard_streams.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <unistd.h>

#include <cerrno>

#include "truss/common/error.h"
#include "truss/common/visible_text.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/unfinished.h"
#include "typed.h"

namespace truss::tool {
namespace {

constexpr std::size_t kBufferBytes = 64 << 10;

/// Writes all of `bytes` to standard output. Returns 0, or the errno of the failed write.
int write_all(const std::string& bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    const ssize_t written = ::write(STDOUT_FILENO, bytes.data() + at, bytes.size() - at);
    if (written < 0 && errno != EINTR) return errno;
    if (written > 0) at += static_cast<std::size_t>(written);
  }
  return 0;
}

/// Each part of a path is replaced separately, because a message may show a derived path.
void escape_typed_line_breaks(const std::string& word, std::string& message) {
  if (word.find('\n') == std::string::npos) return;
  const std::vector<std::string> names = absl::StrSplit(word, absl::ByAnyChar("/=,"));
  for (const std::string& name : names) {
    if (name != "\n") absl::StrReplaceAll({{name, visible_text(name)}}, &message);
  }
}

std::string visible_message(std::string message) {
  if (message == kEraseLine) return message;
  for (const TypedPart& part : typed().parts)
    for (const std::string& word : part.words) escape_typed_line_breaks(word, message);
  std::vector<std::string> lines = absl::StrSplit(message, '\n');
  for (std::string& line : lines) line = visible_text(line);
  return absl::StrJoin(lines, "\n");
}

}  // namespace

StandardOutput::StandardOutput() : by_line_(::isatty(STDOUT_FILENO) == 1) {}

bool StandardOutput::drain() {
  const int error = write_all(buffer_);
  buffer_.clear();
  if (error == 0) return true;
  if (error == EPIPE) return false;  // the reader closed the pipe on purpose, as `head` does
  const std::string program = typed().parts.empty() ? "" : typed().program() + ": ";
  give_up(program + fail_errno("write to standard output", error).error().message, kIo);
  return false;
}

std::streamsize StandardOutput::xsputn(const char* bytes, std::streamsize size) {
  buffer_.append(bytes, static_cast<std::size_t>(size));
  const bool now =
      buffer_.size() >= kBufferBytes || (by_line_ && buffer_.find('\n') != std::string::npos);
  return !now || drain() ? size : 0;
}

StandardOutput::int_type StandardOutput::overflow(int_type c) {
  if (traits_type::eq_int_type(c, traits_type::eof())) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

int StandardOutput::sync() { return drain() ? 0 : -1; }

std::streamsize StandardError::xsputn(const char* bytes, std::streamsize size) {
  const std::string text = visible_message({bytes, static_cast<std::size_t>(size)});
  return target_.sputn(text.data(), std::ssize(text)) == std::ssize(text) ? size : 0;
}

StandardError::int_type StandardError::overflow(int_type c) {
  if (traits_type::eq_int_type(c, traits_type::eof())) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

}  // namespace truss::tool
