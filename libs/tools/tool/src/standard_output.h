#pragma once

#include <streambuf>
#include <string>

namespace truss::tool {

/// Standard output, in large pieces, or a line at once on a terminal. When it can't be written (a
/// full disk), the process ends there and then with kIo, unless it is in the midst of steps that
/// belong together: nobody would see what it goes on to print. *Thread:* one.
class StandardOutput final : public std::streambuf {
 public:
  StandardOutput();

 protected:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override;
  int_type overflow(int_type c) override;
  int sync() override;

 private:
  bool drain();

  std::string held_;
  const bool by_line_;
};

}  // namespace truss::tool
