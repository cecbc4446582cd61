#include "truss/common/own_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <utility>

#include "truss/common/host_paths.h"

namespace truss {
namespace {

/// In a pattern, `#` stands for a decimal number and `@` for 16 hexadecimal digits.
constexpr auto kOwnFilePatterns = std::to_array<std::pair<std::string_view, OwnFile>>({
    {"@-@.wal", OwnFile::kWal},
    {"@-@.wal.broken", OwnFile::kWal},
    {"@-@.wal.broken.#", OwnFile::kWal},
    {"0.tmp", OwnFile::kWal},
    {"1.tmp", OwnFile::kWal},
    {"repair.tmp", OwnFile::kWal},
    {"last-sync", OwnFile::kWal},
    {"@-@.wal.corrupt", OwnFile::kCorruptSegment},
    {"db", OwnFile::kState},
    {"@-@.snap", OwnFile::kState},
    {"@.snap.db", OwnFile::kState},
    {"tmp#", OwnFile::kTemporary},
    {"db.tmp", OwnFile::kTemporary},
    {"db.tmp.#", OwnFile::kTemporary},
    {"db.tmp.repair", OwnFile::kTemporary},
    {"db.tmp.repair.tmp", OwnFile::kTemporary},
    {"db.tmp.peer", OwnFile::kRepairProgress},
    {"db.tmp.fetched", OwnFile::kRepairProgress},
    {"db.tmp.received", OwnFile::kPartialSnapshot},
    {"db.tmp.received.crc", OwnFile::kPartialSnapshot},
    {"#-#-wal", OwnFile::kRepairRecord},
    {"#-#-db-pages", OwnFile::kRepairRecord},
    {"rollback-#", OwnFile::kRollbackRecord},
});

bool matches_file_pattern(std::string_view name, std::string_view pattern) {
  constexpr std::size_t kHexWordDigits = 16;
  const auto leading = [&name](std::string_view set) {
    return std::min(name.find_first_not_of(set), name.size());
  };
  for (const char expected : pattern) {
    std::size_t length = name.starts_with(expected) ? 1 : 0;
    if (expected == '#') length = leading("0123456789");
    if (expected == '@')
      length = leading("0123456789abcdef") == kHexWordDigits ? kHexWordDigits : 0;
    if (length == 0) return false;
    name.remove_prefix(length);
  }
  return name.empty();
}

bool is_existing_directory(FileSystem& fs, const std::string& path) {
  return fs.stat(path).value_or(FileInfo()).directory;
}

Unexpected foreign_file_error(const std::string& path, const std::string& place) {
  return fail(Code::kFailedPrecondition, path + ": Truss did not create this, but needs the name " +
                                             place + " for its own use; move it elsewhere");
}

/// `levels` bounds the descent, which symbolic links could otherwise make endless.
Result<> check_only_own_files(FileSystem& fs, const std::string& top, const std::string& dir,
                              int levels) {
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  for (const std::string& name : names) {
    const std::string path = join_path(dir, name);
    const bool directory = is_existing_directory(fs, path);
    if (!directory && own_file_kind(name) != OwnFile::kNone) continue;
    const bool own = name == "member" || name == "snap" || name == "wal" || name == "wal.tmp";
    if (!directory || !own || levels == 0) return foreign_file_error(path, top);
    TRUSS_TRY(check_only_own_files(fs, top, path, levels - 1));
  }
  return {};
}

}  // namespace

OwnFile own_file_kind(std::string_view name) {
  for (const auto& [pattern, kind] : kOwnFilePatterns) {
    if (matches_file_pattern(name, pattern)) return kind;
  }
  return OwnFile::kNone;
}

bool is_wal_file(std::string_view name) {
  const OwnFile kind = own_file_kind(name);
  return kind == OwnFile::kWal || kind == OwnFile::kCorruptSegment;
}

Result<> remove_own_files(FileSystem& fs, const std::string& dir, OwnFile kind) {
  const auto names = fs.list(dir);
  if (!names) return names.error().code == Code::kNotFound ? Result<>() : Unexpected(names.error());
  for (const std::string& name : *names) {
    const std::string path = join_path(dir, name);
    if (own_file_kind(name) == kind && !is_existing_directory(fs, path)) TRUSS_TRY(fs.remove(path));
  }
  return {};
}

Result<> remove_own_directory(FileSystem& fs, const std::string& dir) {
  const auto info = fs.stat(dir);
  if (!info) return info.error().code == Code::kNotFound ? Result<>() : Unexpected(info.error());
  if (!info->directory) return foreign_file_error(dir, dir);
  TRUSS_TRY(check_only_own_files(fs, dir, dir, 2));
  return remove_all(fs, dir);
}

Result<std::unique_ptr<File>> create_anew(FileSystem& fs, const std::string& path,
                                          OpenOptions options) {
  options.write = options.create = options.exclusive = true;
  auto file = fs.open(path, options);
  if (file || file.error().code != Code::kAlreadyExists) return file;
  if (is_existing_directory(fs, path)) return foreign_file_error(path, path);
  TRUSS_TRY(fs.remove(path));
  return fs.open(path, options);
}

Result<> check_replaceable(FileSystem& fs, const std::string& path) {
  struct stat info {};
  if (!uses_host_paths(fs) || ::stat(path.c_str(), &info) != 0) return {};
  // /dev/stdout is a link, which may lead to a regular file.
  if ((S_ISREG(info.st_mode) && parent_path(path) != "/dev") || S_ISDIR(info.st_mode)) return {};
  return fail(
      Code::kFailedPrecondition,
      path + ": the output would replace a device, a pipe or a socket; name a regular file");
}

Result<> remove_link(FileSystem& fs, const std::string& path) {
  struct stat info {};
  if (!uses_host_paths(fs) || ::lstat(path.c_str(), &info) != 0) return {};
  const bool link = S_ISLNK(info.st_mode) || (S_ISREG(info.st_mode) && info.st_nlink > 1);
  return link ? fs.remove(path) : Result<>();
}

}  // namespace truss
