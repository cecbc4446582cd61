#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "truss/waltool/entries.h"

namespace truss::waltool {

/// An entry that asks to write a key.
struct KeyEvent {
  raft::Index index;
  raft::Term term;
  std::string data;
  bool committed = false;
  /// At which it changed the key. 0 if it didn't, or the db doesn't tell: the entry isn't applied
  /// yet, the revision is compacted, or several entries may have made it.
  std::int64_t revision = 0;

  LogEntry entry() const { return {index, term, raft::EntryType::kNormal, data, committed}; }
};

/// The entries that `wanted` takes, in order and held in memory, with the revisions that the db has
/// of `key`. Reads the log once, and of the db what is not older than the first of them.
/// \param progress  told of the bytes of the log read
/// *Errors:* as each_entry(). A db that can't be read only leaves the revisions out.
Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& wanted,
                                          const std::function<void(std::uint64_t)>& progress = {});

}  // namespace truss::waltool
