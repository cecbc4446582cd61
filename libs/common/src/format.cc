#include "truss/common/format.h"

#include <absl/strings/str_replace.h>
#include <absl/time/time.h>
#include <spdlog/fmt/fmt.h>

#include <array>
#include <charconv>
#include <utility>

namespace truss {

std::string format_utc(const char* pattern, std::chrono::sys_seconds time, Duration fraction) {
  const absl::Time whole = absl::FromUnixSeconds(time.time_since_epoch().count());
  return absl::FormatTime(pattern, whole + absl::FromChrono(fraction), absl::UTCTimeZone());
}

std::string log_time_text(WallTime time) {
  using namespace std::chrono;
  // The audit log calls this for every request, so Abseil formats each second only once.
  thread_local sys_seconds cached = sys_seconds::min();
  thread_local auto text = std::to_array("0000-00-00T00:00:00.000000Z");
  constexpr std::size_t kDot = 19;
  const auto whole = floor<seconds>(time);
  if (std::exchange(cached, whole) != whole) format_utc(whole).copy(text.data(), kDot);
  // The leading 1 pads the fraction with zeros, and the dot then replaces it.
  std::to_chars(&text[kDot], &text.back(), 1'000'000 + floor<microseconds>(time - whole).count());
  text[kDot] = '.';
  return text.data();
}

std::string hex_text(std::uint64_t value, std::size_t width) {
  return fmt::format("{:0{}x}", value, width);
}

std::string markup_escaped(std::string_view text, MarkupQuotes quotes) {
  std::string out(text);
  absl::StrReplaceAll({{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}}, &out);
  if (quotes == MarkupQuotes::kEscape) absl::StrReplaceAll({{"\"", "&#34;"}, {"'", "&#39;"}}, &out);
  return out;
}

}  // namespace truss
