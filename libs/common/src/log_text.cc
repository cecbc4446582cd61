#include "truss/common/log_text.h"

#include <cstdio>

namespace truss {
namespace {

/// Formats `count / unit` with up to `digits` decimals and no trailing zeros.
std::string decimal(std::uint64_t count, std::uint64_t unit, int digits) {
  std::string out = std::to_string(count / unit);
  std::string rest = std::to_string(count % unit);
  rest.insert(0, static_cast<std::size_t>(digits) - rest.size(), '0');
  while (!rest.empty() && rest.back() == '0') rest.pop_back();
  return rest.empty() ? out : out + "." + rest;
}

std::string below_a_second(std::uint64_t ns) {
  if (ns < 1'000) return std::to_string(ns) + "ns";
  if (ns < 1'000'000) return decimal(ns, 1'000, 3) + "\xc2\xb5s";
  return decimal(ns, 1'000'000, 6) + "ms";
}

}  // namespace

/// Formats a duration as Go does, for example `1h2m3.5s`.
std::string duration_text(Duration time) {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  const auto count = static_cast<std::uint64_t>(time.count());
  const std::uint64_t ns = time < Duration::zero() ? ~count + 1 : count;
  const std::string sign = time < Duration::zero() ? "-" : "";
  if (ns == 0) return "0s";
  if (ns < kSecond) return sign + below_a_second(ns);
  const std::uint64_t minutes = ns / (60 * kSecond);
  std::string out = sign;
  if (minutes >= 60) out += std::to_string(minutes / 60) + "h";
  if (minutes > 0) out += std::to_string(minutes % 60) + "m";
  return out + decimal(ns % (60 * kSecond), kSecond, 9) + "s";
}

std::string seconds_text(double seconds) {
  // `from_ten` is the number of decimals for values from 10 to 100. Thresholds such as 99.95 are
  // the values that would round up to the next power of ten.
  const auto in = [](const char* unit, double value, int from_ten = 1) {
    const int decimals = value >= 99.95 ? 0 : value >= 9.995 ? from_ten : 2;
    char out[32];
    std::snprintf(out, sizeof out, "%.*f %s", decimals, value, unit);
    return std::string(out);
  };
  if (seconds < 0.0009995) return in("us", seconds * 1e6, 0);
  if (seconds < 0.9995) return in("ms", seconds * 1e3);
  if (seconds < 120) return in("s", seconds);
  return seconds < 7200 ? in("min", seconds / 60) : in("h", seconds / 3600);
}

std::string size_text(std::uint64_t bytes) {
  static constexpr const char* kUnits[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return std::to_string(bytes) + " B";
  std::size_t unit = 0;
  double value = static_cast<double>(bytes);
  for (; value >= 1000; ++unit) value /= 1000;
  value = static_cast<double>(static_cast<std::uint64_t>(value * 10 + 0.5)) / 10;
  char out[32];
  std::snprintf(out, sizeof out, value < 10 ? "%.1f %s" : "%.0f %s", value, kUnits[unit]);
  return out;
}

std::string binary_size_text(std::uint64_t bytes) {
  static constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  std::size_t unit = 0;
  auto value = static_cast<double>(bytes);
  for (; value >= 1023.95; ++unit) value /= 1024;  // Rounding must not give 1024.0.
  char out[32];
  std::snprintf(out, sizeof out, unit == 0 ? "%.0f %s" : "%.1f %s", value, kUnits[unit]);
  return out;
}

}  // namespace truss
