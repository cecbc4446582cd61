#pragma once

#include <deque>
#include <set>
#include <string>
#include <vector>

#include "gap_proofs.h"
#include "top_level.h"
#include "truss/bolt/builder.h"
#include "truss/bolttool/salvage.h"

namespace truss::bolttool {

/// Two walks of the tree. The first only marks its pages, so that what is left over is known. The
/// second writes: sound leaves as they are, damaged ones element by element, and into each gap what
/// is proved to belong there. What only might belong there is written apart, last.
class Salvager {
 public:
  Salvager(const Image& image, bolt::Builder& builder, const SalvageOptions& options);
  Result<SalvageReport> run();

 private:
  struct Place {
    bolt::KeyBounds bounds;  ///< by the keys of the branch above
    bolt::KeyBounds outer;   ///< by what lies around, if those keys are the damage
    int depth = 0;
    LeafKind kind = LeafKind::kOther;
    ByteView first = {};  ///< key that its branch has it begin with; empty: no branch says
  };
  using Pages = std::vector<Orphans::Page*>;

  // salvage.cc: the walk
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

  // salvage_gaps.cc: pages that aren't where they belong
  bool stranger(std::uint64_t id, const Place& place) const;
  std::uint32_t keys_out_of_place(const bolt::PageRef& page, const Place& place) const;
  Result<> gap(std::uint64_t id, const Place& place);
  Orphans::Gathered proved_for(const Place& place);
  Result<> fill(const Orphans::Gathered& found, std::uint64_t page);
  void note_end(const Place& place);
  Result<> later_revisions();
  Result<> homeless_revisions();
  Pages unplaced(bool with_buckets);
  Result<> set_apart();
  Result<> trees_apart();
  Result<> pairs_apart();
  Result<> page_apart(std::string name, Orphans::Page& page);
  ByteView free_name(const std::string& name);

  const Image& image_;
  bolt::Builder& builder_;
  const SalvageOptions& options_;
  const DoubtedPages pages_;
  Subtrees subtrees_;
  const TopLevel top_;
  const TreeMarks marks_;
  Orphans orphans_;
  GapProofs proofs_;
  bolt::PageSet written_;
  std::vector<ByteView> names_;
  std::vector<ByteView> last_;  ///< last key written to each of names_
  std::set<ByteView> top_names_;
  std::deque<std::string> own_names_;    ///< that aren't in the file; the builder borrows them
  std::vector<bolt::KeyBounds> wanted_;  ///< of gaps to which more pages may belong
  bool buckets_lost_ = false;            ///< so any page may be wanted
  bool apart_ = false;                   ///< what is written now stands apart
  SalvageReport report_;
};

}  // namespace truss::bolttool
