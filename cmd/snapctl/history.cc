// The command `history`, which lists the changes of keys. run_history() reads them from a running
// member, a database file or an archive, and ChangePrinter prints each one as it is found.
// A timeline is an unbroken run of revisions in an archive; other sources report timeline 0.
#include "truss/archive/history.h"

#include <ostream>

#include "archive_options.h"
#include "sources.h"
#include "truss/common/format.h"
#include "truss/display/display_options.h"
#include "truss/display/previous_values.h"
#include "truss/snaptool/deletions.h"
#include "truss/snaptool/records.h"
#include "truss/tool/checked_output.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/report.h"
#include "truss/tool/values.h"

namespace truss::snapctl {
namespace {

struct HistoryArguments {
  std::string source;
  std::string since;
  bool redact = false;
  RangeOptions range;
  ArchiveOptions place;
  display::DisplayOptions forms{"snapctl"};
};

/// Prints changes as they are found.
class ChangePrinter {
 public:
  ChangePrinter(tool::Format format, const display::ValueDisplay& shown, std::ostream& out)
      : format_(format), shown_(shown), out_(out) {}

  Result<> show(const archive::KeyChange& change) {
    if (shown_.changes) remember(change);
    if (format_ == tool::Format::kJson) show_json(change);
    if (format_ == tool::Format::kText) show_text(change);
    if (format_ == tool::Format::kTable)
      table_.add({timeline(change), when(change), change.revision, verb(change),
                  tool::printable(change.kv.key), value(change) + details(change)});
    timeline_ = change.timeline;
    if (out_) return {};
    return fail(Code::kUnknown, "writing to standard output failed");
  }
  /// Ends the output, and returns whether there was any change.
  bool finish() {
    if (timeline_ && format_ == tool::Format::kTable) table_.finish();
    return timeline_.has_value();
  }

 private:
  static tool::Cell timeline(const archive::KeyChange& change) {
    return change.timeline == 0 ? tool::Cell(std::string("-")) : tool::Cell(change.timeline);
  }
  static std::string when(const archive::KeyChange& change) {
    return change.seen ? archive::time_text(*change.seen) : "-";
  }
  static std::string verb(const archive::KeyChange& change) {
    return change.deleted ? "delete" : "put";
  }
  std::string value(const archive::KeyChange& change) const {
    if (change.deleted) return "";
    return shown_.text(change.kv.key, change.kv.value, display::Quotes::kYes);
  }
  void remember(const archive::KeyChange& change) {
    if (timeline_ != change.timeline) previous_values_ = display::PreviousValues();
    previous_ = previous_values_.exchange(
        change.kv.key, change.deleted ? std::nullopt : std::optional(change.kv.value));
  }
  std::string details(const archive::KeyChange& change) const {
    if (change.deleted) return "";
    const schema::KeyValueView& kv = change.kv;
    return (kv.version > 1 ? shown_.changes_text(kv.key, previous_, kv.value) : "") +
           shown_.object_text(kv.key, kv.value);
  }
  void show_text(const archive::KeyChange& change) {
    writer_.text([&](std::string& line) {
      if (change.timeline > 1 && timeline_ != change.timeline)
        line += "timeline " + std::to_string(change.timeline) + ":\n";
      line.append(when(change)).append(" rev ").append(std::to_string(change.revision));
      append_unquoted(line.append(" ").append(verb(change)).append(" "), change.kv.key);
      if (!change.deleted) line.append(" ").append(value(change));
      if (change.kv.lease != 0)
        line.append(" lease ").append(hex_text(static_cast<std::uint64_t>(change.kv.lease)));
      line += details(change);
    });
  }
  void show_json(const archive::KeyChange& change) {
    writer_.json([&](tool::JsonWriter& json) {
      if (change.timeline != 0) json.field("timeline", change.timeline);
      if (change.seen) json.field("time", when(change));
      json.field("revision", change.revision)
          .field("kind", verb(change))
          .bytes("key", change.kv.key);
      if (change.deleted) return;
      tool::write_value(json, "value", change.kv.value, shown_.values);
      json.field("createRevision", change.kv.create_revision)
          .field("version", change.kv.version)
          .field("lease", change.kv.lease);
      shown_.write_decoded(json, change.kv.key, change.kv.value);
      if (change.kv.version > 1)
        shown_.write_changes(json, change.kv.key, previous_, change.kv.value);
    });
  }

  const tool::Format format_;
  const display::ValueDisplay& shown_;
  display::PreviousValues previous_values_;
  std::optional<std::string> previous_;  ///< the value that the current change replaces
  std::ostream& out_;
  ItemWriter writer_{out_};
  std::optional<std::uint64_t> timeline_;  ///< The timeline of the last change that was printed.
  tool::TableStream table_{out_,
                           {{"TIMELINE", "timeline"},
                            {"TIME", "time"},
                            {"REVISION", "revision"},
                            {"KIND", "kind"},
                            {"KEY", "key"},
                            {"VALUE", "value"}},
                           tool::Format::kTable};
};

std::string compaction_remark(std::int64_t revision) {
  if (revision <= 0) return {};
  return "; the history up to revision " + std::to_string(revision) + " was compacted";
}

Result<std::string> history_of_member(snaptool::MemberReader member, const snaptool::KeySet& range,
                                      const archive::KeyChangeSink& sink) {
  const auto send = [&](const schema::KeyValueView& kv, bool deleted) {
    return sink({.revision = kv.mod_revision, .deleted = deleted, .kv = kv});
  };
  return snaptool::live_history(member, range, send).transform(compaction_remark);
}

/// Returns a remark about the changes that the file no longer holds.
Result<std::string> history_of_file(snaptool::DbFile& file, const snaptool::KeySet& range,
                                    const archive::KeyChangeSink& sink, tool::Console& console) {
  const tool::CheckedOutput output(console, [&] { return file.unchanged().has_value(); });
  TRUSS_TRY(archive::history(file, range, sink));
  TRUSS_ASSIGN(const snaptool::Revisions revisions, snaptool::read_revisions(file.tx()));
  return compaction_remark(revisions.compact);
}

/// Passes each change to `sink`. Returns a remark about the history that could not be searched,
/// which completes the message "holds no matching change".
Result<std::string> run_history(Session& session, const HistoryArguments& args,
                                const archive::KeyChangeSink& sink, tool::Console& console) {
  prepare_sources(session, args.place, {args.source}, console);
  TRUSS_ASSIGN(const snaptool::KeySet range, args.range.range());
  if (names_member(session, {args.source, args.since})) {
    TRUSS_ASSIGN(const Member member, connect_to_read(session, args.source, range, console));
    const auto status = member.client->status();
    if (!status || !status->is_learner) return history_of_member(member.reader(), range, sink);
    // A learner serves no watches, so its database is downloaded and searched instead.
    TRUSS_ASSIGN(snaptool::DbFile file, download_database(session, args.place, member, console));
    return history_of_file(file, range, sink, console);
  }
  TRUSS_TRY(check_no_connection_options(console));
  TRUSS_ASSIGN(const bool archived, is_archive(session, args.source, args.since));
  if (!archived) {
    TRUSS_ASSIGN(snaptool::DbFile file, open_source(session, args.place, {args.source}, console));
    return file.if_unchanged(history_of_file(file, range, sink, console))
        .transform_error(
            [&](const Error& error) { return about_file(session.files, error, file.path()); });
  }
  TRUSS_ASSIGN(const archive::Point since, args.place.point(session, args.since, 0));
  TRUSS_ASSIGN(const archive::Archive from, args.place.open(session, args.source, console));
  TRUSS_TRY(archive::history(from, {range, since.time, since.timeline}, sink));
  for (const archive::Problem& problem : from.catalog.problems) {
    if (since.timeline == 0 || problem.id.timeline == since.timeline) session.damage = problem.what;
  }
  return std::string(session.damage.empty() ? "" : " in its readable objects");
}

int history(Session& session, const HistoryArguments& args, tool::Console& console) {
  const auto forms = args.forms.open(session, console, args.redact);
  if (!forms) return report(console, forms.error());
  ChangePrinter printer(session.format(), *forms, console.out);
  const auto shown = run_history(
      session, args, [&](const archive::KeyChange& change) { return printer.show(change); },
      console);
  if (!shown) return report(console, shown.error());
  const bool found = printer.finish();
  if (!found)
    console.err << "snapctl: " << args.source << " holds no matching change" << *shown << "\n";
  return exit_after_search(session, found);
}

}  // namespace

Holder add_history_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<HistoryArguments>();
  tool::Command& command =
      root.command("history", "list the puts and deletions of keys, oldest first");
  command
      .describe(
          "A backup archive holds every change since its oldest base backup, with the time of each "
          "change. A snapshot holds the changes since the last compaction, without times. Neither "
          "source records which user made a change; to find the user, run `walctl history` on a "
          "member's WAL.")
      .describe(
          "For a member's endpoint, the list starts with the keys as they were at the last "
          "compaction, in key order.")
      .argument("SOURCE", "backup archive, snapshot, database file, data directory or endpoint",
                &args->source, tool::Hint::kFile);
  args->range.add_with_argument_to(command);
  command
      .option("--since", "TIME",
              "list only changes made since this time, such as 2026-03-17T14:05:00Z or '2d ago'; "
              "the source must be a backup archive",
              &args->since)
      .flag("--redact", tool::kRedactHelp, &args->redact);
  args->forms.add_with_changes_to(command);
  args->place.add_to(command.add(args->place.wal_dir_option()));
  session.member.add_to(command);
  session.member.add_consistency_to(command);
  command
      .example("Show what happened to a key in the last two days:",
               "snapctl history /mnt/backup/etcd --only config --since '2d ago'")
      .exit_code(tool::kFoundWrong, "history: no change matches")
      .run([&session, args](tool::Console& c) { return history(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
