#include "truss/tool/names.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "truss/common/file_identity.h"
#include "truss/common/file_system.h"

namespace truss::tool {
namespace {

Result<> give_one(const struct stat& like, const std::string& path) {
  struct stat now {};
  if (::lstat(path.c_str(), &now) != 0) return fail_errno("stat " + path, errno);
  if (now.st_uid == like.st_uid && now.st_gid == like.st_gid) return {};
  if (::lchown(path.c_str(), like.st_uid, like.st_gid) != 0)
    return fail_errno("chown " + path, errno);
  return {};
}

}  // namespace

Result<> PosixNames::exchange(const std::string& a, const std::string& b) {
  if (::renameat2(AT_FDCWD, a.c_str(), AT_FDCWD, b.c_str(), RENAME_EXCHANGE) == 0) return {};
  if (errno == EINVAL || errno == ENOSYS)
    return fail(
        Code::kUnimplemented,
        "this file system cannot swap " + a + " and " + b +
            " atomically: copy the data directory to a file system that can, such as ext4 or XFS");
  return fail_errno("exchange " + a + " and " + b, errno);
}

Result<> PosixNames::check_exchangeable(const std::string& path) {
  std::error_code error;
  if (std::filesystem::is_symlink(path, error)) {
    return fail(
        Code::kFailedPrecondition,
        path + " is a symbolic link, which this command would replace: run it with --wal-dir " +
            std::filesystem::canonical(path, error).string());
  }
  const auto own = identify_file(path);
  const auto parent = identify_file(parent_path(path));
  if (!own || !parent || own->mount == parent->mount) return {};
  const std::string inner = join_path(path, "wal");
  return fail(Code::kFailedPrecondition,
              path +
                  " is a mount point, which cannot be replaced atomically: move its *.wal files "
                  "and last-sync into a new directory " +
                  inner + " with the same owner, and give --wal-dir " + inner +
                  " to this command and to the member");
}

Result<> PosixNames::keep_owner(const std::string& like, const std::string& to) {
  struct stat owner {};
  if (::stat(like.c_str(), &owner) != 0) return fail_errno("stat " + like, errno);
  TRUSS_TRY(give_one(owner, to));
  std::error_code error;
  for (std::filesystem::directory_iterator it(to, error), end; !error && it != end;
       it.increment(error)) {
    TRUSS_TRY(give_one(owner, it->path().string()));
  }
  return {};
}

}  // namespace truss::tool
