#pragma once

#include <optional>

#include "truss/waltool/judge.h"

/// A sole voter can take the end of its WAL for a torn write although a hard state or a `.snap`
/// file names a later commit. The loss of acknowledged writes can look the same, so judge() refuses
/// to repair such a directory. Thread: any. Does no I/O.
namespace truss::waltool {

/// Whether a sole voter refuses the end of its WAL as a torn write, because it has no database.
bool is_cut_without_database(const Evidence& evidence);

/// Returns `refused` with a repair that gives up what such a member gives up, for --discard-lost.
/// Returns nullopt if there is no such repair, or if `refused` already has a repair.
std::optional<Judgement> discard_torn_write(const Evidence& evidence, const Judgement& refused);

}  // namespace truss::waltool
