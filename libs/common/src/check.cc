#include "truss/common/check.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "fatal_exit.h"
#include "truss/common/abort_reason.h"

namespace truss {
namespace {

std::atomic_flag abort_reason_said;
std::atomic<std::size_t> abort_reason_size{0};
char abort_reason_text[512];
void (*end_listener)(std::string_view) = nullptr;

}  // namespace

void record_abort_reason(std::string_view why) noexcept {
  if (abort_reason_said.test_and_set()) return;
  const std::size_t size = std::min(why.size(), sizeof abort_reason_text);
  std::copy_n(why.data(), size, abort_reason_text);
  abort_reason_size = size;
}

std::string_view abort_reason() noexcept { return {abort_reason_text, abort_reason_size}; }

void tell_before_end(void (*listener)(std::string_view)) noexcept { end_listener = listener; }

void tell_listener(std::string_view why) {
  if (end_listener != nullptr) end_listener(why);
}

void check_failed(const char* expression, const char* file, int line, std::string_view message) {
  char text[sizeof abort_reason_text];
  const int size = std::snprintf(text, sizeof text, "check failed: %s%s%.*s (%s:%d)", expression,
                                 message.empty() ? "" : ": ", static_cast<int>(message.size()),
                                 message.data(), file, line);
  const std::string_view whole(text, std::clamp<std::size_t>(size, 0, sizeof text - 1));
  record_abort_reason(whole);
  begin_fatal_exit();
  std::signal(SIGALRM, [](int) { std::abort(); });  // The handler of SIGABRT writes the log files.
  std::fprintf(stderr, "%.*s\n", static_cast<int>(whole.size()), whole.data());
  ::alarm(0);  // A sanitizer's or a fuzzer's handler of SIGABRT may need longer than the deadline.
  std::abort();
}

}  // namespace truss
