#pragma once

#include <string>

#include "truss/common/error.h"

namespace truss::tool {

/// What tools that replace things in place do with names and owners, for which FileSystem has no
/// word. *Thread:* any.
class Names {
 public:
  virtual ~Names() = default;
  /// Lets two names (of files or folders) trade places, atomically. *Errors:* I/O; kUnimplemented
  /// where the file system can't. *Durability:* none before a sync of the folders they are in.
  virtual Result<> exchange(const std::string& a, const std::string& b) = 0;
  /// Checks that the WAL directory at `path` can be exchanged with a new directory next to it.
  /// *Errors:* kFailedPrecondition, with advice, for a mount point and for a symbolic link.
  virtual Result<> check_exchangeable(const std::string& /*path*/) { return {}; }
  /// Gives `to`, and what lies directly in it if it is a folder, the owner of `like`. Nothing for
  /// what has it already. *Errors:* I/O, kPermissionDenied among them.
  virtual Result<> keep_owner(const std::string& like, const std::string& to) = 0;
};

/// The kernel's.
class PosixNames final : public Names {
 public:
  Result<> exchange(const std::string& a, const std::string& b) override;
  Result<> check_exchangeable(const std::string& path) override;
  Result<> keep_owner(const std::string& like, const std::string& to) override;
};

}  // namespace truss::tool
