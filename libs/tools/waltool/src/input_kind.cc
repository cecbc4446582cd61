#include "truss/waltool/input_kind.h"

#include <algorithm>

#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/waltool/replica_dir.h"

namespace truss::waltool {
namespace {

tool::OtherFile describe_archive(const std::string& address) {
  return {
      "is a backup archive, not a snapshot or a data directory: `snapctl get` reads its keys, and "
      "`snapctl restore` creates a new cluster from it",
      tool::command_line({"snapctl", "status", address})};
}

tool::OtherFile describe_replica(const std::string& relation, const std::string& dir) {
  return {relation + " " + kReplicaDirectory + ": only its application can read the state in it",
          tool::command_line({"walctl", "fsck", dir})};
}

std::optional<tool::OtherFile> identify_directory(FileSystem& fs, const std::string& path) {
  if (!datadir::find(fs, path).snap.empty()) return std::nullopt;
  // Format: docs/internals/backup-format.md.
  const auto is_timeline = [](const std::string& name) { return name.starts_with("timeline-0"); };
  if (std::ranges::any_of(fs.list(path).value_or(std::vector<std::string>()), is_timeline))
    return describe_archive(path);
  if (is_replica_dir(fs, path)) return describe_replica("is", path);
  return std::nullopt;
}

}  // namespace

std::optional<tool::OtherFile> identify_input(FileSystem& fs, const std::string& path) {
  if (path.starts_with("s3://")) return describe_archive(path);
  const auto info = fs.stat(path);
  if (!info) return std::nullopt;
  if (info->directory) return identify_directory(fs, path);
  if ((path.ends_with(".snap") || path.ends_with(".wal")) && is_replica_dir(fs, parent_path(path)))
    return describe_replica("belongs to", parent_path(path));
  return tool::other_file(fs, path);
}

Error with_input_kind(FileSystem& fs, const std::string& path, Error error) {
  if (error.code != Code::kNotFound && tool::exit_code_of(error) != tool::kCorruptInput)
    return error;
  const Result<> usable = reject_other_input(fs, path, error.code);
  return usable ? error : usable.error();
}

Result<> reject_other_input(FileSystem& fs, const std::string& path, Code code) {
  const auto other = identify_input(fs, path);
  if (!other) return {};
  return fail(code, path + ": " + other->what, Suggestion(other->next));
}

}  // namespace truss::waltool
