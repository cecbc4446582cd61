#pragma once

#include "truss/snaptool/key_source.h"
#include "truss/snaptool/records.h"

namespace truss::snaptool {

/// Receives each record and its key. It must return the same result for all records of a key.
using KeyFilter = std::function<bool(const Record& record, ByteView key)>;

/// Like file_keys(), for the keys that `select` accepts.
Result<std::unique_ptr<KeySource>> selected_file_keys(DbFile& file, const KeyFilter& select,
                                                      std::int64_t revision, Fields fields);

}  // namespace truss::snaptool
