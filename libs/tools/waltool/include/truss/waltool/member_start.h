#pragma once

#include <optional>
#include <string>

#include "truss/waltool/losses.h"

/// Runs the member's own recovery code on a directory, so that walctl and the member agree.
namespace truss::waltool {

/// What a Truss member with default flags would do. It is nullopt if a member is running, or if the
/// files are not laid out as a data directory.
using MemberStart = std::optional<recovery::StartForecast>;

/// Takes no lock and writes nothing. `evidence` needs Depth::kDatabase, or Depth::kSnapDir if there
/// is no WAL. With `accepted` losses, it forecasts repair_as_member().
MemberStart forecast_member(FileSystem& fs, const Evidence& evidence,
                            const AcceptedLosses& accepted = {});

/// Returns `evidence.member` for display. It adds what the member's code cannot know: corruption
/// that only walctl finds, walctl's repairs, and files that the member cannot write. The verdict
/// disregards the last, because the files may be a mounted backup.
MemberStart describe_start(const Evidence& evidence, const Judgement& judgement);

/// Checks for a dry run that the last WAL segment, and those of `paths` that exist, are writable.
/// *Errors:* those of a read-only file system and of missing permissions.
Result<> check_writable(std::vector<std::string> paths, const Evidence& evidence);

/// Carries out the repairs that the member would make, and gives new files the owner of the WAL.
/// Invariant: the plan is RepairKind::kRecover. Errors: those of recovery::repair_data_dir().
Result<> repair_as_member(const Services& env, const Evidence& evidence,
                          const AcceptedLosses& accepted);

/// Writes `member/lost-data`. *Errors:* I/O. *Durability:* the file is on disk.
Result<> record_loss(const Services& env, const DataDir& where);

const char* outcome_name(Outcome outcome);
std::string member_start_text(const recovery::StartForecast& member);

/// What one release of etcd would do with the files.
struct ReleaseStart {
  std::string release;  ///< `3.6`
  std::string patch;    ///< the patch release for which `does` holds, unless `does` names others
  std::string does;     ///< `starts`, or one line that describes the problem
};
/// Returns a prediction for each etcd release from 3.4 to 3.8. The result is empty for a WAL
/// without a `snap` directory.
std::vector<ReleaseStart> starts_by_release(const Evidence& evidence);

}  // namespace truss::waltool
