#pragma once

#include <streambuf>
#include <string>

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

}  // namespace truss::tool
