#include "session.h"
#include "truss/bolttool/space_usage.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/log_text.h"
#include "truss/tool/next.h"

// top: what fills the file. Every byte of it is in exactly one row, so the rows add up to its size.
namespace truss::boltctl {
namespace {

struct TopWanted {
  std::string file;
  std::int64_t slot = -1;
  std::string by;  ///< empty for the overview
  std::optional<std::uint64_t> depth;
  std::optional<std::uint64_t> rows;
};

constexpr std::uint64_t kRowsOfOneTable = 20;

/// A table aligns only numbers to the right, so sizes and their titles get a fixed width.
std::string size_column(const std::string& text) {
  constexpr std::size_t kWidth = 9;
  return std::string(kWidth - std::min(kWidth, text.size()), ' ') + text;
}

std::string size_cell(std::uint64_t bytes) { return size_column(binary_size_text(bytes)); }

tool::Record totals_record(const SpaceTotals& totals, const Image& image) {
  tool::Record record;
  record.show("file size", size_cell(image.file_bytes()));
  const auto add = [&](const char* title, std::uint64_t bytes, const std::string& meaning) {
    record.show(title, size_cell(bytes) + "  " + meaning);
  };
  add("live", totals.keys.live,
      "the current values of " + std::to_string(totals.keys.keys) + " keys");
  add("history", totals.keys.history,
      std::to_string(totals.keys.revisions - totals.keys.keys) +
          " old revisions; `etcdctl compact` frees them");
  add("free", totals.free, "reused by new writes; `etcdctl defrag` releases it");
  add("overhead", totals.overhead, "partly filled pages, the tree, leases and users");
  if (totals.preallocated > 0)
    add("preallocated", totals.preallocated, "beyond the last page in use");
  if (totals.leases > 0)
    record.show("leases", size_column(std::to_string(totals.leases)) + "  " +
                              std::to_string(totals.leases_without_keys) + " of them have no keys");
  return record;
}

tool::Record row_record(const UsageRow& row, const std::string& by) {
  const Weight& w = row.weight;
  tool::Record record;
  const auto add_size = [&](const char* title, const char* key, std::uint64_t bytes) {
    record.add(size_column(title), key, tool::shown_as(bytes, size_cell(bytes)));
  };
  record.also("name", row.name);
  add_size("size", "bytes", w.total());
  if (by == "bucket") return record.add("pairs", "pairs", w.keys).show(by, row.name);
  add_size("live", "liveBytes", w.live);
  add_size("history", "historyBytes", w.history);
  record.add("keys", "keys", w.keys).add("revisions", "revisions", w.revisions);
  return record.show(by == "versions" ? "key" : by, row.name);
}

/// Unless the rows are buckets, the table omits the overhead, which the totals show.
tool::Table usage_table(const SpaceUsage& usage, const UsageOptions& options) {
  tool::Table table(row_record({}, options.by).columns());
  for (const UsageRow& row : usage.rows(options))
    if (row.is_data || options.by == "bucket") table.add(row_record(row, options.by).cells());
  return table;
}

/// The rows for scripts are one flat list that adds up to the size of the file.
tool::Record script_report(const SpaceUsage& usage, const Image& image,
                           const UsageOptions& options) {
  std::vector<UsageRow> rows = usage.rows(options);
  std::uint64_t sum = 0;
  for (const UsageRow& row : rows) sum += row.weight.total();
  tool::Record record;
  record.also("fileBytes", image.file_bytes()).also("sum", sum);
  if (options.by != "bucket") {
    record.also("leases", usage.totals().leases)
        .also("leasesWithoutKeys", usage.totals().leases_without_keys);
  }
  record.also("rows", tool::Cell::of_each(std::move(rows), [by = options.by](const UsageRow& row) {
                return row_record(row, by);
              }));
  return record;
}

/// Without --by, people see the largest prefixes, keys and leases.
tool::Record report_of(const SpaceUsage& usage, const Image& image, const TopWanted& wanted,
                       const UsageOptions& options) {
  if (wanted.by == "bucket") {
    return tool::Record()
        .section("", usage_table(usage, options))
        .line("file size: " + binary_size_text(image.file_bytes()));
  }
  tool::Record record = totals_record(usage.totals(), image);
  const auto add = [&](const UsageOptions& part) {
    record.section("", usage_table(usage, part), "\n");
  };
  constexpr std::uint64_t kPrefixRows = 10, kOtherRows = 5;
  add(wanted.by.empty() ? UsageOptions{"prefix", wanted.rows.value_or(kPrefixRows), wanted.depth}
                        : options);
  if (!wanted.by.empty()) return record;
  add({"key", wanted.rows.value_or(kOtherRows)});
  if (usage.has_leases()) add({"lease", wanted.rows.value_or(kOtherRows)});
  return record;
}

/// Returns the report, and sets `code` to kFoundWrong if its figures omit corrupt records.
Result<std::string> top_of(Session& session, const Image& image, TopWanted wanted,
                           tool::Console& console, int& code) {
  const Census census = census_of(session, console, image);
  if (census.faults > 0) return fail(Code::kCorruption, census.first_fault);
  if (!is_db_of_etcd(image)) {
    if (!wanted.by.empty() && wanted.by != "prefix" && wanted.by != "bucket")
      return fail(Code::kInvalidArgument,
                  image.path() + " is not an etcd database, so it has no revisions to group by",
                  tool::retry_with({"--by", "bucket"}));
    wanted.by = "bucket";
  }
  const bool revisions = wanted.by != "bucket";
  TRUSS_ASSIGN(const SpaceUsage usage, SpaceUsage::read(image, census, revisions));
  if (const std::uint64_t corrupt = usage.totals().undecodable; corrupt > 0 && !image.moved_on()) {
    console.err << "boltctl: " << image.path() << ": the figures for keys may be wrong, because "
                << corrupt << " corrupt records cannot be decoded\n";
    code = tool::kFoundWrong;
  }
  UsageOptions options{wanted.by.empty() ? "prefix" : wanted.by,
                       wanted.rows.value_or(kRowsOfOneTable), wanted.depth};
  if (!session.json()) return report_of(usage, image, wanted, options).render(session.format());
  options.depth = wanted.depth.value_or(1);
  return script_report(usage, image, options).render(session.format());
}

/// A member that goes on committing may reuse pages of the state that is read: the best of a few
/// looks counts, one that it stood still for if there is any.
Result<int> run_top(Session& session, const TopWanted& wanted, tool::Console& console) {
  constexpr int kLooks = 8;
  std::string text;
  for (int look = 1; look <= kLooks; ++look) {
    TRUSS_ASSIGN(const Image image,
                 Image::open(session.files, wanted.file, {.slot = static_cast<int>(wanted.slot)}));
    if (image.live() && look == 1)
      console.err << "boltctl: " << image.path() << ": the file is being written" << image.holders()
                  << "\n";
    if (look == 1) warn_if_outdated(session.files, console, image);
    std::string seen;
    auto code = read_despite_hash(session, console, image, [&]() -> Result<int> {
      int finding = tool::kFine;
      TRUSS_ASSIGN(seen, top_of(session, image, wanted, console, finding));
      return finding;
    });
    if (!seen.empty()) text = seen;
    if (image.moved_on()) continue;
    console.out << seen;
    return unless_commit_is_hidden(std::move(code), image, static_cast<int>(wanted.slot));
  }
  if (text.empty()) {
    return Unexpected(moved_on(db_path(session.files, wanted.file)));
  }
  console.err << "boltctl: the file changed during every attempt to read it, so the figures may "
                 "mix old and new data\n";
  console.out << text;
  return tool::kFoundWrong;
}

}  // namespace

void add_top(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<TopWanted>();
  tool::Command& command =
      root.command("top", "show what fills a file: the largest prefixes, keys and leases");
  command
      .describe(
          "Divides the file into live data, history, free pages and overhead, and lists the "
          "largest prefixes, keys and leases. Live data is what remains after a compaction. A "
          "lease is shown with the common prefix of its keys, and leases without keys come last. "
          "The command also works on a "
          "running member. A file that is not an etcd database is always grouped by bucket.")
      .describe(
          "With -o json, the command prints one grouping, by default the first path segment, in "
          "rows that add up to the size of the file.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .choice("--by", "WHAT",
              "print only this grouping; `age` has ten equal ranges of revisions, and `versions` "
              "lists the keys that have the most revisions",
              &wanted->by, {"prefix", "key", "lease", "bucket", "age", "versions"})
      .option("--depth", "N",
              "group prefixes by their first N path segments; for example, 2 gives "
              "/registry/pods/ (default: subdivide each prefix that holds most of the data)",
              &wanted->depth)
      .option("--limit", "N",
              "maximum number of rows in each table, or 0 for all; one more row sums up the rest "
              "(default 20 with --by or -o json)",
              &wanted->rows)
      .ignores("--depth", "without --by prefix",
               [wanted] { return !wanted->by.empty() && wanted->by != "prefix"; })
      .ignores("--limit", "with --by age", [wanted] { return wanted->by == "age"; })
      .example("Find out why a member has exceeded its quota:", "boltctl top /var/lib/etcd/default")
      .example("See which resource types use the most space in a Kubernetes database:",
               "boltctl top db --depth 2")
      .example("Find the most frequently written keys:", "boltctl top db --by versions --limit 10")
      .run([&session, wanted](tool::Console& console) {
        auto code = run_top(session, *wanted, console);
        return code ? *code : failed(session, console, code.error(), wanted->file);
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
