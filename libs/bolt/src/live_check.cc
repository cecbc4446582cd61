#include "truss/bolt/live_check.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "truss/bolt/meta_pages.h"
#include "truss/bolt/walk.h"

/// Checks a file to which another process commits, without a lock.
/// Each pass walks one committed state, and skips what earlier passes have checked. It discards the
/// result for a page, and ends, if the other process has committed in the meantime. Progress is
/// kept as a position among the keys, because page numbers change with each commit.
namespace truss::bolt {
namespace {

/// Bucket names from the top level down, followed by a key. Positions sort in the order of a walk.
using TreePosition = std::vector<std::string>;

TreePosition extended(TreePosition position, ByteView key) {
  position.emplace_back(key);
  return position;
}

/// The result of checking one page.
struct CheckedPage final : PageWalk::Observer {
  void page(std::uint64_t, const PageRef& read, int) override { pages += read.overflow() + 1; }
  void enter_bucket(const KeyValue& element, const PageRef* inlined) override {
    if (inlined == nullptr) buckets.emplace_back(element.key);
  }
  void leave_bucket() override {}

  std::uint64_t pages = 0;
  std::vector<std::string> faults;
  std::vector<PageWalk::Part> children;
  std::vector<std::string> buckets;  ///< for a leaf, the bucket name of each of `children`
};

class LiveChecker {
 public:
  LiveChecker(const FaultReport& report, const LiveCheckProgress& progress)
      : report_(report), progress_(progress) {}

  /// Continues in the newest state. Returns false if a commit interrupted the walk.
  Result<bool> resume(File& file, const std::string& path) {
    TRUSS_ASSIGN(const CommitWatch watch, CommitWatch::begin(file));
    TRUSS_ASSIGN(const std::string head, read_head(file));
    TRUSS_ASSIGN(const std::uint64_t bytes, file.size());
    if (watch.moved_on()) return false;
    TRUSS_ASSIGN(const auto choice, choose_meta(head, path));
    View view;
    TRUSS_ASSIGN(view.map, file.map(bytes, {}));
    view.base = view.map->data();
    view.path = &path;
    view.page_size = choice.meta.page_size;
    view.page_limit = std::min<std::uint64_t>(choice.meta.high_water, bytes / view.page_size);
    ++result_.states;
    Pass pass{view, watch, PageSet(view.page_limit), reached_};
    return visit(pass, PageWalk::whole(choice.meta), {});
  }

  const TreePosition& reached() const { return reached_; }
  const LiveCheck& result() const { return result_; }

 private:
  /// The walk of one committed state.
  struct Pass {
    const View& view;
    const CommitWatch& watch;
    PageSet seen;
    TreePosition start;  ///< where the previous pass stopped
  };

  /// Returns the first position after a subtree. It is empty at the end of the whole tree.
  static TreePosition end_of(const PageWalk::Part& part, TreePosition bucket) {
    if (part.bounds.has_high) return extended(std::move(bucket), part.bounds.high);
    if (!bucket.empty()) bucket.back() += '\0';  // the smallest name after this bucket's
    return bucket;
  }

  /// Checks a subtree of `bucket`. Returns false if a commit interrupted the walk.
  Result<bool> visit(Pass& pass, const PageWalk::Part& part, const TreePosition& bucket) {
    const TreePosition end = end_of(part, bucket);
    if (!end.empty() && end <= pass.start) return true;
    CheckedPage page;
    PageWalk walk(pass.view, pass.seen, /*strict=*/true, /*stop_early=*/false,
                  [&](const Error& fault) { page.faults.push_back(fault.message); });
    walk.observe(&page);
    page.children = walk.below(part);  // checks only the top page of `part`
    if (pass.watch.moved_on()) return false;
    TRUSS_TRY(record(pass, part, page, bucket));
    for (std::size_t i = 0; i < page.children.size(); ++i) {
      const bool nested = i < page.buckets.size();
      TRUSS_ASSIGN(const bool finished, visit(pass, page.children[i],
                                              nested ? extended(bucket, page.buckets[i]) : bucket));
      if (!finished) return false;
    }
    // The children's key bounds were read after the check above, so a commit may have changed them.
    if (!page.children.empty() && pass.watch.moved_on()) return false;
    reached_ = std::max(reached_, end);
    return true;
  }

  /// Reports the faults of a checked page, and the progress.
  Result<> record(const Pass& pass, const PageWalk::Part& part, const CheckedPage& page,
                  const TreePosition& bucket) {
    // Every pass reads the ancestors of its start again, so their faults must not be repeated.
    if (!page.faults.empty() && std::exchange(reported_[part.depth], page.faults) != page.faults) {
      std::string place;
      for (const std::string& name : bucket) place += "; in bucket " + truss::quoted(name);
      for (const std::string& fault : page.faults) report_(fault + place);
      result_.faults += page.faults.size();
    }
    if (!page.children.empty()) return {};
    // Release the mapped pages at intervals, to bound the resident memory.
    constexpr std::uint64_t kResidentPages = 4096;
    if (pages_ % kResidentPages + page.pages >= kResidentPages) pass.view.map->drop_resident();
    pages_ += page.pages;
    if (!progress_) return {};
    return progress_(
        std::min(1.0, static_cast<double>(pages_) / static_cast<double>(pass.view.page_limit)));
  }

  const FaultReport& report_;
  const LiveCheckProgress& progress_;
  TreePosition reached_;                              ///< everything before it has been checked
  std::map<int, std::vector<std::string>> reported_;  ///< the latest faults at each depth
  std::uint64_t pages_ = 0;
  LiveCheck result_;
};

}  // namespace

Result<LiveCheck> check_live(FileSystem& fs, const std::string& path, const FaultReport& report,
                             const LiveCheckProgress& progress) {
  constexpr int kMaxStalledPasses = 1000;
  LiveChecker checker(report, progress);
  for (int stalled = 0; stalled < kMaxStalledPasses;) {
    const TreePosition before = checker.reached();
    // A defragmentation may have replaced the file.
    TRUSS_ASSIGN(const auto file, fs.open(path, {}));
    TRUSS_ASSIGN(const bool finished, checker.resume(*file, path));
    if (finished) return checker.result();
    stalled = checker.reached() == before ? stalled + 1 : 0;
  }
  return fail(Code::kUnavailable,
              "bolt " + path + ": the file changed faster than a single page could be checked");
}

}  // namespace truss::bolt
