#include "truss/common/claim.h"

#include "truss/common/own_files.h"

namespace truss {
namespace {

/// A Claim is an open file whose lock tells other processes that this one is creating the path.
/// Returns a null claim if the file cannot be opened. Fails only if another process holds the lock.
Result<Claim> claim(FileSystem& fs, const std::string& path, OpenOptions options, LockKind kind) {
  auto file = fs.open(path, options);
  if (!file) return nullptr;
  const Result<> locked = (*file)->try_lock(kind, true);
  if (locked || locked.error().code != Code::kUnavailable) return file;
  return fail(Code::kFailedPrecondition, path +
                                             ": another process is creating this path; wait for "
                                             "that process to finish, or choose another path");
}

}  // namespace

Result<Claim> claim_file(FileSystem& fs, const std::string& path) {
  TRUSS_TRY(remove_link(fs, path));
  if (fs.stat(path).value_or(FileInfo()).directory) {
    return fail(Code::kFailedPrecondition,
                path + ": a directory has the name of the temporary file; move it elsewhere");
  }
  // Use an OFD lock, because flock would block readers of the finished bolt file.
  return claim(fs, path, {.write = true, .create = true}, LockKind::kOfd);
}

Result<Claim> claim_directory(FileSystem& fs, const std::string& path) {
  return claim(fs, path, {}, LockKind::kFlock);
}

Result<Claim> claim_new_directory(FileSystem& fs, const std::string& path) {
  Claim leftover_claim;
  if (exists(fs, path)) {
    TRUSS_ASSIGN(leftover_claim, claim_directory(fs, path));
    TRUSS_TRY(remove_own_directory(fs, path));
  }
  TRUSS_TRY(fs.make_dir(path, 0700));
  return claim_directory(fs, path);
}

}  // namespace truss
