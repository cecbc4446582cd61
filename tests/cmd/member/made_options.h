#pragma once

#include <doctest/doctest.h>

#include <string>
#include <variant>
#include <vector>

#include "command_line.h"
#include "options.h"

namespace truss::member {

/// Parses these command-line arguments into options.
inline std::variant<Options, Exit> make(const std::vector<std::string>& words) {
  PosixFileSystem files;
  auto settings = read_settings(words, {}, files);
  if (auto* exit = std::get_if<Exit>(&settings)) return *std::move(exit);
  return make_options(std::get<Settings>(std::move(settings)));
}

/// Parses arguments that must be valid.
inline Options options_of(const std::vector<std::string>& words) {
  auto got = make(words);
  if (const auto* exit = std::get_if<Exit>(&got)) FAIL(exit->err);
  return std::get<Options>(std::move(got));
}

/// Returns the error line for these arguments, or an empty string if they are valid.
inline std::string refusal_of(const std::vector<std::string>& words) {
  auto got = make(words);
  const auto* exit = std::get_if<Exit>(&got);
  if (exit == nullptr) return "";
  CHECK(exit->code == 1);
  return exit->err;
}

}  // namespace truss::member
