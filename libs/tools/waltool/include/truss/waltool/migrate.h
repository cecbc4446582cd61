#pragma once

#include "truss/waltool/evidence.h"

/// The storage version of a stopped member: which release's buckets its db has.
namespace truss::waltool {

struct Migration {
  unsigned from_minor = 0;  ///< 6 for 3.6
  unsigned to_minor = 0;
  /// Why the target release would not start afterwards, and what to do. Empty if it would start.
  std::string obstacle{};
};

/// \param to_minor  5 to 8
/// *Errors:* kFailedPrecondition for a db of 3.4, which doesn't tell term and voters yet, unless
/// the target is 3.5, which takes it as it is; I/O.
/// *Source:* etcd server/storage/schema DetectSchemaVersion, etcdutl migrate.
Result<Migration> plan_migration(FileSystem& fs, const Evidence& evidence, unsigned to_minor);

/// Writes the target's storage version into the db, or takes it out below 3.6.
/// *Errors:* kUnavailable if log or db are in use; those of bolt. *Durability:* synced.
Result<> migrate(const Services& env, const DataDir& dir, const Migration& migration);

}  // namespace truss::waltool
