#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/wal/record.h"
#include "truss/wal/scan.h"
#include "truss/wal/segment.h"
#include "truss/waltool/data_dir.h"

namespace truss::waltool {

/// `walctl` reads a corrupt WAL with the same code as a member that repairs itself.
using namespace wal::inspect;

class LogCoverage;

/// One entry of the log as it reads: what later entries replaced is left out.
struct LogEntry {
  raft::Index index;
  raft::Term term;
  raft::EntryType type{};
  ByteView data;           ///< lives until the callback returns
  bool committed = false;  ///< some hard state of the log commits it
};

/// Reads all entries in order, with bounded memory, in two passes: the first finds what was
/// replaced later and what is committed. `visit` returns false to stop. Never writes, takes no
/// lock. Skips corrupt regions, and records them in `coverage`.
/// \param progress  told of the bytes read, twice the log at the end
/// *Errors:* kNotFound without segments; I/O.
Result<> each_entry(FileSystem& fs, const DataDir& dir,
                    const std::function<bool(const LogEntry&)>& visit,
                    const std::function<void(std::uint64_t)>& progress = {},
                    LogCoverage* coverage = nullptr);

/// The same of these segments in this order.
Result<> each_entry_of(FileSystem& fs, const DataDir& dir,
                       const std::vector<wal::SegmentName>& names,
                       const std::function<bool(const LogEntry&)>& visit,
                       const std::function<void(std::uint64_t)>& progress = {},
                       LogCoverage* coverage = nullptr);

/// The entries that are appended to a log while it is watched. *Thread:* one.
class Follower {
 public:
  using Visit = std::function<bool(const LogEntry&)>;

  /// \param from  begin with the segment that holds this entry; 0: with the newest one
  Follower(FileSystem& fs, DataDir dir, raft::Index from = {})
      : fs_(fs), dir_(std::move(dir)), from_(from) {}
  /// Gives `visit` every good entry behind the last one given, in the order written, until it says
  /// false; the next call goes on there. `committed` is as far as is known by then. Segments that
  /// are gone before they were read are passed over.
  /// *Errors:* as each_entry; kCorruption for damage that more bytes can't mend.
  Result<> poll(const Visit& visit);

 private:
  Result<bool> read_on(const wal::SegmentName& name, bool finished, const Visit& visit);
  bool follows(const wal::Record& record) const;
  bool take(const wal::Record& record, const Visit& visit);

  FileSystem& fs_;
  const DataDir dir_;
  const raft::Index from_;
  std::optional<std::uint64_t> sequence_;  ///< of the segment being read
  std::uint64_t offset_ = 0;
  std::uint32_t crc_ = 0;
  raft::Index commit_{};
};

}  // namespace truss::waltool
