#include "truss/common/rename_over.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "truss/common/parse_number.h"

namespace truss {
namespace {

constexpr std::string_view kAsideInfix = ".truss-replaced.";
/// Bounds the names that are tried for a file, and the rounds against a concurrent recovery.
constexpr int kAsideAttempts = 16;

/// A file that rename_over() has moved aside. Of the files for one name, the newest has the highest
/// number.
struct AsideFile {
  std::uint64_t number = 0;
  std::string name;  ///< the name that it had

  std::string path_in(const std::string& dir) const {
    return join_path(dir, name).append(kAsideInfix) + std::to_string(number);
  }
};

/// Returns the newest file first.
Result<std::vector<AsideFile>> list_aside_files(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  std::vector<AsideFile> files;
  for (const std::string_view name : names) {
    const std::size_t at = name.rfind(kAsideInfix);
    if (at == 0 || at == std::string_view::npos) continue;
    if (const auto number = parse_number<std::uint32_t>(name.substr(at + kAsideInfix.size())))
      files.push_back({*number, std::string(name.substr(0, at))});
  }
  std::ranges::sort(files, std::greater(), &AsideFile::number);
  return files;
}

bool is_certainly_missing(FileSystem& fs, const std::string& path) {
  const auto info = fs.stat(path);
  return !info && info.error().code == Code::kNotFound;
}

Unexpected half_replaced(const std::string& to, Error cause) {
  cause.code = Code::kAborted;
  return fail("the replacement of " + to + " was interrupted", std::move(cause));
}

/// Replaces one file in several steps.
class StepwiseRename {
 public:
  StepwiseRename(FileSystem& fs, const std::string& from, const std::string& to)
      : fs_(fs), from_(from), to_(to), dir_(parent_path(to)), name_(to.substr(to.rfind('/') + 1)) {}

  /// For a file system that refuses to replace the old file.
  Result<> move_old_file_first() {
    for (int round = 1;; ++round) {
      TRUSS_ASSIGN(const std::string aside, move_aside(to_));
      const Result<> renamed = fs_.rename(from_, to_);
      if (renamed) return remove_old_files();
      // Another process has taken this replacement for an interrupted one, and has undone it.
      const bool undone = renamed.error().sys_errno == EEXIST && is_certainly_missing(fs_, aside);
      if (undone && round < kAsideAttempts) continue;
      return undone || fs_.rename(aside, to_) ? renamed : half_replaced(to_, renamed.error());
    }
  }

  /// For a failed rename that has deleted the old file, as happens if another file system hides an
  /// SMB share. The new file is the only one left, so it must outlive the caller's cleanup.
  Result<> save_new_file() {
    TRUSS_ASSIGN(const std::string aside, move_aside(from_));
    TRUSS_TRY(fs_.sync_dir(dir_));
    const Result<> renamed = fs_.rename(aside, to_);
    return renamed ? renamed : fail("the new file is kept as " + aside, renamed.error());
  }

 private:
  /// A removed file keeps its name on SMB until it is closed, whether it is listed or not.
  Result<std::string> move_aside(const std::string& path) {
    TRUSS_ASSIGN(const auto others, list_aside_files(fs_, dir_));
    const auto newest = std::ranges::find(others, name_, &AsideFile::name);
    AsideFile aside{newest == others.end() ? 1 : newest->number + 1, name_};
    for (int attempt = 1;; ++attempt, ++aside.number) {
      const Result<> moved = fs_.rename(path, aside.path_in(dir_));
      if (moved) return aside.path_in(dir_);
      const Code code = moved.error().code;
      const bool may_be_taken = code == Code::kAlreadyExists || code == Code::kPermissionDenied ||
                                code == Code::kNotFound;
      if (!may_be_taken || attempt == kAsideAttempts) return Unexpected(moved.error());
    }
  }

  /// The new name must be durable first, or a crash could leave neither file.
  Result<> remove_old_files() {
    if (const Result<> synced = fs_.sync_dir(dir_); !synced)
      return half_replaced(to_, synced.error());
    for (const AsideFile& old : list_aside_files(fs_, dir_).value_or(std::vector<AsideFile>())) {
      if (old.name == name_) (void)fs_.remove(old.path_in(dir_));
    }
    return {};
  }

  FileSystem& fs_;
  const std::string& from_;
  const std::string& to_;
  const std::string dir_;
  const std::string name_;
};

}  // namespace

Result<> rename_over(FileSystem& fs, const std::string& from, const std::string& to) {
  const auto old = fs.stat(to);
  Result<> renamed = fs.rename(from, to);
  if (renamed || !old || old->directory) return renamed;
  StepwiseRename steps(fs, from, to);
  if (renamed.error().sys_errno == EEXIST) return steps.move_old_file_first();
  if (!is_certainly_missing(fs, to)) return renamed;
  const Result<> saved = steps.save_new_file();
  return saved ? saved : half_replaced(to, saved.error());
}

Result<> recover_replacements(FileSystem& fs, const std::string& dir, ReplacedFiles replaced) {
  const auto files = list_aside_files(fs, dir);
  if (!files) {
    const Error& error = files.error();
    const bool out_of_reach = error.code == Code::kNotFound ||
                              error.code == Code::kPermissionDenied || error.sys_errno == ENOTDIR;
    return out_of_reach ? Result<>() : Unexpected(error);
  }
  for (const AsideFile& file : *files) {
    const std::string aside = file.path_in(dir);
    const std::string path = join_path(dir, file.name);
    if (is_certainly_missing(fs, aside)) continue;  // It has been removed, but is still open.
    if (is_certainly_missing(fs, path)) {
      TRUSS_TRY(fs.rename(aside, path));
      TRUSS_TRY(fs.sync_dir(dir));
    } else if (replaced == ReplacedFiles::kRemove) {
      TRUSS_TRY(fs.stat(path));
      TRUSS_TRY(fs.sync_dir(dir));  // The process that renamed the successor may not have synced.
      if (fs.remove(aside)) TRUSS_TRY(fs.sync_dir(dir));
    }
  }
  return {};
}

}  // namespace truss
