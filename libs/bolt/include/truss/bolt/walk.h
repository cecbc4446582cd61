#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/open_hints.h"
#include "truss/bolt/page.h"

namespace truss::bolt {

/// A set of page numbers below a limit, one bit each. Thread: insert() and contains() from any
/// number of threads; the rest when nobody inserts.
class PageSet {
 public:
  explicit PageSet(std::uint64_t limit)
      : limit_(limit), words_(limit / 64 + 1), bits_(new std::atomic<std::uint64_t>[words_]()) {}
  std::uint64_t limit() const { return limit_; }
  bool contains(std::uint64_t page) const {
    return page < limit_ && (word(page / 64) >> (page % 64) & 1) != 0;
  }
  /// False if one of the pages is in the set already, or not below the limit.
  bool insert(Run run);
  std::uint64_t count() const;
  /// 64 pages from 64 * `i` on.
  std::uint64_t word(std::uint64_t i) const { return bits_[i].load(std::memory_order_relaxed); }
  /// Visits the maximal runs of [first, last) outside the set.
  template <class Visit>
  void for_each_gap(std::uint64_t first, std::uint64_t last, Visit&& visit) const {
    while (first < last) {
      first = next(first, last, true);
      const std::uint64_t end = next(first, last, false);
      if (end > first) visit(Run{first, end - first});
      first = end;
    }
  }

 private:
  /// The first page of [first, last) that is not in the set (or is, for false), `last` if none.
  std::uint64_t next(std::uint64_t first, std::uint64_t last, bool absent) const;

  std::uint64_t limit_;
  std::uint64_t words_;
  std::unique_ptr<std::atomic<std::uint64_t>[]> bits_;
};

/// Keys of a subtree lie in [low, high).
struct KeyBounds {
  ByteView low, high;
  bool has_low = false, has_high = false;

  std::optional<std::string> end() const {
    return has_high ? std::optional<std::string>(high) : std::nullopt;
  }
};

/// Which pages a walk verifies against their checksums.
enum class Verify {
  kNothing,
  kLinks,  ///< only pages that refer to other pages, for a caller who reads the leaves later
  kAll,
};

/// A page and all pages below it, as its parent describes them.
struct Subtree {
  std::uint64_t root = 0;
  KeyBounds bounds;
  int depth = 0;
  std::uint32_t nesting = 0;  ///< 0 for the top level, and 1 for the pages of its buckets
  PageChecksum checksum{};
  Verify verify = Verify::kNothing;
};

/// Visits every page reachable from a root once, nested buckets included. A page met twice, or one
/// that lies, is a fault and not descended into; so the walk ends on any file.
class PageWalk {
 public:
  using Fault = std::function<void(Error)>;

  /// Sees the walk go by. Views point into the mapping.
  class Observer {
   public:
    virtual ~Observer() = default;
    /// A sound leaf or branch page; `level` counts from the root of its bucket.
    virtual void page(std::uint64_t id, const PageRef& page, int level) = 0;
    /// A bucket element (`inlined` is its page if it has one inside the value), then its pages.
    virtual void enter_bucket(const KeyValue& element, const PageRef* inlined) = 0;
    virtual void leave_bucket() = 0;
    /// A subtree that can't be walked; `id` is the page that failed.
    virtual void hole(std::uint64_t id, const KeyBounds& bounds) {
      static_cast<void>(id);
      static_cast<void>(bounds);
    }
  };

  using Part = Subtree;
  /// The whole tree of `meta`.
  static Part whole(const Meta& meta, Verify verify = Verify::kAll) {
    return {meta.root, {}, 0, 0, meta.root_checksum, verify};
  }

  /// `strict` also looks at key order, bounds, and that the data of a page
  /// lie one after the other behind its elements, as every writer puts them. `stop_early`: end at
  /// the first fault. `seen` is shared by the walks of one tree's parts.
  PageWalk(const View& view, PageSet& seen, bool strict, bool stop_early, Fault fault);
  ~PageWalk();

  void observe(Observer* observer) { observer_ = observer; }
  /// Leaves that need not be looked at.
  void know(const KnownLeaves* leaves) { known_ = leaves; }
  /// Walks without verifying checksums.
  void tree(std::uint64_t root) { part({root, {}, 0, 0}); }
  void tree(const Meta& meta) { part(whole(meta)); }
  void part(const Part& part);
  /// Walks from `root` breadth first until at least `wanted` subtrees are left, and gives those.
  std::vector<Part> split(const Part& root, std::size_t wanted);
  /// Walks the one page that `from` begins with, and gives the subtrees below it, in order.
  std::vector<Part> below(const Part& from);
  bool stopped() const;

 private:
  class Visitor;

  Observer* observer_ = nullptr;
  const KnownLeaves* known_ = nullptr;
  std::vector<Part>* later_ = nullptr;  ///< of split(): collects instead of descending
  const std::unique_ptr<Visitor> visitor_;
};

/// Told how much of a walk is done, 0 to 1, on the thread that asked for it.
using WalkProgress = std::function<void(double done)>;

/// Walks the tree of `meta` with `threads` threads, marking its pages in `seen`. Gives the first
/// fault each thread found. `known`, if any, need not be looked at.
std::vector<Error> walk_tree(const View& view, const Meta& meta, bool strict, unsigned threads,
                             PageSet& seen, const KnownLeaves* known = nullptr,
                             const WalkProgress& progress = {}, Verify verify = Verify::kAll);

/// The pages of the tree of `meta`. Errors: kCorruption, the first fault found.
Result<PageSet> reachable_pages(const View& view, const Meta& meta, unsigned threads = 1,
                                const KnownLeaves* known = nullptr, Verify verify = Verify::kAll);

}  // namespace truss::bolt
