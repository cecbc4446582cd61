#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "truss/apply/log_request.h"
#include "truss/wal/scan.h"
#include "truss/waltool/data_dir.h"

namespace truss::waltool {

/// `walctl` reads a corrupt WAL with the same code as a member that repairs itself.
using namespace wal::inspect;
using raft::Index;
using raft::SnapshotMark;

class LogCoverage;

using LoggedRequest = decltype(apply::LogRequest::op);

/// Whether the request is a put, a deletion or a transaction.
inline bool may_write_keys(const LoggedRequest& request) {
  return std::holds_alternative<mvcc::PutRequest>(request) ||
         std::holds_alternative<mvcc::DeleteRangeRequest>(request) ||
         std::holds_alternative<mvcc::TxnRequest>(request);
}

/// Whether a fault of this kind concerns the bytes of one segment, and not the order of the log.
inline bool lies_in_one_segment(FaultKind kind) {
  using enum FaultKind;
  return kind != kMissingSegment && kind != kReorderedSegment && kind != kBrokenChain &&
         kind != kMissingEntries;
}

/// One entry of the log as it reads: what later entries replaced is left out.
struct LogEntry {
  raft::Index index;
  raft::Term term;
  raft::EntryType type{};
  ByteView data;           ///< lives until the callback returns
  bool committed = false;  ///< some hard state of the log commits it

  /// Decodes the payload as a member does. Returns monostate for a membership change and for
  /// invalid data. Views in the result point into `data`.
  LoggedRequest request() const;
  /// Returns the ID of the lease that the entry revokes, or 0.
  std::int64_t revoked_lease() const;
};

/// Returns the entry in `record`, if it has one. If it has a hard state, raises `*commit` to its
/// commit index.
std::optional<LogEntry> entry_in(const wal::Record& record, raft::Index* commit = nullptr);

/// Leaves out the first of `names` if their successors begin at or before the entry `first`.
std::vector<wal::SegmentName> segments_from(std::vector<wal::SegmentName> names, raft::Index first);

/// Reads all entries in order, with bounded memory, in two passes: the first finds what was
/// replaced later and what is committed. `visit` returns false to stop. Never writes, takes no
/// lock. Skips corrupt regions, and records them in `coverage`.
/// \param progress  told of the bytes read, twice the log at the end
/// \param names  the segments to read, in this order; all of them if it is empty
/// *Errors:* kNotFound without segments; I/O.
Result<> each_entry(FileSystem& fs, const DataDir& dir,
                    const std::function<bool(const LogEntry&)>& visit,
                    const std::function<void(std::uint64_t)>& progress = {},
                    LogCoverage* coverage = nullptr, std::vector<wal::SegmentName> names = {});

/// Returns the first entry after `after` that `matches`, or 0. It reads as each_entry() does.
Result<raft::Index> find_entry(FileSystem& fs, const DataDir& dir, raft::Index after,
                               const std::function<bool(const LogEntry&)>& matches,
                               std::vector<wal::SegmentName> names = {});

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

  FileSystem& fs_;
  const DataDir dir_;
  const raft::Index from_;
  std::optional<std::uint64_t> sequence_;  ///< of the segment being read
  std::uint64_t offset_ = 0;
  std::uint32_t crc_ = 0;
  raft::Index commit_{};
};

}  // namespace truss::waltool
