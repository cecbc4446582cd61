// status and verify of an archive.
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
    const auto inside = [&](const archive::Span& other) { return other.end.id == span.end.id; };
    table.add({span.base.id.timeline, archive::time_text(span.base.time),
               archive::time_text(span.end.time), span.base.revision, span.end.revision,
               std::int64_t{std::count_if(catalog.spans.begin(), catalog.spans.end(), inside)},
               tool::printable(span.base.reason)});
  }
  return table;
}

tool::Record end_record(const Session& session, const archive::Head& end) {
  const auto age = archive::time_now(session.clock) - end.time;
  tool::Record record;
  record.add("last revision", "revision", end.revision)
      .add("complete up to", "time", archive::time_text(end.time))
      .add("age of the end", "age", archive::age_text(age))
      .also("ageSeconds", std::chrono::duration<double>(age).count())
      .add("cluster", "clusterId", cluster::id_text(cluster::ClusterId(end.cluster_id)))
      .add(end.key_id.empty() ? "" : "encrypted to key", "keyId", to_hex(end.key_id));
  return record;
}

std::vector<std::string> problems_of(const archive::Catalog& catalog,
                                     const std::vector<archive::Damage>& damage) {
  std::vector<std::string> lines;
  for (const archive::Damage& one : damage) lines.push_back(one.what);
  const archive::Timeline& newest = catalog.timelines.back();
  if (newest.bases.empty())
    lines.push_back(archive::timeline_folder(newest.number) +
                    " has no base yet: see the archiver's log");
  return lines;
}

int print_findings(const Session& session, const tool::Table& spans, const tool::Record& record,
                   const std::vector<std::string>& problems, std::ostream& out) {
  if (session.json()) {
    out << json_line([&](tool::JsonWriter& json) {
      record.write_fields(json);
      spans.write_json(json.key("spans"));
      json.field("sound", problems.empty()).key("problems").begin_array();
      for (const std::string& line : problems) json.value(line);
      json.end_array();
    });
  } else {
    if (spans.rows() > 0)
      out << spans.render(session.format()) << "\n" << record.render(session.format());
    for (const std::string& line : problems) out << line << "\n";
  }
  return problems.empty() ? tool::kFine : tool::kFoundWrong;
}

}  // namespace

int archive_status(const Session& session, const std::string& address, tool::Console& console) {
  const auto opened = ArchiveOptions().open(session, address, console);
  if (!opened) return report(console, opened.error());
  const archive::Catalog& catalog = opened->catalog;
  const tool::Record end =
      catalog.spans.empty() ? tool::Record() : end_record(session, catalog.spans.back().end);
  const int code = print_findings(session, span_table(catalog), end,
                                  problems_of(catalog, catalog.damage), console.out);
  if (!catalog.damage.empty() && !session.json())
    console.out << "next: " << tool::command_line({"snapctl", "verify", address}) << "\n";
  return code;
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
      .add("sound bytes", "bytes", found->bytes)
      .add("faults", "faults", std::uint64_t{found->damage.size()});
  const int code = print_findings(session, span_table(opened->catalog), record,
                                  problems_of(opened->catalog, found->damage), console.out);
  if (code != tool::kFine && !session.json())
    console.out << "next: "
                << tool::command_line({"snapctl", "restore", "--dry-run", "--from", address})
                << "\n";
  return code;
}

}  // namespace truss::snapctl
