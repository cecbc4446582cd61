#pragma once

#include <functional>

#include "format/object.h"
#include "truss/bolt/bolt.h"

namespace truss::archive {

/// Stores the pairs of `db` as a base backup, except the changes after `header.revision`.
/// Returns: the base backup's size in bytes.
/// \param before_commit  called last; an error from it discards the upload
/// *Errors:* kCorruption if `db` is corrupt; kCanceled once `stop` returns true; the store's
/// errors.
Result<std::uint64_t> store_base_backup(Store& store, bolt::DB& db, const ObjectHeader& header,
                                        const Key& key, const std::function<bool()>& stop,
                                        const std::function<Result<>()>& before_commit = {});

}  // namespace truss::archive
