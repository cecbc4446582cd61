#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace truss::mvcc {

class Store;

/// Estimates how many bytes of records a compaction would remove, depending on its revision. The
/// sizes include each record's share of the unused space in the pages of a defragmented file.
struct HistorySizes {
  struct Step {
    std::int64_t revision = 0;
    /// What a compaction at `revision` removes in addition to a compaction at the previous step.
    std::uint64_t bytes = 0;
  };
  std::int64_t compact_revision = -1;  ///< of the store when the scan began
  std::int64_t current_revision = 0;   ///< of the store when the scan began
  std::vector<Step> steps{};           ///< in ascending order of revisions
  std::uint64_t live_bytes = 0;        ///< what a compaction at `current_revision` keeps
};

/// Computes HistorySizes from the key index, without reading the database. It ignores writes that
/// come after its construction. Its result is invalid if the store's compact revision has changed
/// since then. Thread: one at a time.
class HistoryScan {
 public:
  static constexpr std::int64_t kMaxSteps = 4096;

  explicit HistoryScan(const Store& store);
  /// Examines the next few thousand keys under the store's shared lock. Returns true when sizes()
  /// is complete.
  bool advance();
  const HistorySizes& sizes() const { return sizes_; }

 private:
  /// Counts a record that a compaction at `revision` or later removes.
  void add(std::int64_t revision, std::uint64_t bytes);

  const Store& store_;
  HistorySizes sizes_;
  std::int64_t revisions_per_step_ = 1;
  std::string next_key_;
};

}  // namespace truss::mvcc
