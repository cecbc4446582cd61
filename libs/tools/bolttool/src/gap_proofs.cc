#include "gap_proofs.h"

#include <algorithm>
#include <string>

// A "gap" is the key range below a broken link of the tree. An "orphan" is a leaf page that the
// tree does not reach. An orphan is in_use() if the stored freelist shows it as allocated, and
// `used` once the salvage has taken its pairs. by_elimination() accepts orphans that can belong
// nowhere else. by_older_state() looks up the same bucket and key range in the tree of the older
// meta page.
namespace truss::bolttool {
namespace {

bool bounds_meet(const bolt::KeyBounds& a, const bolt::KeyBounds& b) {
  return !(a.has_high && b.has_low && a.high <= b.low) &&
         !(b.has_high && a.has_low && b.high <= a.low);
}

std::pair<ByteView, ByteView> pair_at(const bolt::PageRef& leaf, std::uint32_t i) {
  bolt::KeyValue kv;
  leaf.pair(i, kv);
  return {kv.key, kv.value};
}

}  // namespace

GapProofs::GapProofs(const UntrustedPages& pages, const TreeMarks& marks, Orphans& orphans)
    : pages_(pages), marks_(marks), orphans_(orphans) {
  const auto may_hide_buckets = [&](const TreeMarks::Link& link) {
    return marks.may_hold_buckets(link);
  };
  const auto has_live_buckets = [&](const Orphans::Page& page) {
    return orphans.in_use(page) && holds_buckets(page.leaf);
  };
  // If entire buckets may be unreachable, their pages could fit any gap, so elimination fails.
  buckets_lost_ = std::ranges::any_of(marks.breaks(), may_hide_buckets) ||
                  std::ranges::any_of(orphans.pages(), has_live_buckets);
}

Orphans::Gathered GapProofs::by_elimination(const TreeMarks::Link& gap) {
  if (buckets_lost_ || marks_.may_hold_buckets(gap)) return {};
  std::vector<Orphans::Page*> found = orphans_.inside(gap.bounds, LeafKind::kOther);
  std::erase_if(found, [&](const Orphans::Page* page) {
    const auto rival = [&](const TreeMarks::Link& other) {
      return other.bucket != gap.bucket && in_bounds(page->leaf.first(), other.bounds);
    };
    return page->used || !orphans_.in_use(*page) || std::ranges::any_of(marks_.breaks(), rival);
  });
  // The first page must start with the key that the branch records, and the pages must not overlap.
  std::stable_sort(found.begin(), found.end(),
                   [](const auto* a, const auto* b) { return a->leaf.first() < b->leaf.first(); });
  if (found.empty() || found.front()->leaf.first() != gap.first) return {};
  for (std::size_t i = 1; i < found.size(); ++i)
    if (found[i]->leaf.first() <= found[i - 1]->leaf.last()) return {};
  return Orphans::gather(std::move(found));
}

void GapProofs::find_leaves(std::uint64_t id, const TreeMarks::Link& link, Search& search) const {
  bolt::PageRef page;
  if (!bounds_meet(link.bounds, search.range) || link.depth > bolt::kMaxDepth) return;
  if (!search.seen.insert(id).second || !pages_.load_valid(id, link.bounds, page)) return;
  if (page.count == 0 || (!link.root && key_at(page, 0) != link.first)) return;
  if (page.leaf) return search.leaves.push_back(page);
  for (std::uint32_t i = 0; i < page.count; ++i)
    find_leaves(page.child(i),
                {.bounds = bounds_below(page, i, link.bounds),
                 .first = key_at(page, i),
                 .depth = link.depth + 1},
                search);
}

std::optional<bolt::KeyValue> GapProofs::find_element(std::uint64_t root, ByteView name) const {
  const std::string successor = std::string(name) + '\0';
  Search search{{name, successor, true, true}};
  find_leaves(root, {.root = true}, search);
  std::uint32_t i = 0;
  bool exact = false;
  bolt::KeyValue kv;
  for (const bolt::PageRef& leaf : search.leaves)
    if (leaf.lower_bound(name, i, exact) && exact && leaf.pair(i, kv) && kv.is_bucket) return kv;
  return std::nullopt;
}

/// Detects a page of the older state that an uncommitted transaction has overwritten. Such a page
/// holds a modified copy of a current leaf, possibly of another bucket. It is recognized by
/// containing the first or last pair of a reachable leaf. `ends_` caches those pairs.
bool GapProofs::is_copy_from_elsewhere(const bolt::PageRef& leaf) {
  if (!ends_) {
    ends_.emplace();
    bolt::PageRef page;
    for (std::uint64_t id = 0; id < marks_.reached().limit(); ++id)
      if (marks_.reached().contains(id) && pages_.view().load(id, page) && page.leaf &&
          page.count > 0)
        ends_->insert({pair_at(page, 0), pair_at(page, page.count - 1)});
  }
  for (std::uint32_t i = 0; i < leaf.count; ++i)
    if (ends_->contains(pair_at(leaf, i))) return true;
  return false;
}

std::vector<bolt::PageRef> GapProofs::older_leaves(const std::vector<ByteView>& names,
                                                   const bolt::KeyBounds& bounds) {
  const Image& image = pages_.image();
  const auto& older = image.metas()[static_cast<std::size_t>(1 - image.slot())].meta;
  std::uint64_t root = older ? older->root : 0;
  for (const ByteView& name : names) {
    const auto element = find_element(root, name);
    if (!element) return {};
    root = root_of(*element);
    bolt::PageRef inlined;
    if (root == 0 && &name == &names.back() && bolt::View::load_inline(element->value, inlined))
      return {inlined};
  }
  Search search{bounds};
  find_leaves(root, {.root = true}, search);
  std::erase_if(search.leaves, [&](const auto& leaf) { return is_copy_from_elsewhere(leaf); });
  return std::move(search.leaves);
}

Orphans::Gathered GapProofs::by_older_state(const std::vector<ByteView>& names,
                                            const bolt::KeyBounds& bounds) {
  Orphans::Gathered out;
  std::set<std::uint64_t> taken;
  for (const bolt::PageRef& leaf : older_leaves(names, bounds)) {
    taken.insert(leaf.id());
    for (std::uint32_t i = 0; i < leaf.count; ++i) {
      bolt::KeyValue kv;
      const bool valid = leaf.pair(i, kv) && !kv.key.empty() && kv.key.size() <= bolt::kMaxKeyBytes;
      if (valid && in_bounds(kv.key, bounds)) out.pairs.push_back(kv);
    }
  }
  out.pages = taken.size();
  if (taken.empty()) return out;
  for (Orphans::Page& page : orphans_.pages()) page.used |= taken.contains(page.leaf.id);
  return out;
}

}  // namespace truss::bolttool
