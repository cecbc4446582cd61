#include <algorithm>
#include <bit>

#include "salvager.h"
#include "truss/schema/revision.h"

// The part of Salvager that handles lost pages. A "gap" is the key range of a page that is
// unreadable or misplaced. An "orphan" is a leaf page that the tree does not reach.
// 1. During the tree walk, is_misplaced() rejects valid pages that belong elsewhere.
// 2. gap() fills a gap with the orphans that provably belong there, or records the loss.
// 3. After the walk, write_lost_found() saves the remaining orphans that might belong in a gap.
namespace truss::bolttool {
namespace {

/// Returns the last revision that can have a record before `key`, or INT64_MAX without a valid key.
std::int64_t last_revision_before(ByteView key) {
  const auto at = schema::decode_revision(key);
  if (!at) return INT64_MAX;
  return at->revision.sub == 0 && at->revision.main > 0 ? at->revision.main - 1 : at->revision.main;
}

/// Whether one flipped bit, in the bytes or in the length, can explain a difference between keys.
bool one_bit_apart(ByteView a, ByteView b) {
  // A flipped bit in the length.
  if (a.size() != b.size()) return a.starts_with(b) || b.starts_with(a);
  int bits = 0;
  for (std::size_t i = 0; i < a.size(); ++i)
    bits += std::popcount(static_cast<unsigned char>(a[i] ^ b[i]));
  return bits == 1;
}

/// Pads `number` with leading zeros to the width of `largest`, so that names sort numerically.
std::string padded(std::uint64_t number, std::uint64_t largest) {
  const std::string digits = std::to_string(number);
  return std::string(std::to_string(largest).size() - digits.size(), '0') + digits;
}

}  // namespace

/// Counts the keys outside the range that the parent gives the page. The parent's keys may be
/// corrupt, so a key also passes if it is in the wider range `outer` and follows the last written
/// key.
std::uint32_t Salvager::keys_out_of_place(const bolt::PageRef& page, const Place& place) const {
  std::uint32_t count = 0;
  for (std::uint32_t i = 0; i < page.count; ++i) {
    const ByteView key = key_at(page, i);
    const bool between = in_bounds(key, place.outer) && (last_.empty() || key > last_.back());
    count += between || in_bounds(key, place.bounds) ? 0U : 1U;
  }
  return count;
}

/// Returns true if page `id` appears not to belong at `place`. A corrupt link or a lost write can
/// lead to a valid page of another bucket. The main evidence is the page's first key, which bolt
/// always copies into the parent branch.
bool Salvager::is_misplaced(std::uint64_t id, const Place& place) const {
  if (!marks_.has_broken_links() || in_lost_found_) return false;
  if (marks_.disputed(id, bucket_mark())) return true;
  bolt::PageRef page;
  if (!pages_.view().load(id, page) || page.count == 0) return false;
  if (top_.source == TopLevel::Source::kOldEtcdRoot && page.leaf && proves_bucket(place.kind)) {
    const auto found = read_loosely(image_, id, false);
    if (!found || kind_of(*found) != place.kind) return true;
  }
  const ByteView first = key_at(page, 0);
  const bool begins = place.first.empty() || first == place.first;
  if (begins && in_bounds(first, place.bounds) &&
      in_bounds(key_at(page, page.count - 1), place.bounds))
    return false;
  if (!pages_.load_valid(id, {}, page)) return false;  // the caller handles corrupt pages
  // Prefer an orphan that starts with the expected key. `stale` allows the use of orphans.
  if (!begins && page.leaf && options_.stale &&
      orphans_.begins(place.first, place.bounds, place.kind))
    return true;
  if (place.kind == LeafKind::kRevisions && schema::decode_revision(first)) return false;
  // One bad key suggests corruption inside the right page, rather than a page from elsewhere.
  return (!begins && !one_bit_apart(first, place.first)) || keys_out_of_place(page, place) > 1;
}

/// Records what a lost page implies about the last revision. Revisions lost at the end of the
/// history leave no gap that could be detected later.
void Salvager::note_end(const Place& place) {
  if (place.kind != LeafKind::kRevisions) return;
  report_.end_unknown |= !place.bounds.has_high;
  if (const auto named = schema::decode_revision(place.first))
    report_.named_revision = std::max(report_.named_revision, named->revision.main);
}

/// Notes that records are lost after the last written key. `first_key` is empty if it is unknown.
void Salvager::begin_loss(ByteView first_key) {
  if (!loss_) loss_ = first_key;
}

/// Records the revisions that have lost records before `next_key`, which is empty at the end of a
/// bucket. The result alone would not show a loss among compacted revisions, or inside one
/// revision.
void Salvager::end_loss(ByteView next_key) {
  const std::optional<ByteView> first_key = std::exchange(loss_, std::nullopt);
  if (!first_key || expected_kind() != LeafKind::kRevisions) return;
  const auto before = schema::decode_revision(last_.back());
  const std::int64_t last = last_revision_before(next_key);
  // Unless a plausible key says otherwise, the loss can include the end of the previous revision.
  std::int64_t first = std::min(before ? before->revision.main : 0, last);
  if (const auto named = schema::decode_revision(*first_key); named && named->revision.main <= last)
    first = std::max(first, named->revision.main);
  auto& lost = report_.lost_revisions;
  if (lost.size() < SalvageReport::kMaxNotes) lost.emplace_back(first, last);
  lost.back().second = last;
}

/// Returns the pairs of the orphan pages that provably belong at `place`. Also records whether the
/// gap may still lack pages, which makes write_lost_found() necessary.
Orphans::Gathered Salvager::proved_for(const Place& place) {
  // etcd's revision and lease records identify their bucket. Other pages need a proof.
  if (proves_bucket(place.kind)) {
    auto found = Orphans::gather(orphans_.inside(place.bounds, place.kind));
    if (!found.pairs.empty() || top_.etcd) return found;
  }
  const TreeMarks::Link link{bucket_mark(), place.bounds, place.first, place.depth == 0};
  open_ranges_.push_back(place.bounds);
  buckets_lost_ |= !top_.etcd && marks_.may_hold_buckets(link);
  if (top_.source != TopLevel::Source::kNewest) return {};
  auto found = proofs_.by_elimination(link);
  if (found.pairs.empty()) return proofs_.by_older_state(names_, place.bounds);
  if (marks_.breaks().size() <= 1)
    open_ranges_.pop_back();  // the only gap is now completely filled
  return found;
}

Result<> Salvager::gap(std::uint64_t id, const Place& place) {
  if (in_lost_found_) return {};
  note_end(place);
  const auto found = options_.stale ? proved_for(place) : Orphans::Gathered();
  if (found.pairs.empty()) {
    ++report_.open_gaps;
    begin_loss(place.first);
    const std::size_t position = report_.notes.size();
    if (options_.stale)
      note(id,
           "the keys of this page were not recovered, because no unreferenced page could be "
           "matched to it");
    if (place.kind != LeafKind::kRevisions) return {};
    const auto first = schema::decode_revision(place.first);
    report_.revision_gaps.push_back(
        {first ? first->revision.main : 0, last_revision_before(place.bounds.high)});
    if (report_.notes.size() > position) report_.revision_gaps.back().note = position;
    return {};
  }
  note(id, "replaced the missing keys with " + std::to_string(found.pairs.size()) +
               " key-value pairs from " + std::to_string(found.pages) +
               " unreferenced pages of this bucket; " + std::to_string(found.conflicts) +
               " keys had conflicting values");
  if (place.kind == LeafKind::kRevisions &&
      report_.orphan_revisions.size() < SalvageReport::kMaxNotes) {
    const auto first = schema::decode_revision(place.first);
    report_.orphan_revisions.emplace_back(first ? first->revision.main : 0,
                                          last_revision_before(place.bounds.high));
  }
  return fill(found, id);
}

Result<> Salvager::fill(const Orphans::Gathered& found, std::uint64_t page) {
  report_.orphan_pages += found.pages;
  report_.orphan_pairs += found.pairs.size();
  report_.conflicts += found.conflicts;
  for (const bolt::KeyValue& kv : found.pairs) TRUSS_TRY(element(kv, page));
  return {};
}

/// Appends the revisions from orphan pages that are newer than the last one written. A guessed root
/// bucket may be older than the newest revisions in the file.
Result<> Salvager::later_revisions() {
  const ByteView last = last_.back();
  Pages later = orphans_.inside({}, LeafKind::kRevisions);
  std::erase_if(later, [&](const auto* page) { return page->leaf.last() <= last; });
  auto found = Orphans::gather(std::move(later));
  std::erase_if(found.pairs, [&](const auto& kv) { return kv.key <= last; });
  return fill(found, 0);
}

Result<> Salvager::rootless_revisions() {
  if (orphans_.inside({}, LeafKind::kRevisions).empty()) return {};
  TRUSS_TRY(enter("key"));
  TRUSS_TRY(later_revisions());
  return leave();
}

/// Returns the orphan leaves that have not been written to the result and may belong in a gap.
/// \param with_buckets  selects the leaves that contain buckets, or else those that do not
Salvager::Pages Salvager::unplaced(bool with_buckets) {
  Pages out;
  for (Orphans::Page& page : orphans_.pages()) {
    if (page.used || written_.contains(page.leaf.id) || holds_buckets(page.leaf) != with_buckets)
      continue;
    if (top_.etcd && page.kind != LeafKind::kOther) continue;
    const auto meets = [&](const bolt::KeyBounds& b) {
      return (!b.has_low || page.leaf.last() >= b.low) &&
             (!b.has_high || page.leaf.first() < b.high);
    };
    // A page qualifies whatever its keys if it may be part of a lost bucket, or if the tree links
    // to it.
    const bool anywhere = (buckets_lost_ && (!page.listed_free || top_.guessed())) ||
                          marks_.reached().contains(page.leaf.id);
    if (anywhere || std::ranges::any_of(open_ranges_, meets)) out.push_back(&page);
  }
  return out;
}

ByteView Salvager::free_name(const std::string& name) {
  std::string out = name;
  for (int n = 1; top_names_.contains(out); ++n) out = name + "." + std::to_string(n);
  return own_names_.emplace_back(std::move(out));
}

Result<> Salvager::write_lost_page(std::string name, Orphans::Page& page) {
  // Already written as part of an earlier tree.
  if (!written_.insert({page.leaf.id, 1})) return {};
  TRUSS_TRY(enter(own_names_.emplace_back(std::move(name))));
  TRUSS_TRY(fill(Orphans::gather({&page}), page.leaf.id));
  return leave();
}

/// Writes each unplaced leaf that contains buckets, with everything reachable from it, to
/// lost+found-trees. Leaves in use come first, then the largest.
Result<> Salvager::write_lost_trees() {
  Pages trees = unplaced(true);
  if (trees.empty()) return {};
  const auto weight = [&](const Orphans::Page* page) {
    return std::pair(orphans_.in_use(*page), subtrees_.below(page->leaf.id).elements);
  };
  std::stable_sort(trees.begin(), trees.end(),
                   [&](const auto* a, const auto* b) { return weight(a) > weight(b); });
  const std::uint64_t before = report_.pairs;
  TRUSS_TRY(enter(free_name("lost+found-trees")));
  for (std::size_t i = 0; i < trees.size(); ++i)
    TRUSS_TRY(write_lost_page(padded(i + 1, trees.size()), *trees[i]));
  report_.apart.push_back({std::string(names_.back()), report_.pairs - before, true});
  return leave();
}

/// Writes the pairs of the unplaced leaves to lost+found. If any two pages have different values
/// for a key, each page gets its own nested bucket, so that no value is lost.
Result<> Salvager::write_lost_pairs() {
  Pages leaves = unplaced(false);
  if (leaves.empty()) return {};
  std::ranges::sort(leaves, {}, [](const Orphans::Page* page) { return page->leaf.id; });
  const Orphans::Gathered together = Orphans::gather(leaves);
  const std::uint64_t before = report_.pairs;
  TRUSS_TRY(enter(free_name("lost+found")));
  if (together.conflicts == 0) {
    TRUSS_TRY(fill(together, 0));
  } else {
    report_.conflicts += together.conflicts;
    for (Orphans::Page* page : leaves)
      TRUSS_TRY(write_lost_page("page-" + padded(page->leaf.id, image_.file_pages()), *page));
  }
  report_.apart.push_back(
      {std::string(names_.back()), report_.pairs - before, together.conflicts > 0});
  return leave();
}

Result<> Salvager::write_lost_found() {
  if (open_ranges_.empty() && !buckets_lost_) return {};
  in_lost_found_ = true;
  for (std::uint64_t id = 0; id < image_.file_pages(); ++id)
    if (marks_.reached().contains(id) && !written_.contains(id)) orphans_.add(image_, id);
  TRUSS_TRY(write_lost_trees());
  return write_lost_pairs();
}

}  // namespace truss::bolttool
