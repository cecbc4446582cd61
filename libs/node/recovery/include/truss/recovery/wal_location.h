#pragma once

#include <optional>

#include "truss/recovery/settings.h"
#include "truss/wal/record.h"

/// A WAL that is missing may only be hidden, by a wrong --wal-dir or by a volume that is not
/// mounted. A member must not replace such a WAL, because it could reappear and then lack the votes
/// and the entries of its replacement. The file `member/wal-location` therefore identifies the
/// directory that held the WAL at the last start. Thread: the one that starts the server.
namespace truss::recovery {

/// Records the place of the open WAL, and the IDs in it. Does nothing without
/// Services::identify_file. Errors: I/O, after which no place is recorded.
/// Durability: a record of another place is gone.
Result<> record_wal_location(const DataDir& dir, const wal::Identity& identity,
                             const Services& env);

/// Whether a member has recorded that it had a WAL, in whatever place.
bool has_wal_location(const DataDir& dir, FileSystem& files);

/// Returns the recorded IDs if `dir.wal` is the recorded place.
std::optional<wal::Identity> recorded_identity(const DataDir& dir, const Services& env);

/// Returns the recorded IDs if `dir.wal` is the recorded place, and has no segments.
std::optional<wal::Identity> identity_of_deleted_wal(const DataDir& dir, const Services& env);

}  // namespace truss::recovery
