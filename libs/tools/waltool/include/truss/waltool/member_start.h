#pragma once

#include <optional>
#include <string>

#include "truss/tool/names.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/losses.h"

/// Runs the member's own recovery code on a directory, so that walctl and the member agree.
namespace truss::waltool {

/// What a Truss member with default flags would do. It is nullopt if a member is running, or if the
/// files are not laid out as a data directory.
using MemberStart = std::optional<recovery::StartForecast>;

/// Takes no lock and writes nothing. `evidence` may come from gather_without_wal(). With `accepted`
/// losses, it forecasts repair_as_member().
MemberStart forecast_member(FileSystem& fs, Process& process, const DataDir& where,
                            const Evidence& evidence, const AcceptedLosses& accepted = {});

/// Returns the forecast with its detail text adjusted to `judgement`. The member's recovery code
/// knows neither the corruption that only walctl finds, nor walctl's repairs. The result is only
/// for display.
MemberStart in_light_of(const Evidence& evidence, const Judgement& judgement);

/// Turns the forecast into a refusal if the member cannot write its files. The result is only for
/// display, because the verdict and the advice concern the files, which may be a mounted backup.
MemberStart require_writable(const DataDir& where, const Evidence& evidence,
                             const MemberStart& member);

/// Checks for a dry run that the last WAL segment, and those of `paths` that exist, are writable.
/// *Errors:* those of a read-only file system and of missing permissions.
Result<> check_writable(std::vector<std::string> paths, const Evidence& evidence);

/// Carries out the repairs that the member would make, and gives new files the owner of the WAL.
/// Invariant: the plan is RepairKind::kRecover, or `accepted.entries` is set and may_discard_lost()
/// holds. Errors: those of recovery::repair_data_dir().
Result<> repair_as_member(FileSystem& fs, tool::Names& names, Process& process,
                          const DataDir& where, const Evidence& evidence,
                          const AcceptedLosses& accepted);

/// Whether the only obstacle to a start is that the only voter has lost entries.
bool may_discard_lost(const Evidence& evidence, const Judgement& judgement);

const char* outcome_name(Outcome outcome);
std::string member_start_text(const recovery::StartForecast& member);

}  // namespace truss::waltool
