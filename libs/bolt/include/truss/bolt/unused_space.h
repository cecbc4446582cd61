#pragma once

#include <optional>
#include <span>
#include <vector>

#include "truss/bolt/walk.h"

/// Removes deleted data from files and from copies of them.
///
/// Only whole pages can hold such data. Truss and bbolt both fill the rest of a page with zeros,
/// and each key in a branch is the first key of a page that is in use.
namespace truss::bolt {

/// The pages that one state of a file does not use, including those past its high-water mark.
class UnusedPages {
 public:
  UnusedPages(const PageSet& used, std::uint64_t page_size);
  /// Walks the tree of `meta`. Errors: kCorruption.
  static Result<UnusedPages> of_tree(const View& view, const Meta& meta);
  /// Describes the last commit without reading the file. Waits for the present writer.
  /// Errors: kFailedPrecondition if `db` is read-only.
  static Result<UnusedPages> of_newest(DB& db);

  /// Zeroes the unused parts of `bytes`, which are a copy of the file from `offset` on.
  void blank(std::uint64_t offset, std::span<char> bytes) const;
  /// Zeroes the unused pages of `copy`, which equals `source` or is the same file. Returns whether
  /// any of them held data. Errors: I/O. Durability: none.
  Result<bool> erase(File& source, File& copy) const;

 private:
  UnusedPages(std::vector<Run> runs, std::uint64_t high_water, std::uint64_t page_size)
      : runs_(std::move(runs)), high_water_(high_water), page_size_(page_size) {}

  std::vector<Run> runs_;  ///< ascending, and below `high_water_`
  std::uint64_t high_water_;
  std::uint64_t page_size_;
};

/// Erases everything but the newest state from a temporary file that no DB has open. Returns
/// whether the file has changed.
/// Errors: kCorruption, without a change, because salvage may need the unused pages; I/O.
/// Durability: none, and a crash can corrupt the file.
Result<bool> erase_unused_space(File& file, const std::string& path);

/// Starts a pass that aims at a file smaller than `target_bytes`. Unlike an ordinary pass of
/// DB::defragment(), it leaves no slack, and merges leaves even if that saves little. Run it with
/// `DB::defragment(pages, false)`. Waits for the present writer.
/// Errors: kFailedPrecondition if `db` is read-only.
[[nodiscard]] Result<> pack_below(DB& db, std::uint64_t target_bytes);

/// Helps a file whose gaps are too small for the leaves at its end, after a pass of
/// DB::defragment() has failed to shrink it. Starts a pass that moves the pages between and after
/// some gaps elsewhere, which can enlarge the file by about an eighth. Run that pass with
/// `DB::defragment(pages, false)`, and then one that shrinks the file. Returns false if there are
/// no gaps. Waits for the present writer. Errors: kFailedPrecondition if `db` is read-only.
[[nodiscard]] Result<bool> join_gaps(DB& db);

/// Zeroes the free pages of an open database in steps. It erases all data that was deleted before
/// the first step. Commits may run between the steps, and the file is intact after a crash. Thread:
/// one, which must not hold a write transaction.
class OnlineErasure {
 public:
  enum class Status : std::uint8_t {
    kMore,
    kBlocked,  ///< A reader from before the first step is still open.
    kDone,
  };
  /// Errors: those of a commit. Durability: the zeros are on disk when it returns.
  Result<Status> step(DB& db);

 private:
  std::optional<std::uint64_t> txid_;  ///< the newest state before the first step
  std::uint64_t next_page_ = 0;
};

}  // namespace truss::bolt
