#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "truss/common/bytes.h"
#include "truss/common/go_duration.h"
#include "truss/tool/command.h"

namespace truss::tool {

/// Returns an option for Command::add() that takes whole seconds, such as `90`, `90s` or `1m30s`.
inline Option seconds_option(std::string names, std::string help, std::uint64_t* to) {
  const auto parse = [to](const std::string& text) -> Result<> {
    constexpr std::chrono::seconds kSecond(1);
    const bool bare = text.find_first_not_of("0123456789") == std::string::npos;
    const auto time = parse_go_duration(bare ? text + "s" : text);
    if (!time || time->count() < 0 || (*time % kSecond).count() != 0)
      return fail(Code::kInvalidArgument, "invalid duration " + truss::quoted(text) +
                                              "; expected whole seconds, such as 10, 10s or 5m");
    *to = static_cast<std::uint64_t>(*time / kSecond);
    return {};
  };
  return {.names = std::move(names),
          .value_name = "TIME",
          .help = std::move(help),
          .to = parse,
          .choices = {},
          .default_text = ""};
}

}  // namespace truss::tool
