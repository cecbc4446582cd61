#include "durations.h"

#include <cstdlib>
#include <sstream>

#include "truss/common/byte_size.h"
#include "truss/common/go_duration.h"
#include "truss/common/parse_number.h"
#include "truss/common/url.h"

namespace truss::peerbench {

Result<Duration> parse_duration(const std::string& text) {
  const auto time = parse_go_duration(text);
  if (time && *time > Duration::zero() && *time <= std::chrono::hours(24)) return *time;
  return fail(Code::kInvalidArgument,
              "invalid duration \"" + text +
                  "\" (expected more than 0 and at most 24h; examples: 250us, 10ms, 1.5s, 2m)");
}

Result<std::uint64_t> parse_bytes(const std::string& text, Bounds bounds) {
  TRUSS_ASSIGN(const std::uint64_t bytes, parse_byte_size(text));
  if (bytes >= bounds.least && bytes <= bounds.most) return bytes;
  return fail(Code::kInvalidArgument, "invalid size \"" + text + "\" (expected " +
                                          std::to_string(bounds.least) + " to " +
                                          std::to_string(bounds.most) + " bytes)");
}

Result<double> parse_rate(const std::string& text) {
  char* end = nullptr;
  const double rate = std::strtod(text.c_str(), &end);
  const bool whole = end != text.c_str() && *end == '\0';
  if (whole && rate >= 0.1 && rate <= 1e6) return rate;
  return fail(Code::kInvalidArgument,
              "invalid rate \"" + text + "\" (expected 0.1 to 1000000 per second)");
}

Result<std::uint64_t> parse_count(const std::string& text, Bounds bounds) {
  const auto value = parse_number<std::uint64_t>(text);
  if (value && *value >= bounds.least && *value <= bounds.most) return *value;
  return fail(Code::kInvalidArgument, "invalid number \"" + text + "\" (expected an integer from " +
                                          std::to_string(bounds.least) + " to " +
                                          std::to_string(bounds.most) + ")");
}

Result<std::string> parse_url(const std::string& text) {
  std::string url = text;
  while (url.ends_with('/')) url.pop_back();
  const UrlParts parts = split_url(url);
  if (parts.is_http() && parts.is_host_and_port() && parse_port(*parts.host_port().port) != 0)
    return url;
  return fail(
      Code::kInvalidArgument,
      "invalid URL \"" + text + "\" (examples: http://10.0.0.1:2380, https://10.0.0.1:2380)");
}

Result<std::vector<std::string>> parse_urls(const std::string& text) {
  std::vector<std::string> out;
  std::istringstream in(text);
  for (std::string word; std::getline(in, word, ',');) {
    TRUSS_ASSIGN(out.emplace_back(), parse_url(word));
  }
  if (out.empty())
    return fail(Code::kInvalidArgument, "expected at least one URL, got \"" + text + "\"");
  return out;
}

}  // namespace truss::peerbench
