#pragma once

#include <string>

#include "truss/display/value_display.h"
#include "truss/tool/session.h"

namespace truss::display {

/// The flags that select how a command shows values. The command borrows this object.
class DisplayOptions {
 public:
  /// `program` starts each message on standard error.
  explicit DisplayOptions(const char* program) : program_(program) {}

  /// Adds --pretty, --objects and --descriptors. Call it after the command's own flags are added.
  void add_to(tool::Command& command);
  /// Also adds --changes.
  void add_with_changes_to(tool::Command& command);

  /// The result borrows `console`. Errors: kInvalidArgument if the descriptor set is unusable.
  Result<ValueDisplay> open(const tool::Session& session, tool::Console& console,
                            bool redact = false) const;

 private:
  const char* program_;
  bool pretty_ = true;  ///< false only with --pretty=false
  bool objects_ = false;
  bool changes_ = false;
  std::string descriptors_;
};

}  // namespace truss::display
