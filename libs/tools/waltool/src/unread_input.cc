#include <algorithm>

#include "truss/bolt/meta_pages.h"
#include "truss/common/json_writer.h"
#include "truss/waltool/directory.h"

namespace truss::waltool {

std::vector<std::string> ignored_segments(FileSystem& fs, const DataDir& dir) {
  const auto read = segments_of(fs, dir.wal).value_or(std::vector<wal::SegmentName>());
  std::vector<std::string> out;
  for (const std::string& name : fs.list(dir.wal).value_or(std::vector<std::string>())) {
    if (name.ends_with(".wal") && std::ranges::count(read, name, &wal::SegmentName::file_name) == 0)
      out.push_back(printable(join_path(dir.wal, name)) +
                    ": not read, because its name is invalid or another segment takes its place");
  }
  return out;
}

Result<> check_reachable(FileSystem& fs, const DataDir& dir) {
  const DataDir paths = DataDir::in_member(dir.member);
  for (const std::string& path : {paths.snap, paths.db}) {
    if (dir.data.empty() || exists(fs, path)) continue;
    const auto names = fs.list(parent_path(path));
    if (names && std::ranges::count(*names, path.substr(path.rfind('/') + 1)) > 0 &&
        !exists(fs, path)) {
      return fail(Code::kNotFound, path +
                                       ": the target of this link cannot be reached: mount its "
                                       "volume, or remove the link if the target is lost");
    }
  }
  const auto record = fs.open(join_path(dir.wal, wal::kSyncRecordName), {});
  if (!record && !is_fault_of_file(record.error())) return Unexpected(record.error());
  return {};
}

std::vector<std::string> ignored_files(FileSystem& fs, const DataDir& dir,
                                       const Evidence& evidence) {
  std::vector<std::string> out = ignored_segments(fs, dir);
  if (const std::string path = join_path(dir.wal, wal::kSyncRecordName);
      !evidence.synced && exists(fs, path))
    out.push_back(path +
                  ": the sync record is unreadable, so a lost end of the WAL may go unnoticed");
  const auto file = evidence.db ? fs.open(dir.db, {}).value_or(nullptr) : nullptr;
  if (!file) return out;
  const auto choice = bolt::choose_meta(bolt::read_head(*file).value_or(""), dir.db);
  if (choice && !choice->other_valid) {
    out.push_back(dir.db + ": meta page " + std::to_string(1 - choice->slot) +
                  " is unreadable, so transaction " + std::to_string(choice->meta.txid) +
                  " was read, which may not be the latest");
  }
  return out;
}

std::vector<std::string> unreadable_parts(const DataDir& dir, const Evidence& evidence) {
  std::vector<std::string> out;
  if (!evidence.faults.empty())
    out.push_back(dir.wal +
                  ": parts of the WAL are unreadable and were left out; `walctl fsck` lists them");
  for (const SnapFacts& snap : evidence.snaps) {
    if (!snap.readable) out.push_back(join_path(dir.snap, snap.name) + ": left out: " + snap.error);
  }
  if (evidence.db_lost())
    out.push_back(dir.db + ": its keys were left out: " + evidence.database.error);
  return out;
}

}  // namespace truss::waltool
