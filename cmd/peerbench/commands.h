#pragma once

#include <memory>
#include <string>

#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/snaptool/member_options.h"
#include "truss/tool/command.h"

namespace truss::peerbench {

/// What the outside gives peerbench.
struct Environment {
  FileSystem& files;  ///< borrowed, as the next
  Runtime& runtime;
  std::string command_line;         ///< as it goes into reports
  snaptool::Variables variables{};  ///< Reads environment variables. Null means that none are set.
};

/// The description of peerbench's command line, ready for tool::run_tool().
class Commands {
 public:
  explicit Commands(Environment environment);
  ~Commands();
  const tool::Command& root() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::peerbench
