#pragma once

#include <optional>
#include <string>

#include "truss/waltool/judge.h"

/// Tells a torn write, which was never acknowledged, from a corrupt end of the WAL.
///
/// A sole voter can take the end of its WAL for a torn write although a hard state or a `.snap`
/// file names a later commit. The loss of acknowledged writes can look the same, so judge() refuses
/// to repair such a directory. Thread: any. Does no I/O.
namespace truss::waltool {

/// Whether corruption that no crash can explain may have destroyed an entry that was acknowledged,
/// although no file shows that. The entries up to `known` are accounted for.
bool has_corrupt_end(const Evidence& evidence, raft::Index known);

/// Whether the member refuses to start, has such an end, and has no peer to fetch the entries from.
bool is_alone_with_corrupt_end(const Evidence& evidence, const Judgement& judgement);

/// Checks that a WAL that ends at the entry `kept` gives up no corrupt end, unless the operator has
/// `accepted` that. Returns a line that describes an accepted loss, or an empty string.
/// *Errors:* kFailedPrecondition, which names the flag that accepts the loss.
Result<std::string> check_corrupt_end(const Evidence& evidence, raft::Index kept, bool accepted);

/// Whether a sole voter refuses the end of its WAL as a torn write, because it has no database.
bool is_cut_without_database(const Evidence& evidence);

/// Returns `refused` with a repair that gives up what such a member gives up, for --discard-lost.
/// Returns nullopt if there is no such repair, or if `refused` already has a repair.
std::optional<Judgement> discard_torn_write(const Evidence& evidence, const Judgement& refused);

}  // namespace truss::waltool
