#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gap_proofs.h"
#include "top_level.h"
#include "truss/bolt/builder.h"
#include "truss/bolttool/salvage.h"

namespace truss::bolttool {

/// Salvages a file in two passes over the tree. The first pass marks the reachable pages; the other
/// leaves are "orphans". The second pass writes the result: it copies valid leaves, reads corrupt
/// leaves element by element, and fills each "gap" (the key range of a lost page) with the orphans
/// that provably belong there. Pages of uncertain origin are written last, to the lost+found
/// buckets.
class Salvager {
 public:
  Salvager(const Image& image, bolt::Builder& builder, const SalvageOptions& options);
  Result<SalvageReport> run();

 private:
  /// The position of a page in the tree, as its parent describes it.
  struct Place {
    bolt::KeyBounds bounds;  ///< key range according to the parent branch
    bolt::KeyBounds outer;   ///< wider range, used if the parent's keys are corrupt
    int depth = 0;
    LeafKind kind = LeafKind::kOther;
    ByteView first = {};  ///< first key according to the parent; empty if unknown
  };
  using Pages = std::vector<Orphans::Page*>;

  // The tree walk, defined in salvage.cc.
  void note(std::uint64_t page, std::string what);
  std::string shown() const;
  Result<> top_level();
  Result<> tree(std::uint64_t id, const Place& place);
  Result<> leaf(const bolt::PageRef& page);
  Result<> element(const bolt::KeyValue& kv, std::uint64_t page);
  Result<> bucket(const bolt::KeyValue& kv, std::uint64_t page);
  Result<> contents(const bolt::KeyValue& kv, std::uint64_t page);
  Result<> inside(const bolt::KeyValue& kv, std::uint64_t page);
  Result<> damaged(std::uint64_t id, const Place& place);
  Result<> damaged_branch(std::uint64_t id, const bolt::PageRef& branch, const Place& place);
  Result<> enter(ByteView name, std::uint64_t sequence = 0);
  Result<> leave();
  LeafKind expected_kind() const;
  BucketMark bucket_mark() const { return names_.empty() ? nullptr : names_.back().data(); }

  // Handling of gaps and misplaced pages, defined in salvage_gaps.cc.
  bool is_misplaced(std::uint64_t id, const Place& place) const;
  std::uint32_t keys_out_of_place(const bolt::PageRef& page, const Place& place) const;
  Result<> gap(std::uint64_t id, const Place& place);
  Orphans::Gathered proved_for(const Place& place);
  Result<> fill(const Orphans::Gathered& found, std::uint64_t page);
  void note_end(const Place& place);
  void begin_loss(ByteView first_key);
  void end_loss(ByteView next_key);
  Result<> later_revisions();
  Result<> rootless_revisions();
  Pages unplaced(bool with_buckets);
  Result<> write_lost_found();
  Result<> write_lost_trees();
  Result<> write_lost_pairs();
  Result<> write_lost_page(std::string name, Orphans::Page& page);
  ByteView free_name(const std::string& name);

  const Image& image_;
  bolt::Builder& builder_;
  const SalvageOptions& options_;
  const UntrustedPages pages_;
  Subtrees subtrees_;
  const TopLevel top_;
  const TreeMarks marks_;
  Orphans orphans_;
  GapProofs proofs_;
  bolt::PageSet written_;
  bolt::PageSet corrupt_;        ///< pages that do not match the checksums in their parents
  std::vector<ByteView> names_;  ///< the path of the bucket that is being written
  std::vector<ByteView> last_;   ///< last key written to each bucket in names_
  std::set<ByteView> top_names_;
  std::deque<std::string> own_names_;  ///< generated bucket names, which the builder borrows
  /// The key ranges of the gaps that may still be missing pages.
  std::vector<bolt::KeyBounds> open_ranges_;
  /// True if entire buckets may be lost, so that any page may be needed.
  bool buckets_lost_ = false;
  bool in_lost_found_ = false;  ///< true while writing the lost+found buckets
  /// Set if records were lost after the last written key: the first of their keys, or an empty one.
  std::optional<ByteView> loss_;
  SalvageReport report_;
};

}  // namespace truss::bolttool
