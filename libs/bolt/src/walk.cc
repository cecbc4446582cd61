#include "truss/bolt/walk.h"

#include <algorithm>
#include <bit>

#include "truss/bolt/tree_walk.h"

namespace truss::bolt {
namespace {

constexpr std::size_t kShownKeyBytes = 64;

std::string shown(ByteView key) { return truss::quoted(key.substr(0, kShownKeyBytes)); }

/// What is out of reach if a page between these bounds is lost; nothing if that isn't known.
std::string at_risk(const KeyBounds& bounds) {
  std::string out;
  if (bounds.has_low) out += " from " + shown(bounds.low);
  if (bounds.has_high) out += " below " + shown(bounds.high);
  return out.empty() ? out : "; unreachable keys:" + out;
}

}  // namespace

bool PageSet::insert(Run run) {
  for (std::uint64_t page = run.first; page < run.first + run.count; ++page) {
    if (page >= limit_) return false;
    const std::uint64_t bit = std::uint64_t{1} << (page % 64);
    if ((bits_[page / 64].fetch_or(bit, std::memory_order_relaxed) & bit) != 0) return false;
  }
  return true;
}

std::uint64_t PageSet::count() const {
  std::uint64_t total = 0;
  for (std::uint64_t i = 0; i < words_; ++i) {
    total += static_cast<std::uint64_t>(std::popcount(word(i)));
  }
  return total;
}

std::uint64_t PageSet::next(std::uint64_t first, std::uint64_t last, bool absent) const {
  const std::uint64_t end = std::min(last, limit_);
  for (std::uint64_t at = first; at < end; at += 64 - at % 64) {
    const std::uint64_t bits = (absent ? ~word(at / 64) : word(at / 64)) >> (at % 64);
    if (bits == 0) continue;
    const std::uint64_t found = at + static_cast<std::uint64_t>(std::countr_zero(bits));
    if (found < end) return found;
    break;
  }
  return absent ? std::min(last, std::max(first, end)) : last;
}

class PageWalk::Visitor : public TreeWalk<Visitor> {
 public:
  Visitor(const PageWalk& walk, const View& view, PageSet& seen, bool strict, bool stop_early,
          Fault fault)
      : TreeWalk(view, nullptr, &seen),
        walk_(walk),
        strict_(strict),
        stop_early_(stop_early),
        fault_(std::move(fault)) {}

  void enter(const Subtree& at) {
    if (!stopped() && !known(at)) TreeWalk::visit_subtree(at);
  }
  void visit_subtree(const Subtree& at) { walk_.later_ ? walk_.later_->push_back(at) : enter(at); }

  void visit_page(const PageRef& page, const Subtree& at) {
    way_.push_back(at.root);
    if (walk_.observer_) walk_.observer_->page(at.root, page, static_cast<int>(way_.size()) - 1);
    ByteView first;
    page.leaf || page.key(0, first) ? TreeWalk::visit_page(page, at) : bad_element(page, 0, at);
    way_.pop_back();
  }

  /// The first and the last child have the outer bounds of their parent.
  void visit_child(const PageRef& parent, std::uint32_t i, Subtree at) {
    ByteView key;
    parent.key(i, key);
    if (strict_) element(parent, i, key, before_, at.bounds);
    if (!strict_ && !walk_.known_ && i + 1 < parent.count) view_.prefetch(parent.child(i + 1));
    at.bounds = {key, at.bounds.high, true, at.bounds.has_high};
    visit_subtree(at);
    before_ = {key, key.data() + key.size()};
  }

  void visit_pair(const PageRef& leaf, std::uint32_t i, const KeyValue& kv, const Subtree& at) {
    if (strict_) {
      element(leaf, i, kv.key, before_, at.bounds);
      leaf_element(leaf, i, kv, at.nesting);
    }
    if (kv.is_bucket) visit_bucket(kv, at);
    if (strict_) before_ = {kv.key, kv.value.data() + kv.value.size()};
  }

  void visit_contents(const KeyValue& kv, const PageRef* inlined, const Subtree& at) {
    const auto outside = inlined ? way_ : std::exchange(way_, {});
    buckets_.push_back(kv.key);
    if (walk_.observer_) walk_.observer_->enter_bucket(kv, inlined);
    TreeWalk::visit_contents(kv, inlined, at);
    if (walk_.observer_) walk_.observer_->leave_bucket();
    buckets_.pop_back();
    way_ = outside;
  }

  void on_lost_page(const Subtree& at, Error error) {
    error.message += at_risk(at.bounds);
    report(std::move(error));
    if (walk_.observer_) walk_.observer_->hole(at.root, at.bounds);
  }
  void on_fault(const Subtree&, const Error& error) { report(error); }

 private:
  /// The element before: its key, and where its data ends.
  struct Before {
    ByteView key;
    const char* data_end = nullptr;
  };

  void report(Error error) {
    if (way_.size() > 1) {
      error.message += "; page path:";
      for (const std::uint64_t id : way_) error.message += " " + std::to_string(id);
    }
    for (const ByteView name : buckets_) error.message += "; in bucket " + shown(name);
    fault_(std::move(error));
    if (stop_early_) stop();
  }

  /// True if the part is a leaf that is known, which is marked then. One that can't be as told is
  /// looked at.
  bool known(const Part& part) {
    if (walk_.known_ == nullptr || part.depth > kMaxWalkDepth) return false;
    if (part.root < kFirstDataPage || part.root >= view_.page_limit) return false;
    const std::uint64_t pages = walk_.known_->pages(part.root);
    if (pages == 0 || pages > view_.page_limit - part.root) return false;
    return seen_->insert({part.root, pages});
  }

  void element(const PageRef& page, std::uint32_t i, ByteView key, const Before& before,
               const KeyBounds& bounds) {
    const auto fault = [&](const char* what) {
      report(view_.corrupt(page.data + page.element_at(i),
                           "element " + std::to_string(i) + ": key " + shown(key) + what));
    };
    const char* begin = i == 0 ? page.data + page.element_at(page.count) : before.data_end;
    if (key.data() != begin) fault(" does not start where the previous element's data ends");
    if (key.empty()) fault(" is empty");
    if (key.size() > kMaxKeyBytes) fault(" is longer than 32768 bytes");
    if (i > 0 && compare_keys(key, before.key) <= 0)
      fault(" is not greater than the key before it");
    if (i == 0 && bounds.has_low && key < bounds.low)
      fault(" is less than this page's key in its parent");
    if (i + 1 == page.count && bounds.has_high && key >= bounds.high) {
      fault(" is not less than the next key in the parent page");
    }
  }

  void leaf_element(const PageRef& page, std::uint32_t i, const KeyValue& kv,
                    std::uint32_t nesting) {
    const char* at = page.data + page.element_at(i);
    if ((load_le<std::uint32_t>(at) & ~kBucketElement) != 0) [[unlikely]] {
      report(view_.corrupt(at, "element " + std::to_string(i) + ": unknown flags " +
                                   std::to_string(load_le<std::uint32_t>(at))));
    }
    if (nesting == 0 && !kv.is_bucket) [[unlikely]] {
      report(view_.corrupt(at, "element " + std::to_string(i) + ": key " + shown(kv.key) +
                                   " holds a value, but the top level can hold only buckets"));
    }
  }

  const PageWalk& walk_;
  const bool strict_;
  const bool stop_early_;
  Fault fault_;
  Before before_;
  std::vector<std::uint64_t> way_;  ///< pages from the root to the present one
  std::vector<ByteView> buckets_;   ///< around the present page
};

PageWalk::PageWalk(const View& view, PageSet& seen, bool strict, bool stop_early, Fault fault)
    : visitor_(new Visitor(*this, view, seen, strict, stop_early, std::move(fault))) {}
PageWalk::~PageWalk() = default;

void PageWalk::part(const Part& part) { visitor_->enter(part); }
bool PageWalk::stopped() const { return visitor_->stopped(); }

std::vector<PageWalk::Part> PageWalk::below(const Part& from) {
  std::vector<Part> found;
  later_ = &found;
  part(from);
  later_ = nullptr;
  return found;
}

std::vector<PageWalk::Part> PageWalk::split(const Part& root, std::size_t wanted) {
  std::vector<Part> queue{root};
  std::size_t at = 0;
  while (at < queue.size() && queue.size() - at < wanted && !stopped()) {
    const std::vector<Part> found = below(queue[at++]);
    queue.insert(queue.end(), found.begin(), found.end());
  }
  queue.erase(queue.begin(), queue.begin() + static_cast<std::ptrdiff_t>(at));
  return queue;
}

Result<PageSet> reachable_pages(const View& view, const Meta& meta, unsigned threads,
                                const KnownLeaves* known, Verify verify) {
  PageSet seen(view.page_limit);
  std::vector<Error> faults = walk_tree(view, meta, false, threads, seen, known, {}, verify);
  if (!faults.empty()) return Unexpected(std::move(faults.front()));
  return seen;
}

}  // namespace truss::bolt
