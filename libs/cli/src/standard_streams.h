#pragma once

#include <streambuf>
#include <string>
#include <string_view>

namespace truss::tool {

/// Buffers standard output in large chunks, or by line on a terminal. If a write fails, for example
/// on a full disk, further output would be lost, so the process exits immediately with kIo unless
/// an InterruptGuard exists. *Thread:* one.
class StandardOutput final : public std::streambuf {
 public:
  StandardOutput();

 protected:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override;
  int_type overflow(int_type c) override;
  int sync() override;

 private:
  bool drain();

  std::string buffer_;
  const bool by_line_;
};

/// Erases the current line of a terminal. StandardError passes it on if it is written alone.
inline constexpr std::string_view kEraseLine = "\r\033[K";

/// Applies visible_text() to every line of every message, so that no file name can control the
/// terminal. A line break inside a name on the command line is escaped too. *Thread:* any.
class StandardError final : public std::streambuf {
 public:
  /// `target` must outlive this object.
  explicit StandardError(std::streambuf& target) : target_(target) {}

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override;
  int_type overflow(int_type c) override;
  int sync() override { return target_.pubsync(); }

  std::streambuf& target_;
};

}  // namespace truss::tool
