#pragma once

#include <optional>
#include <string>
#include <vector>

#include "session.h"
#include "truss/recovery/forecast.h"
#include "truss/waltool/survey.h"

/// Runs the member's own recovery code on a directory, so that walctl and the member agree.
namespace truss::walctl {

/// What a Truss member with default flags would do. It is nullopt if a member is running, or if the
/// files are not laid out as a data directory.
using MemberStart = std::optional<recovery::StartForecast>;

/// Also records the forecast in `evidence`. Takes no lock and writes nothing.
MemberStart forecast_member(Session& session, const datadir::DataDir& where,
                            waltool::Evidence& evidence);

/// Adds the forecast to an error of Session::locate(), if the directory has a database but no WAL.
Error with_forecast(Session& session, Error error);

/// Turns the forecast into a refusal if the member cannot write its files. The result is only for
/// display, because the verdict and the advice concern the files, which may be a mounted backup.
MemberStart require_writable(MemberStart member, const datadir::DataDir& where,
                             const waltool::Evidence& evidence);

/// Carries out the repairs that the member would make, and gives new files the owner of the WAL.
/// Invariant: forecast_member() has set `evidence.member_recovers`, or `discard_lost` is set and
/// may_discard_lost() holds.
/// Errors: those of recovery::repair_data_dir().
Result<> repair_as_member(Session& session, const datadir::DataDir& where,
                          const waltool::Evidence& evidence, bool discard_lost);

/// Whether the only obstacle to a start is that a member without peers has lost entries.
bool may_discard_lost(const MemberStart& member);

/// Returns the command that keeps the most data, or nothing if the operator should start the
/// member. Adds explanations and alternatives to `lines`. Invariant: Session::locate() has returned
/// `where`.
std::vector<std::string> advise(Session& session, const datadir::DataDir& where,
                                const MemberStart& member, const waltool::Evidence& evidence,
                                const waltool::Judgement& judgement,
                                std::vector<std::string>& lines);

/// Returns the command that makes a new single-member cluster of `survivor`, with a raised
/// revision.
std::vector<std::string> remember_command(const Session& session,
                                          const waltool::Survivor& survivor);

std::string member_start_text(const recovery::StartForecast& member);
/// Writes the JSON field `member`, unless there is no forecast.
void write_member_start(tool::JsonWriter& json, const MemberStart& member);

}  // namespace truss::walctl
