#pragma once

#include <functional>
#include <streambuf>
#include <string>

#include "truss/tool/console.h"

namespace truss::tool {

/// Guards the output of a command that reads a file without a lock. While this object exists, text
/// for `console.out` is held back in chunks of whole lines. A chunk is printed only if `is_valid`
/// returns true after the chunk was produced. Otherwise it and all later text are dropped, and the
/// caller must report that. *Thread:* one.
class CheckedOutput final : private std::streambuf {
 public:
  CheckedOutput(Console& console, std::function<bool()> is_valid);
  ~CheckedOutput() override;
  CheckedOutput(const CheckedOutput&) = delete;
  CheckedOutput& operator=(const CheckedOutput&) = delete;

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override;
  int_type overflow(int_type c) override;
  int sync() override;
  /// Prints the first `bytes` of `held_` if they are valid. Returns false once output is being
  /// dropped.
  bool release(std::size_t bytes);

  Console& console_;
  const std::function<bool()> is_valid_;
  std::streambuf* const target_;
  std::string held_;
  bool invalid_ = false;
  bool write_failed_ = false;
};

}  // namespace truss::tool
