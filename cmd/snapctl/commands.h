#pragma once

#include <functional>
#include <memory>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/snaptool/member_options.h"
#include "truss/tool/command.h"
#include "truss/tool/names.h"
#include "truss/tool/piped_input.h"

namespace truss::snapctl {

/// The services that snapctl takes from its environment. `files` and `clock` are borrowed.
struct Environment {
  FileSystem& files;
  Clock& clock;
  unsigned processors;                 ///< The number of threads that scan a whole file.
  std::function<void(Duration)> wait;  ///< Sleeps for the given duration.
  snaptool::Variables variables{};  ///< Reads environment variables. Null means that none are set.
  tool::Names* names =
      nullptr;  ///< Sets the owner of restored files. If null, the caller owns them.
  tool::PipedInput* piped = nullptr;  ///< The layer of `files` that reads pipes, if there is one.
};

/// The definition of snapctl's command line, for tool::run_tool().
class Commands {
 public:
  explicit Commands(Environment environment);
  ~Commands();
  const tool::Command& root() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::snapctl
