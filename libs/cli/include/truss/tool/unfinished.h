#pragma once

#include <string>

#include "truss/common/claim.h"

/// Prevents SIGINT, SIGTERM, SIGHUP or a closed pipe from leaving partial results. Creating the
/// first Unfinished or InterruptGuard installs the signal handlers and ignores SIGPIPE for the rest
/// of the process's life.
namespace truss::tool {

/// Lets the process continue when the reader of its output closes the pipe. Commands that modify a
/// cluster call this, because they create no Unfinished or InterruptGuard.
void outlive_closed_pipes();

/// Prints `why` to standard error, removes all Unfinished paths and exits with `exit_code`. While
/// an InterruptGuard exists, it does nothing and returns.
void give_up(const std::string& why, int exit_code);

/// Marks a file or directory as incomplete. If the process is interrupted while this object exists,
/// the path is removed and the process exits with kInterrupted. *Thread:* any.
class Unfinished {
 public:
  explicit Unfinished(std::string path);
  /// Creates and locks `path` by calling `claim`, a function from claim.h, and holds that lock. An
  /// interruption during the call neither leaves the new path behind nor removes another process's
  /// file.
  static Result<Unfinished> claimed(Result<Claim> (*claim)(FileSystem&, const std::string&),
                                    FileSystem& fs, const std::string& path);
  ~Unfinished();
  Unfinished(Unfinished&& other) noexcept;
  Unfinished& operator=(Unfinished&&) = delete;

 private:
  Unfinished(std::string path, Claim claim) : path_(std::move(path)), claim_(std::move(claim)) {}

  std::string path_;  ///< empty once moved from
  Claim claim_;
};

/// While an InterruptGuard exists, interruptions are ignored: the command completes all its steps
/// and exits normally. *Thread:* any.
class InterruptGuard {
 public:
  InterruptGuard();
  ~InterruptGuard();
  InterruptGuard(const InterruptGuard&) = delete;
  InterruptGuard& operator=(const InterruptGuard&) = delete;
};

}  // namespace truss::tool
