#include "session.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/space_usage.h"

namespace truss::boltctl {
namespace {

struct StatsWanted {
  std::string file;
  std::int64_t slot = -1;
};

std::string percent(std::uint64_t part, std::uint64_t whole) {
  if (whole == 0) return "";
  char text[16];
  std::snprintf(text, sizeof text, "%.1f %%",
                100.0 * static_cast<double>(part) / static_cast<double>(whole));
  return text;
}

double share(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

std::string name_of(const BucketUse& use) {
  return use.path.empty() ? "(top level)" : shown_path(use.path);
}

/// A `narrow` terminal has no space for the columns about storage.
tool::Record bucket_row(const BucketUse& use, bool narrow) {
  const auto if_wide = [narrow](const char* title) { return narrow ? "" : title; };
  return tool::Record()
      .add("bucket", "bucket", name_of(use))
      .add(if_wide("kind"), "kind", use.root == 0 ? "inline" : "paged")
      .add(if_wide("root"), "root", use.root)
      .add(if_wide("sequence"), "sequence", use.sequence)
      .add("pairs", "pairs", use.pairs)
      .add("buckets", "buckets", use.buckets)
      .add(if_wide("levels"), "levels", use.levels)
      .add("pages", "pages", use.pages())
      .add("key bytes", "keyBytes", use.key_bytes)
      .add("value bytes", "valueBytes", use.value_bytes);
}

std::uint64_t longest(const std::vector<bolt::Run>& runs) {
  std::uint64_t most = 0;
  for (const bolt::Run run : runs) most = std::max(most, run.count);
  return most;
}

tool::Record totals(const Image& image, const Census& census) {
  const TreeTotals t(census);
  const std::uint64_t room = (t.leaf + t.branch + t.overflow) * image.page_size();
  // Without a stored freelist, the pages below a corrupt page look like free pages.
  const auto if_known = [&](std::uint64_t n) { return tool::known_if(census.faults == 0, n); };
  tool::Record record;
  record.add("file bytes", "fileBytes", image.file_bytes())
      .add("page size", "pageSize", image.page_size())
      .add("pages", "pages", image.meta().high_water)
      .add("reachable pages, meta pages included", "reachablePages", census.reachable_pages + 2)
      .add("leaf pages", "leafPages", t.leaf)
      .add("branch pages", "branchPages", t.branch)
      .add("overflow pages", "overflowPages", t.overflow)
      .add("freelist pages", "freelistPages", census.freelist_pages)
      .add("free pages", "freePages", if_known(census.free_pages))
      .add("free runs", "freeRuns", if_known(census.free_runs.size()))
      .add("longest free run", "longestFreeRun", if_known(longest(census.free_runs)))
      .add("lost pages", "lostPages", if_known(census.lost_pages))
      .add("buckets", "buckets", t.buckets)
      .add("inline buckets", "inlineBuckets", t.inlined)
      .add("pairs", "pairs", t.pairs)
      .add("levels of the deepest tree", "levels", std::int64_t{t.levels})
      .add("leaf bytes used", "leafUsedBytes", t.leaf_used)
      .add("branch bytes used", "branchUsedBytes", t.branch_used)
      .add("tree pages filled", "fillPercent", percent(t.leaf_used + t.branch_used, room))
      .add("share of file used by trees", "treePercent",
           percent(census.reachable_pages * image.page_size(), image.file_bytes()))
      .also("fillShare", share(t.leaf_used + t.branch_used, room))
      .also("treeShare", share(census.reachable_pages * image.page_size(), image.file_bytes()));
  if (census.faults > 0) record.add("errors", "faults", census.faults);
  return record;
}

using Show = std::function<std::string(const Image&, const Census&, const tool::Console&)>;

void add(tool::Command& command, Session& session, const Show& show) {
  auto wanted = std::make_shared<StatsWanted>();
  command.argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .run([&session, wanted, show](tool::Console& console) {
        return with_image(session, console, wanted->file,
                          [&](const Image& image) -> Result<int> {
                            const Census census = census_of(session, console, image);
                            console.out << show(image, census, console);
                            return verdict(session, console, census, image);
                          },
                          {.slot = static_cast<int>(wanted->slot)});
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace

void add_stats(tool::Command& root, Session& session) {
  add(root.command("stats", "show page counts, page fill and free space for the entire file")
          .example("See how much space `boltctl compact` would reclaim:", "boltctl stats db"),
      session, [&session](const Image& image, const Census& census, const tool::Console&) {
        return totals(image, census).render(session.output.format());
      });
  add(root.command("buckets",
                   "list all buckets, including nested ones, with their key counts and sizes")
          .example("List the buckets of an etcd database:",
                   "boltctl buckets -o table member/snap/db"),
      session, [&session](const Image&, const Census& census, const tool::Console& console) {
        constexpr std::size_t kFullWidth = 120;
        const bool narrow = !session.json() && console.columns > 0 && console.columns < kFullWidth;
        tool::Table table(bucket_row({}, narrow).columns());
        for (const BucketUse& use : census.buckets) table.add(bucket_row(use, narrow).cells());
        return table.render(session.format());
      });
}

}  // namespace truss::boltctl
