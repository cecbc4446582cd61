#pragma once

#include <string>

#include "truss/common/claim.h"

/// What an interruption (SIGINT, SIGTERM, SIGHUP) or a closed pipe must not leave half done. The
/// first object of these kinds sees to both for the rest of the process: a pipe that nobody reads
/// any more no longer ends it.
namespace truss::tool {

/// For commands that write elsewhere than to files: they go on when nobody reads their output.
void outlive_closed_pipes();

/// Ends the process as an interruption does, with `why` on standard error. Returns only while an
/// InterruptGuard lives.
void give_up(const std::string& why, int exit_code);

/// A file or folder that is of no use before it is finished: an interruption removes it, then ends
/// the process with kInterrupted. *Thread:* any.
class Unfinished {
 public:
  explicit Unfinished(std::string path);
  /// Makes it by one of the functions of claim.h, and keeps the claim. An interruption meanwhile
  /// neither leaves it behind nor removes another process's.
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

/// While one lives, an interruption is left out: the steps are done to the last, and the command
/// ends as if nothing had been. *Thread:* any.
class InterruptGuard {
 public:
  InterruptGuard();
  ~InterruptGuard();
  InterruptGuard(const InterruptGuard&) = delete;
  InterruptGuard& operator=(const InterruptGuard&) = delete;
};

}  // namespace truss::tool
