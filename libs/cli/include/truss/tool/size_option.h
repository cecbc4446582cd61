#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "truss/common/byte_size.h"
#include "truss/tool/command.h"

namespace truss::tool {

/// Returns an option for Command::add() that takes a number of bytes, with or without a unit.
inline Option size_option(std::string names, std::string value_name, std::string help,
                          std::uint64_t* to) {
  const auto parse = [to](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(*to, parse_byte_size(text));
    return {};
  };
  return {.names = std::move(names),
          .value_name = std::move(value_name),
          .help = std::move(help),
          .to = parse,
          .choices = {},
          .default_text = *to == 0 ? "" : std::to_string(*to)};
}

}  // namespace truss::tool
