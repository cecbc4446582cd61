#pragma once

#include <functional>
#include <memory>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/tool/command.h"

namespace truss::boltctl {

/// The operating system services that boltctl uses. References are borrowed and must outlive the
/// commands.
struct Environment {
  FileSystem& files;
  Clock& clock;
  unsigned threads = 1;  ///< number of threads that walk a file in parallel
  /// Gives the file `to` the owner and mode of the file `from`.
  std::function<Result<>(const std::string& from, const std::string& to)> keep_owner{};
  /// Describes the anonymous and file-backed memory that the process uses, for `bench`.
  std::function<std::string()> resident{};
  std::function<void(Duration)> sleep{};  ///< waits between the samples of `plot --duration`
  /// Creates the hard link `to` for the file `from`. Errors: kUnimplemented if the link cannot be
  /// created.
  std::function<Result<>(const std::string& from, const std::string& to)> link{};
  /// Returns true if both paths refer to the same file.
  std::function<bool(const std::string& a, const std::string& b)> same_file{};
};

/// The description of boltctl's command line, ready for tool::run_tool().
class Commands {
 public:
  explicit Commands(const Environment& environment);
  ~Commands();
  const tool::Command& root() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::boltctl
