#include "truss/bolt/check.h"

#include "database.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolt/tree_walk.h"
#include "used_pages.h"

namespace truss::bolt {
namespace {

/// Compares the pages found with the free ones: each page must be exactly one of the two.
class Audit {
 public:
  Audit(const View& view, const Meta& meta, const FaultReport& report)
      : view_(view), meta_(meta), report_(report) {}

  void fault(const std::string& what) {
    ++faults_;
    if (report_) report_(what);
  }
  std::uint64_t faults() const { return faults_; }

  void stored_freelist(PageSet& seen) {
    PageSet free(view_.page_limit);
    auto stored = read_freelist(view_, meta_);
    if (!stored) return fault(stored.error().message);
    if (!seen.insert(stored->pages)) {
      pages(stored->pages, " holds the freelist and is referenced by the tree too");
    }
    for (const std::uint64_t id : stored->ids) {
      if (id < kFirstDataPage || id >= view_.page_limit) {
        pages({id, 1}, " is listed as free but is outside the file");
      } else if (!free.insert({id, 1})) {
        pages({id, 1}, " is listed as free twice");
      }
    }
    partition(seen, [&](std::uint64_t id) { return free.contains(id); });
  }

  template <class IsFree>
  void partition(const PageSet& seen, const IsFree& is_free) {
    Run same;
    int kind = 0;
    const auto flush = [&] {
      if (kind != 0)
        pages(same, kind == 1 ? " is neither reachable nor free"
                              : " is both reachable and listed as free");
    };
    for (std::uint64_t id = kFirstDataPage; id < view_.page_limit; ++id) {
      const bool reached = seen.contains(id);
      const int now = reached != is_free(id) ? 0 : reached ? 2 : 1;
      if (now == kind) {
        ++same.count;
        continue;
      }
      flush();
      kind = now;
      same = {id, 1};
    }
    flush();
  }

 private:
  void pages(Run run, const char* what) {
    std::string text = "bolt " + *view_.path + ": page " + std::to_string(run.first);
    if (run.count > 1) text += " and the " + std::to_string(run.count - 1) + " after it: each";
    text += " at offset " + std::to_string(run.first * view_.page_size);
    fault(text + what);
  }

  const View& view_;
  const Meta& meta_;
  const FaultReport& report_;
  std::uint64_t faults_ = 0;
};

/// Walks the tree until it finds the reference to a page, and skips corrupt parts.
class ReferenceSearch : public TreeWalk<ReferenceSearch> {
 public:
  ReferenceSearch(const View& view, PageSet& seen, std::uint64_t id)
      : TreeWalk(view, nullptr, &seen), id_(id) {}
  void visit_subtree(const Subtree& at) {
    if (at.root != id_) return TreeWalk::visit_subtree(at);
    found = Subtree{at.root, {}, 0, at.nesting, at.checksum, Verify::kAll};
    stop();
  }
  void on_fault(const Subtree&, const Error&) {}

  std::optional<Subtree> found;

 private:
  std::uint64_t id_;
};

std::optional<Subtree> find_subtree(const View& view, const Meta& meta, std::uint64_t id) {
  if (!meta.root_checksum) return std::nullopt;
  PageSet seen(view.page_limit);
  ReferenceSearch search(view, seen, id);
  search.visit_subtree(PageWalk::whole(meta, Verify::kLinks));
  return search.found;
}

}  // namespace

std::uint64_t check_state(const View& view, const Meta& meta, unsigned threads,
                          const FaultReport& report, const FreeTest& live_free,
                          const WalkProgress& progress) {
  PageSet seen(view.page_limit);
  return check_and_collect(view, meta, threads, report, live_free, progress, seen);
}

std::uint64_t check_and_collect(const View& view, const Meta& meta, unsigned threads,
                                const FaultReport& report, const FreeTest& live_free,
                                const WalkProgress& progress, PageSet& seen) {
  Audit audit(view, meta, report);
  if (view.page_limit < meta.high_water) {
    audit.fault("bolt " + *view.path + ": file ends at page " + std::to_string(view.page_limit) +
                ", but the high-water mark is " + std::to_string(meta.high_water));
  }
  if (threads > 1 && !walk_tree(view, meta, true, threads, seen, nullptr, progress).empty())
    threads = 1;
  if (threads <= 1) {
    seen = PageSet(view.page_limit);
    PageWalk walk(view, seen, true, false, [&](const Error& e) { audit.fault(e.message); });
    walk.tree(meta);
  }
  if (meta.freelist != kNoFreelist) audit.stored_freelist(seen);
  if (live_free && audit.faults() == 0) audit.partition(seen, live_free);
  return audit.faults();
}

std::uint64_t check_below(const View& view, const Meta& meta, std::uint64_t root,
                          const FaultReport& report) {
  std::uint64_t faults = 0;
  PageSet seen(view.page_limit);
  PageWalk walk(view, seen, true, false, [&](const Error& e) {
    ++faults;
    report(e.message);
  });
  const std::uint32_t nesting = root == meta.root ? 0 : 1;  // values are in buckets only
  // A page's checksum is in its parent. Without a parent, only the page's trailer can be verified.
  walk.part(
      find_subtree(view, meta, root).value_or(Subtree{root, {}, 0, nesting, {}, Verify::kAll}));
  return faults;
}

void Database::check_committed() {
  std::string first;
  const FaultReport report = [&](const std::string& fault) {
    if (first.empty()) first = fault;
  };
  const auto is_free = [this](std::uint64_t id) { return writer_->freelist.is_free(id); };
  if (check_state(view_of(state_), state_.meta, 1, report, is_free) == 0) return;
  die("strict check of a commit", Error{Code::kCorruption, first});
}

Result<std::uint64_t> Database::check(const std::function<void(const std::string&)>& report) {
  std::optional<Tx> turn;  // keeps the writer away, so that its freelist is that of the state
  FreeTest live;
  if (!options_.read_only) {
    TRUSS_ASSIGN(turn, begin_write());
    live = [list = writer_->freelist](std::uint64_t id) { return list.is_free(id); };
  }
  TRUSS_ASSIGN(const Tx tx, begin_read());
  turn.reset();  // `report` may write
  return check_state(bolt::view_of(tx), meta_of(tx), walk_threads(meta_of(tx)), report, live);
}

}  // namespace truss::bolt
