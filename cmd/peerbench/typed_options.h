#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/tool/command.h"

/// Parses and range-checks the values of options. An invalid value of an option that an add_*()
/// function has added makes the program exit with code 2.
namespace truss::peerbench {

/// `10ms`, `1.5s`, `2m`, `250us`; more than zero, at most a day. Errors: kInvalidArgument.
Result<Duration> parse_duration(const std::string& text);

/// Messages a second, 0.1 to 1000000. Errors: kInvalidArgument.
Result<double> parse_rate(const std::string& text);

/// A number from `least` to `most`. Errors: kInvalidArgument.
struct Bounds {
  std::uint64_t least;
  std::uint64_t most;
};
Result<std::uint64_t> parse_count(const std::string& text, Bounds bounds);
/// A size for parse_byte_size(), by default from 1 byte to 1 TiB. Errors: kInvalidArgument.
Result<std::uint64_t> parse_bytes(const std::string& text, Bounds bounds = {1, 1ULL << 40});

/// `http://HOST:PORT`, or https; slashes at its end are taken off. Errors: kInvalidArgument.
Result<std::string> parse_url(const std::string& text);
/// At least one, separated by commas. Errors: kInvalidArgument.
Result<std::vector<std::string>> parse_urls(const std::string& text);

/// The port of `peerbench serve`, unless the user names another.
inline constexpr const char* kListenerPort = "2390";

/// Completes `HOST`, `HOST:PORT` or a URL to `SCHEME://HOST:PORT`. An IPv6 address needs brackets
/// only before a port. `tls` selects the scheme if the text has none. Port 0 is valid only for a
/// `local` address. Errors: kInvalidArgument.
Result<std::string> listener_url(const std::string& text, bool tls, bool local);

void add_duration(tool::Command& command, const std::string& names, const std::string& help,
                  Duration* to, const std::string& shown_default = "");
void add_bytes(tool::Command& command, const std::string& names, const std::string& help,
               std::uint64_t* to, const std::string& default_text = "");
/// Adds an option for listener_url(). `to` receives the text as it was typed, because the scheme
/// depends on other options.
void add_address(tool::Command& command, const std::string& names, const std::string& help,
                 std::string* to, bool local);
void add_url(tool::Command& command, const std::string& names, const std::string& help,
             std::string* to);
void add_rate(tool::Command& command, const std::string& names, const std::string& help, double* to,
              const std::string& default_text);
void add_count(tool::Command& command, const std::string& names, const std::string& value_name,
               const std::string& help, std::uint64_t* to, Bounds bounds,
               const std::string& default_text = "");

}  // namespace truss::peerbench
