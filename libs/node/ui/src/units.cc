#include "units.h"

#include <cmath>
#include <cstdio>

namespace truss::ui {
namespace {

std::string three_digits(double value) {
  char text[32];
  const int decimals = value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2;
  std::snprintf(text, sizeof text, "%.*f", decimals, value);
  return text;
}

}  // namespace

std::string count_text(std::uint64_t count) {
  std::string out = std::to_string(count);
  for (std::size_t at = out.size(); at > 3; at -= 3) out.insert(at - 3, 1, ',');
  return out;
}

std::string seconds_text(double seconds) {
  if (seconds >= 0.9995) return three_digits(seconds) + " s";
  return three_digits(seconds * 1000) + " ms";
}

std::string rate_text(double a_second) {
  if (a_second >= 9.5)
    return count_text(static_cast<std::uint64_t>(std::llround(a_second))) + " /s";
  char text[32];
  std::snprintf(text, sizeof text, "%.1f /s", a_second);
  return text;
}

std::string shortened(std::string_view name, std::size_t most) {
  if (name.size() <= most) return std::string(name);
  const auto inside = [&](std::size_t at) {
    return (static_cast<unsigned char>(name[at]) & 0xC0) == 0x80;
  };
  std::size_t head = most / 2;
  std::size_t tail = name.size() - most / 2;
  for (int i = 0; i < 3 && head > 0 && inside(head); ++i) --head;
  for (int i = 0; i < 3 && tail + 1 < name.size() && inside(tail); ++i) ++tail;
  return std::string(name.substr(0, head)) + "…" + std::string(name.substr(tail));
}

std::string plural(std::uint64_t count, const std::string& one, const std::string& many) {
  return count_text(count) + " " + (count == 1 ? one : many);
}

}  // namespace truss::ui
