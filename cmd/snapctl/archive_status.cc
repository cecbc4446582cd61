// The commands `status` and `verify` for a backup archive. Both print a table of spans and a list
// of problems. A span is a base backup and the segments of changes that follow it without a gap, so
// every revision in it can be restored. A timeline is an unbroken run of revisions. `status` uses
// the catalog, which is built from the objects' headers; `verify` also checks their contents.
#include <algorithm>
#include <ostream>

#include "archive_options.h"
#include "truss/cluster/member.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

tool::Table span_table(const archive::Catalog& catalog) {
  tool::Table table({{"TIMELINE", "timeline"},
                     {"FROM", "firstTime"},
                     {"TO", "lastTime"},
                     {"FIRST REVISION", "firstRevision"},
                     {"LAST REVISION", "lastRevision"},
                     {"BASES", "bases"},
                     {"FIRST BASE TAKEN BECAUSE", "reason"}});
  for (const archive::Span& span : catalog.longest_spans()) {
    // Each base backup starts a span, so the spans that share this end give the number of base
    // backups.
    const auto inside = [&](const archive::Span& other) { return other.end.id == span.end.id; };
    table.add({span.base_backup.id.timeline, archive::time_text(span.base_backup.time),
               archive::time_text(span.end.time), span.base_backup.revision, span.end.revision,
               std::int64_t{std::count_if(catalog.spans.begin(), catalog.spans.end(), inside)},
               tool::printable(span.base_backup.reason)});
  }
  return table;
}

/// A monitoring check must not hang on an overloaded store.
constexpr Duration kStatusRetryPeriod = std::chrono::seconds(20);

tool::Record end_record(const Session& session, const archive::ObjectHeader& end) {
  const auto age = archive::time_now(session.clock) - end.time;
  const std::string age_text =
      age > -std::chrono::seconds(1)
          ? archive::age_text(age)
          : "unknown, because it is dated " + archive::age_text(-age) + " in the future";
  tool::Record record;
  record.add("last revision", "revision", end.revision)
      .add("complete up to", "time", archive::time_text(end.time))
      .add("age of the newest state", "age", age_text)
      .also("ageSeconds", std::chrono::duration<double>(age).count())
      .add("cluster", "clusterId", cluster::id_text(cluster::ClusterId(end.cluster_id)))
      .add(end.key_id.empty() ? "" : "encrypted to key", "keyId", to_hex(end.key_id))
      .add(end.writer.empty() ? "" : "last writer", "writer", tool::printable(end.writer));
  return record;
}

std::vector<std::string> problems_of(const archive::Catalog& catalog,
                                     const std::vector<archive::Problem>& problem) {
  std::vector<std::string> lines;
  for (const archive::Problem& one : problem) lines.push_back(one.what);
  if (std::string alert = catalog.alert(); !alert.empty()) lines.push_back(std::move(alert));
  const archive::Timeline& newest = catalog.timelines.back();
  if (newest.base_backups.empty())
    lines.push_back(archive::timeline_directory(newest.number) +
                    " has no base backup yet; check the log of `snapctl archive`");
  return lines;
}

/// JSON has no field for the command `next`.
int print_findings(const Session& session, const archive::Catalog& catalog,
                   const tool::Record& figures, const std::vector<std::string>& problems,
                   const std::string& next, std::ostream& out) {
  const tool::Table spans = span_table(catalog);
  tool::Record record;
  if (spans.rows() > 0) record.section("", spans).section("", figures, "\n");
  record.also(figures).also("spans", spans).also("sound", problems.empty());
  out << record.lines("problems", problems)
             .show(tool::Record().next(next))
             .render(session.format());
  return problems.empty() ? tool::kFine : tool::kFoundWrong;
}

}  // namespace

int archive_status(const Session& session, const std::string& address, Duration max_age,
                   tool::Console& console) {
  ArchiveOptions options;
  options.retry_for = kStatusRetryPeriod;
  const auto opened = options.open(session, address, console);
  if (!opened) return report(console, opened.error());
  const archive::Catalog& catalog = opened->catalog;
  // A timeline "withdraws" its last revisions if they may mix two histories.
  for (const archive::ObjectHeader& end : catalog.withdrawals())
    opened->warn(archive::withdrawal_text(end));
  // Cold storage is a problem only if the latest state needs the object.
  std::vector<archive::Problem> found = catalog.problems;
  const std::size_t cold = std::erase_if(found, [&](const archive::Problem& problem) {
    return problem.in_cold_storage() && !catalog.spans.empty() &&
           problem.id < catalog.spans.back().base_backup.id;
  });
  std::vector<std::string> problems = problems_of(catalog, found);
  // A store that cannot be read is an I/O error, not a finding about the archive.
  if (catalog.spans.empty() && !found.empty() && found.front().code != Code::kCorruption)
    return report(console, {found.front().code, found.front().what});
  tool::Record end;
  if (!catalog.spans.empty()) {
    end = end_record(session, catalog.spans.back().end);
    end.add(cold == 0 ? "" : "old objects in cold storage", "coldObjects", std::uint64_t{cold});
    if (const auto kept =
            archive::recorded_retention(catalog.last_segment.value_or(archive::ObjectHeader{})))
      add_retention(end, *kept);
    const auto current = archive::check_age(catalog.spans.back().end.time,
                                            archive::time_now(session.clock), max_age);
    if (max_age != Duration() && !current) problems.push_back(current.error().message);
  }
  const std::string next = found.empty() ? "" : tool::command_line({"snapctl", "verify", address});
  return print_findings(session, catalog, end, problems, next, console.out);
}

int archive_verify(const Session& session, const std::string& address, tool::Console& console) {
  const auto opened = ArchiveOptions().open(session, address, console);
  if (!opened) return report(console, opened.error());
  Bar bar(session, console, "checking");
  const auto found = archive::verify(*opened->store, opened->catalog,
                                     [sink = bar.sink()](std::uint64_t done) { sink(done, 0); });
  if (!found) return report(console, found.error());
  tool::Record record;
  record.add("objects", "objects", found->objects)
      .add("intact bytes", "bytes", found->bytes)
      .add("problems", "faults", std::uint64_t{found->problems.size()});
  const std::vector<std::string> problems = problems_of(opened->catalog, found->problems);
  const std::string next =
      problems.empty() ? ""
                       : tool::command_line({"snapctl", "restore", "--dry-run", "--from", address});
  return print_findings(session, opened->catalog, record, problems, next, console.out);
}

}  // namespace truss::snapctl
