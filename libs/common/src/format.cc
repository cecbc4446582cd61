#include "truss/common/format.h"

#include <absl/strings/str_replace.h>
#include <absl/time/time.h>
#include <spdlog/fmt/fmt.h>

#include <array>

namespace truss {

std::string format_utc(const char* pattern, std::chrono::sys_seconds time, Duration fraction) {
  const absl::Time whole = absl::FromUnixSeconds(time.time_since_epoch().count());
  return absl::FormatTime(pattern, whole + absl::FromChrono(fraction), absl::UTCTimeZone());
}

std::string log_time_text(WallTime time) {
  using namespace std::chrono;
  const auto midnight = floor<days>(time);
  const year_month_day date(midnight);
  const std::int64_t micros = duration_cast<microseconds>(time - midnight).count();
  const std::int64_t second = micros / 1'000'000;
  auto text = std::to_array("0000-00-00T00:00:00.000000Z");
  // Writes the digits of `value` backward, ending before the position `end`.
  const auto put = [&text](std::size_t end, std::int64_t value) {
    for (; value > 0; value /= 10) text[--end] = static_cast<char>('0' + value % 10);
  };
  put(4, static_cast<int>(date.year()));
  put(7, static_cast<unsigned>(date.month()));
  put(10, static_cast<unsigned>(date.day()));
  put(13, second / 3600);
  put(16, second / 60 % 60);
  put(19, second % 60);
  put(26, micros % 1'000'000);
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
