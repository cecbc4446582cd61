#include "audit/json_line.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "truss/common/text.h"

namespace truss::api {
namespace {

bool needs_no_escape(char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }

}  // namespace

void append_utc_time(std::string& out, WallTime time) {
  using namespace std::chrono;
  const auto midnight = floor<days>(time);
  const year_month_day date(midnight);
  const std::int64_t micros = duration_cast<microseconds>(time - midnight).count();
  const std::int64_t second = micros / 1'000'000;
  auto text = std::to_array("0000-00-00T00:00:00.000000Z");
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
  out.append(text.data(), text.size() - 1);
}

void JsonLine::start_value(std::string_view label) {
  if (!out_.empty() && out_.back() != '{' && out_.back() != '[') out_ += ',';
  if (label.empty()) return;
  out_ += '"';
  out_ += label;
  out_ += '"';
  out_ += ':';
}

JsonLine& JsonLine::word(std::string_view label, std::string_view value) {
  start_value(label);
  out_ += '"';
  out_ += value;
  out_ += '"';
  return *this;
}

JsonLine& JsonLine::text(std::string_view label, ByteView value) {
  if (value.empty()) return *this;
  if (std::ranges::all_of(value, [](char c) { return needs_no_escape(c); })) {
    return word(label, value);
  }
  std::string printable;
  append_printable(printable, value);
  start_value(label);
  append_json_string(out_, printable);
  return *this;
}

JsonLine& JsonLine::number(std::string_view label, std::int64_t value) {
  std::array<char, 20> digits{};
  start_value(label);
  out_ += std::string_view(digits.data(),
                           std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr);
  return *this;
}

JsonLine& JsonLine::flag(std::string_view label, bool value) {
  start_value(label);
  out_ += value ? "true" : "false";
  return *this;
}

JsonLine& JsonLine::hex(std::string_view label, std::uint64_t value, std::size_t width) {
  std::array<char, 16> digits{};
  std::size_t size = 0;
  for (; value != 0 || size < std::clamp<std::size_t>(width, 1, digits.size()); value >>= 4) {
    digits[digits.size() - ++size] = "0123456789abcdef"[value & 15];
  }
  return word(label, {digits.data() + digits.size() - size, size});
}

JsonLine& JsonLine::time(std::string_view label, WallTime value) {
  start_value(label);
  out_ += '"';
  append_utc_time(out_, value);
  out_ += '"';
  return *this;
}

JsonLine& JsonLine::fields(std::string_view encoded) {
  start_value({});
  out_ += encoded;
  return *this;
}

JsonLine& JsonLine::open(std::string_view label, char bracket) {
  start_value(label);
  out_ += bracket;
  return *this;
}

JsonLine& JsonLine::close(char bracket) {
  out_ += bracket;
  return *this;
}

std::string_view JsonLine::end() { return out_ += "}\n"; }

}  // namespace truss::api
