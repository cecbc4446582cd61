#include "truss/waltool/data_dir.h"

#include "truss/common/file_identity.h"
#include "truss/snap/image.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/wal/segment.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/replica_dir.h"

namespace truss::waltool {

namespace {

/// etcd ends on a folder where a file belongs; out of the way it does no harm.
Result<> refuse_folders(FileSystem& fs, const DataDir& dir) {
  std::vector<std::string> files;
  if (!dir.snap.empty()) files.push_back(DataDir::in_member(dir.member).db);
  if (const auto names = fs.list(dir.wal); !dir.wal.empty() && names) {
    for (const std::string& name : *names)
      if (wal::parse_segment_name(name)) files.push_back(join_path(dir.wal, name));
  }
  const std::string again = tool::command_line(tool::typed_with({}));
  for (const std::string& path : files) {
    const auto info = fs.stat(path);
    if (info && info->directory)
      return fail(Code::kFailedPrecondition,
                  path + ": expected a file but found a directory: move the directory away",
                  Suggestion(tool::command_line({"mv", path, path + ".broken"}) +
                             (again.empty() ? "" : " && " + again)));
  }
  return {};
}

/// Explains why the file at `path` cannot take the place of a directory.
Unexpected reject_file(FileSystem& fs, const std::string& path, const FileInfo& info) {
  const std::string start = path + ": expected a data directory or WAL directory, but this ";
  if (const auto other = identify_input(fs, path))
    return fail(Code::kNotFound, start + "file " + other->what, Suggestion(other->next));
  if (snap::has_image_hash(info.size))
    return fail(Code::kNotFound, start + "is a file", tool::suggest({"snapctl", "verify", path}));
  return fail(Code::kNotFound, start + "is a file that " + tool::kLacksTrailer,
              tool::suggest({"snapctl", "verify", path, "--skip-hash-check"}));
}

}  // namespace

std::string separate_wal_dir(FileSystem& fs, const std::string& dir, const std::string& given) {
  if (!given.empty()) return given;
  const DataDir own = datadir::find(fs, dir);
  if (!own.wal.empty() || (own.member != "member" && !own.member.ends_with("/member"))) return {};
  const std::string inside = join_path(own.data, "wal");
  return wal::has_wal(fs, inside) ? inside : "";
}

std::string data_dir_of(const std::string& member) {
  if (member == "member" || member.ends_with("/member")) return parent_path(member);
  std::string data = join_path(member, "..");
  const auto given = identify_file(member);
  const auto expected = identify_file(DataDir::at(data).member);
  return given && expected && given->inode == expected->inode ? data : "";
}

Result<DataDir> locate(FileSystem& fs, const std::string& dir, const std::string& given_wal_dir) {
  TRUSS_TRY(tool::check_access(fs, dir));
  const std::string wal_dir = separate_wal_dir(fs, dir, given_wal_dir);
  datadir::DataDir member = datadir::find(fs, dir);
  const std::string of_swarm = join_path(dir, "wal-v3-encrypted");  // Docker's name for it
  if (member.wal.empty() && exists(fs, of_swarm)) member.wal = of_swarm;
  DataDir out{!wal_dir.empty()        ? wal_dir
              : wal::has_wal(fs, dir) ? dir
                                      : std::move(member.wal),
              std::move(member.snap), std::move(member.db)};
  out.member = parent_path(out.snap.empty() ? out.wal : out.snap);
  const std::string inner = DataDir::at(dir).member;
  if (out.snap.empty() && !wal_dir.empty() && !wal::has_wal(fs, dir)) {
    out.member =
        exists(fs, inner) || !exists(fs, DataDir::in_member(dir).wal_location()) ? inner : dir;
  }
  const bool only_wal = out.snap.empty() && (wal::has_wal(fs, dir) || !exists(fs, dir) ||
                                             data_dir_of(out.member).empty());
  if (!only_wal) out.data = parent_path(out.member);
  TRUSS_TRY(refuse_folders(fs, out));
  if (!out.wal.empty() && wal::has_wal(fs, out.wal)) return out;
  if (const auto names = fs.list(out.wal.empty() ? dir : out.wal);
      !names && names.error().code == Code::kPermissionDenied)
    return Unexpected(names.error());
  const auto there = fs.stat(dir);
  if (!there) return Unexpected(with_input_kind(fs, dir, there.error()));
  if (!there->directory && dir != out.db) return reject_file(fs, dir, *there);
  if (wal_dir.empty() && is_replica_dir(fs, dir)) {
    return fail(Code::kNotFound,
                dir + ": is " + kReplicaDirectory + ", but its WAL is missing; " + kReplicaRemedy);
  }
  if (there->directory) TRUSS_TRY(reject_other_input(fs, dir, Code::kNotFound));
  std::string what = dir + ": no write-ahead log found in this directory, in member/wal or in wal";
  if (!wal_dir.empty())
    what =
        wal_dir + ": no write-ahead log found in this directory; check that its volume is mounted";
  if (wal::has_wal(fs, DataDir::at(inner).wal))
    return fail(Code::kNotFound, what + "; the data directory is one level deeper, at " + inner,
                tool::suggest({"walctl", "fsck", inner}));
  Error error{Code::kNotFound, std::move(what)};
  if (!out.snap.empty()) {
    if (wal_dir.empty()) error.message += "; if the WAL is in another directory, pass --wal-dir";
    advise(situation_of(fs, {dir, wal_dir}, Finding::kMissingWal)).add_to(error);
  }
  return Unexpected(std::move(error));
}

}  // namespace truss::waltool
