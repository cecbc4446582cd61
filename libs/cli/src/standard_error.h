#pragma once

#include <streambuf>
#include <string_view>

namespace truss::tool {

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
