#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "truss/bolttool/image.h"

namespace truss::bolttool {

struct SalvageOptions {
  bool stale = true;  ///< fill gaps from leaf pages that nothing refers to (perhaps older copies)
  std::function<void(std::uint64_t pages)> progress;
};

/// What a file gave, and what it can't have given.
struct SalvageReport {
  std::uint64_t pairs = 0;    ///< written
  std::uint64_t buckets = 0;  ///< written
  std::uint64_t sound_pages = 0;
  std::uint64_t mended_pages = 0;  ///< leaf pages whose header or elements were partly disbelieved
  std::uint64_t orphan_pages = 0;  ///< leaf pages that nothing sound referred to, used in a gap
  std::uint64_t unused_orphans = 0;  ///< that fitted no gap: older copies, most likely
  std::uint64_t orphan_pairs = 0;    ///< pairs from orphan pages: perhaps of an older state
  std::uint64_t conflicts = 0;       ///< keys for which orphans gave different values
  std::uint64_t lost_elements = 0;   ///< of pages that were read otherwise
  bool homeless = false;             ///< no meta page led to a top level

  struct Note {
    std::uint64_t page = 0;
    std::string bucket;
    std::string what;  ///< one line: fault and what became of it
  };
  std::vector<Note> notes;  ///< kMaxNotes at most
  std::uint64_t notes_left_out = 0;
  static constexpr std::size_t kMaxNotes = 1000;
  /// Gaps that nothing filled.
  std::uint64_t open_gaps = 0;
  /// An open gap in the bucket `key`, which a replay of the WAL may still fill.
  struct RevisionGap {
    std::int64_t first = 0;
    std::int64_t last = 0;              ///< INT64_MAX at the end of the bucket
    std::optional<std::size_t> note{};  ///< the position of the note that reports the loss
  };
  std::vector<RevisionGap> revision_gaps{};
  /// Buckets at the top of the result that no meta page vouches for.
  std::vector<std::string> guessed{};
  /// A bucket at the top of the result for pairs of which nothing proves where they belonged.
  struct Apart {
    std::string bucket;
    std::uint64_t pairs = 0;
    bool by_page = false;  ///< it holds a bucket for each page, not the pairs themselves
  };
  std::vector<Apart> apart{};
  bool end_unknown = false;  ///< the newest revisions of an etcd db may be gone without a trace
  std::int64_t named_revision = 0;  ///< the highest with which a lost page is known to have begun

  /// The first and last revision of each place where the bucket `key` has lost records, in order.
  /// A loss at the end of the bucket reaches INT64_MAX. There are at most kMaxNotes.
  std::vector<std::pair<std::int64_t, std::int64_t>> lost_revisions{};
  /// The same for the places that were filled from orphan pages, which may predate a compaction.
  std::vector<std::pair<std::int64_t, std::int64_t>> orphan_revisions{};

  bool has_checksums = false;  ///< the original has Truss's checksums
  /// Records may be wrong, outdated or lost outside `lost_revisions` too.
  bool doubtful_pages = false;
  std::uint64_t invalid_records = 0;  ///< in valid pages; set by salvage_history()

  bool whole() const { return notes.empty() && notes_left_out == 0 && invalid_records == 0; }
};

/// Writes all that can be gathered from a damaged file as a fresh one into `file` (empty): walks
/// the tree as far as it goes, reads damaged leaf pages element by element, and fills gaps below
/// lost pages with leaf pages that are proved to be of that bucket. Those that only might be stand
/// apart (SalvageReport::apart).
/// \param image  opened with pages_only; ask it afterwards whether it has moved on
/// Durability: the bytes are on disk when it returns.
/// Errors: those of the new file;
/// kCorruption if nothing at all could be gathered.
Result<SalvageReport> salvage(const Image& image, File& file, const std::string& path,
                              const SalvageOptions& options);

}  // namespace truss::bolttool
