#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "truss/test_support/contents.h"
#include "truss/tool/documents.h"

namespace truss::test_support {

/// Every command that does something shows how it is used.
inline void check_examples(const tool::Command& command) {
  if (command.runs()) CHECK_MESSAGE(!command.examples().empty(), command.name(), " has no example");
  for (const auto& sub : command.commands()) check_examples(*sub);
}

/// The first screen fits a terminal of 24 by 80 characters, and lists documented commands.
inline void check_first_screen(const tool::Command& root) {
  const std::string screen = tool::help_text(root);
  CHECK(std::ranges::count(screen, '\n') <= 24);
  std::istringstream lines(screen);
  for (std::string line; std::getline(lines, line);) CHECK_MESSAGE(line.size() <= 80, line);
  int tasks = 0;
  for (const tool::ScreenLine& line : root.first_screen()) {
    if (line.usage.empty()) continue;
    ++tasks;
    const bool exists = std::ranges::any_of(root.commands(), [&](const auto& command) {
      return (line.usage + " ").starts_with(command->name() + " ");
    });
    CHECK_MESSAGE(exists, line.usage, " names no documented command");
  }
  CHECK(tasks >= 1);
}

/// Checks that a tool's manual and completions in docs/ are those of its description. With
/// TRUSS_REWRITE=1 in the environment the files are written anew, to be reviewed like prose.
/// \param docs  source_dir() + "/docs/"
inline void check_tool_documents(const tool::Command& root, const std::string& docs) {
  check_examples(root);
  if (!root.is_run_elsewhere()) check_first_screen(root);
  for (const tool::Document& document : tool::documents(root)) {
    const std::string path = docs + document.path;
    if (std::getenv("TRUSS_REWRITE") != nullptr)
      std::ofstream(path, std::ios::binary) << document.text;
    CHECK_MESSAGE(contents(path) == document.text, path,
                  " is stale: run its test with TRUSS_REWRITE=1");
  }
}

}  // namespace truss::test_support
