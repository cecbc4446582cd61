#include "tree_marks.h"

#include <algorithm>

#include "truss/bolttool/loose_leaf.h"

// The first pass of a salvage: marks the reachable pages, and collects the broken links in
// `breaks_`. A link is broken if its page is corrupt or is "claimed" (referenced) more than once.
namespace truss::bolttool {

TreeMarks::TreeMarks(const UntrustedPages& pages, std::uint64_t root)
    : pages_(pages), reached_(pages.view().page_limit) {
  mark(root, {.root = true});
  if (claims_.empty()) return;
  // Walk again to record the first claim on each page that was reached twice.
  reached_ = bolt::PageSet(reached_.limit());
  breaks_.clear();
  mark(root, {.root = true});
}

/// Marks `run` as reached through `link`, and returns true on the first visit. For a page that is
/// reached twice, it ranks the claims: a branch with the page's correct first key ranks highest,
/// then a bucket's root link, then a branch with the wrong key.
bool TreeMarks::claim(bolt::Run run, const Link& link, ByteView first) {
  const bool fresh = reached_.insert(run);
  if (fresh && !claims_.contains(run.first)) return true;
  int& best = claims_[run.first][link.bucket];
  best = std::max(best, link.root ? 1 : !first.empty() && link.first == first ? 2 : 0);
  breaks_.push_back(link);
  return fresh;
}

bool TreeMarks::disputed(std::uint64_t id, BucketMark bucket) const {
  const auto claims = claims_.find(id);
  if (claims == claims_.end()) return false;
  const auto own = claims->second.find(bucket);
  if (own == claims->second.end()) return true;
  return std::ranges::any_of(claims->second, [&](const auto& other) {
    return other.first != bucket && other.second >= own->second;
  });
}

void TreeMarks::mark(std::uint64_t id, const Link& link) {
  bolt::PageRef page;
  if (link.depth > bolt::kMaxWalkDepth) return;
  if (!pages_.load_valid(id, link.bounds, page)) return mark_corrupt(id, link);
  if (!claim({id, pages_.pages_of(page)}, link, key_at(page, 0))) return;
  for (std::uint32_t i = 0; i < page.count; ++i) {
    bolt::KeyValue kv;
    if (!page.leaf) {
      mark(page.child(i), {link.bucket, bounds_below(page, i, link.bounds), key_at(page, i), false,
                           link.depth + 1});
    } else if (page.pair(i, kv) && kv.is_bucket) {
      mark_bucket(kv, link);
    }
  }
}

void TreeMarks::mark_bucket(const bolt::KeyValue& kv, const Link& around) {
  nesting_.insert(around.bucket);
  if (root_of(kv) != 0)
    mark(root_of(kv), {.bucket = kv.key.data(), .root = true, .depth = around.depth + 1});
}

/// Marks a corrupt page that can be partly read, and the pages that it references, so that they are
/// not treated as orphans.
void TreeMarks::mark_corrupt(std::uint64_t id, const Link& link) {
  breaks_.push_back(link);
  bolt::PageRef branch;
  if (pages_.as_branch(id, branch)) {
    if (!claim({id, 1}, link, {})) return;
    for (std::uint32_t i = 0; i < branch.count; ++i)
      mark(branch.child(i),
           {.bucket = link.bucket, .bounds = link.bounds, .depth = link.depth + 1});
  } else if (const auto leaf = read_loosely(pages_.image(), id, true)) {
    if (!claim({id, 1}, link, {})) return;
    for (const bolt::KeyValue& kv : leaf->pairs)
      if (kv.is_bucket) mark_bucket(kv, link);
  }
}

}  // namespace truss::bolttool
