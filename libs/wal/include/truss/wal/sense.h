#pragma once

#include <optional>
#include <string>

#include "truss/raft/types.h"
#include "truss/wal/record.h"

namespace truss::wal::inspect {

// Terms count elections; ids, which a hard state has in the place of an entry's term, are random
// numbers of 64 bits.
inline constexpr raft::Term kMaxSaneTerm{std::uint64_t{1} << 48};

/// Returns the only record type that can have this payload, or nullopt if that is ambiguous.
/// `position` is the number of the record in its segment.
std::optional<RecordType> type_by_payload(ByteView data, std::uint64_t position);

/// Judges records by what they mean: a record's type is not covered by its CRC, so a flipped type
/// shows only as a contradiction. Follows the log record by record.
class Sense {
 public:
  /// A disabled instance accepts every record.
  explicit Sense(bool enabled = true) : enabled_(enabled) {}
  /// What is wrong with a record whose CRC is right, "" if nothing. If nothing, it is taken in.
  /// \param position  number of the record in its segment
  std::string take(const wal::Record& record, std::uint64_t position);
  /// Records may be missing here: what follows may go on anywhere.
  void hole() { hole_ = true; }
  bool in_hole() const { return hole_; }
  /// Entries may have been lost before the next one, which is then where the log goes on.
  raft::Index last_index() const { return last_; }

 private:
  std::string take_entry(ByteView data);
  std::string take_state(ByteView data);
  std::string take_metadata(ByteView data, bool at_head);
  std::string take_snapshot(ByteView data);

  bool enabled_;
  bool hole_ = true;  // a log may begin anywhere
  std::optional<std::string> metadata_;
  raft::Index last_{};
  raft::Term last_term_{};
  raft::HardState state_;
};

}  // namespace truss::wal::inspect
