#include "typed_options.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <sstream>

#include "truss/common/byte_size.h"
#include "truss/common/bytes.h"
#include "truss/common/go_duration.h"
#include "truss/common/log_text.h"
#include "truss/common/parse_number.h"
#include "truss/common/url.h"
#include "truss/net/resolver.h"

namespace truss::peerbench {
namespace {

bool is_host(const std::string& host) {
  if (host.find(':') != std::string::npos) return net::is_numeric_host(host);
  return !host.empty() && std::ranges::all_of(host, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
}

/// Returns an option's handler, which stores the result of `parse` in `*to`.
template <class T, class Parse>
auto store(T* to, Parse parse) {
  return [to, parse](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(*to, parse(text));
    return {};
  };
}

}  // namespace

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

Result<std::string> listener_url(const std::string& text, bool tls, bool local) {
  const UrlParts url = split_url(text);
  HostPort address = url.host_port();
  if (address.ambiguous) address = {url.authority, std::nullopt};  // IPv6 without brackets
  const std::string host(address.host);
  const auto port = parse_port(address.port.value_or(kListenerPort));
  if ((!url.scheme.empty() && !url.is_http()) || !is_host(host) || !port || (port == 0 && !local) ||
      url.path.find_first_not_of('/') != std::string_view::npos) {
    return fail(Code::kInvalidArgument,
                "invalid address " + truss::quoted(text) +
                    " (examples: 10.0.0.2, host-b:2390, [fd00::2]:2390, https://10.0.0.2:2390)");
  }
  return ((url.scheme.empty() ? tls : url.is_tls()) ? "https://" : "http://") +
         (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" +
         std::to_string(*port);
}

void add_duration(tool::Command& command, const std::string& names, const std::string& help,
                  Duration* to, const std::string& shown_default) {
  // In every tool, a --duration without a unit means seconds.
  const auto parse = [names](const std::string& text) {
    const bool seconds =
        names == "--duration" && text.find_first_not_of("0123456789.") == std::string::npos;
    return parse_duration(seconds ? text + "s" : text);
  };
  command.parsed(names, "TIME", help, store(to, parse),
                 shown_default.empty() ? duration_text(*to) : shown_default);
}

void add_bytes(tool::Command& command, const std::string& names, const std::string& help,
               std::uint64_t* to, const std::string& default_text) {
  command.parsed(names, "SIZE", help, store(to, [](const auto& text) { return parse_bytes(text); }),
                 *to == 0 || !default_text.empty() ? default_text : binary_size_text(*to));
}

void add_address(tool::Command& command, const std::string& names, const std::string& help,
                 std::string* to, bool local) {
  command.parsed(names, "HOST[:PORT]", help, [to, local](const std::string& text) -> Result<> {
    TRUSS_TRY(listener_url(text, false, local));
    *to = text;
    return {};
  });
}

void add_url(tool::Command& command, const std::string& names, const std::string& help,
             std::string* to) {
  command.parsed(names, "URL", help, store(to, parse_url));
}

void add_rate(tool::Command& command, const std::string& names, const std::string& help, double* to,
              const std::string& default_text) {
  command.parsed(names, "NUMBER", help, store(to, parse_rate), default_text);
}

void add_count(tool::Command& command, const std::string& names, const std::string& value_name,
               const std::string& help, std::uint64_t* to, Bounds bounds,
               const std::string& default_text) {
  const auto parse = [bounds](const std::string& text) { return parse_count(text, bounds); };
  command.parsed(names, value_name, help, store(to, parse),
                 default_text.empty() ? std::to_string(*to) : default_text);
}

}  // namespace truss::peerbench
