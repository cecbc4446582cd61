#pragma once

#include <optional>
#include <string>
#include <vector>

#include "session.h"
#include "truss/server/recovery.h"

/// Runs the member's own recovery code on a directory, so that walctl and the member agree.
namespace truss::walctl {

/// What a Truss member with default flags would do. It is nullopt if a member is running, or if the
/// files are not laid out as a data directory.
using MemberStart = std::optional<server::StartForecast>;

/// Also records the forecast in `evidence`. Takes no lock and writes nothing.
MemberStart forecast_member(Session& session, const waltool::DataDir& where,
                            waltool::Evidence& evidence);

/// Carries out the repairs that the member would make, and gives new files the owner of the WAL.
/// Invariant: forecast_member() has set `evidence.member_recovers`.
/// Errors: those of server::repair_data_dir().
Result<> repair_as_member(Session& session, const waltool::DataDir& where,
                          const waltool::Evidence& evidence);

/// Replacing or salvaging a member gives up its intact data, which its peers may need. If the
/// member ran Truss and can recover from its peers, this function adds that advice to `lines`, and
/// moves the command `next` into it as the last resort.
void prefer_peers(Session& session, const waltool::DataDir& where, const MemberStart& member,
                  std::vector<std::string>& lines, std::vector<std::string>& next);

std::string member_start_text(const server::StartForecast& member);
/// Writes the JSON field `member`, unless there is no forecast.
void write_member_start(tool::JsonWriter& json, const MemberStart& member);

}  // namespace truss::walctl
