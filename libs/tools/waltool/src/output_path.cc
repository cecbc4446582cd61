#include "truss/waltool/output_path.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <filesystem>

#include "truss/common/host_paths.h"
#include "truss/common/own_files.h"
#include "truss/tool/member_files.h"
#include "truss/wal/segment.h"

namespace truss::waltool {
namespace {

/// Returns `path` as given, with the links in its directory resolved, and with all links resolved.
/// Any of the three can be the name under which a member knows the file.
std::vector<std::filesystem::path> spellings_of(FileSystem& fs, const std::string& path) {
  std::vector<std::filesystem::path> out = {path};
  if (!uses_host_paths(fs)) return out;
  std::error_code error;
  const auto directory = std::filesystem::canonical(parent_path(path), error);
  if (!error) out.push_back(directory / out.front().filename());
  const auto target = std::filesystem::canonical(path, error);
  if (!error) out.push_back(target);
  return out;
}

bool is_one_file(FileSystem& fs, const std::string& a, const std::string& b) {
  if (a == b) return exists(fs, a);
  std::error_code error;
  return uses_host_paths(fs) && std::filesystem::equivalent(a, b, error);
}

bool is_file_of_member(FileSystem& fs, const std::filesystem::path& path) {
  const std::string name = path.filename();
  const std::filesystem::path directory = path.parent_path();
  const auto is_member_directory = [&](const std::filesystem::path& candidate) {
    return candidate.filename() == "member" || wal::has_wal(fs, candidate / "wal");
  };
  // A new file with the name of a segment would become part of the WAL.
  if (is_wal_file(name) && wal::has_wal(fs, parent_path(path.string()))) return true;
  if (!exists(fs, path)) return false;
  if (own_file_kind(name) == OwnFile::kState)
    return directory.filename() == "snap" && is_member_directory(directory.parent_path());
  return datadir::DataDir::is_marker(name) && is_member_directory(directory);
}

}  // namespace

Result<> check_output_path(FileSystem& fs, const std::string& output,
                           const std::vector<std::string>& inputs,
                           const std::string& temporary_suffix) {
  for (const std::string& input : inputs) {
    const std::string file = tool::db_of(fs, input).value_or(input);
    if (is_one_file(fs, file, output) || is_one_file(fs, file, output + temporary_suffix))
      return fail(Code::kFailedPrecondition, output + ": the output would replace the input file " +
                                                 file + "; choose another name");
  }
  if (std::ranges::any_of(spellings_of(fs, output),
                          [&](const auto& path) { return is_file_of_member(fs, path); }))
    return fail(Code::kFailedPrecondition,
                output +
                    ": the output would replace a file of a member; choose a name outside its data "
                    "directory and WAL directory");
  return {};
}

Error without_temporary(Error error, const std::string& temporary, const std::string& input,
                        const std::string& output) {
  absl::StrReplaceAll({{temporary, error.sys_errno != 0 ? output : input}}, &error.message);
  return error;
}

}  // namespace truss::waltool
