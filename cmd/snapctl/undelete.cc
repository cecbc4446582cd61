// undelete: keys of a snapshot back into a running cluster.
#include "truss/snaptool/undelete.h"

#include <ostream>

#include "archive_options.h"
#include "session.h"
#include "sources.h"
#include "truss/snaptool/deletions.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/unfinished.h"

namespace truss::snapctl {
namespace {

using snaptool::UndeleteStep;

struct UndeleteArguments {
  std::string from;
  std::string if_changed = "refuse";
  std::int64_t revision = 0;
  bool dry_run = false;
  bool unguarded = false;
  RangeOptions range;
  std::string at;
  ArchiveOptions place;
};

const char* kind_name(UndeleteStep::Kind kind) {
  switch (kind) {
    case UndeleteStep::Kind::kRestore:
      return "restore";
    case UndeleteStep::Kind::kOverwrite:
      return "overwrite";
    case UndeleteStep::Kind::kChanged:
      return "changed";
    case UndeleteStep::Kind::kRaced:
      return "raced";
    case UndeleteStep::Kind::kTooLarge:
      return "too-large";
  }
  return "";
}

snaptool::IfChanged policy(const std::string& word) {
  if (word == "skip") return snaptool::IfChanged::kSkip;
  if (word == "overwrite") return snaptool::IfChanged::kOverwrite;
  return snaptool::IfChanged::kRefuse;
}

/// Text: a line a step. JSON and table: the steps are collected, and printed at the end.
class Printer {
 public:
  Printer(const Session& session, std::ostream& out)
      : json_(session.json()), boxed_(session.format() == tool::Format::kTable), out_(out) {}

  void step(const UndeleteStep& step) {
    if (boxed_) {
      table_.add({std::string(kind_name(step.kind)), tool::printable(step.key),
                  std::uint64_t{step.value_bytes}, step.present_mod_revision});
      return;
    }
    if (!json_) {
      out_ << kind_name(step.kind) << " " << tool::printable(step.key) << " [" << step.value_bytes
           << " B" << (step.present_mod_revision == 0 ? "" : ", the member has revision ")
           << (step.present_mod_revision == 0 ? "" : std::to_string(step.present_mod_revision))
           << "]\n";
      return;
    }
    if (!steps_.empty()) steps_ += ",";
    std::string text;
    tool::JsonWriter json(text);
    json.begin_object().field("step", kind_name(step.kind)).bytes("key", step.key);
    json.field("valueBytes", step.value_bytes)
        .field("presentModRevision", step.present_mod_revision)
        .end_object();
    steps_ += text;
  }
  void finish(const snaptool::UndeleteCounts& c, bool dry_run) {
    if (boxed_) out_ << table_.box();
    if (json_) {
      out_ << json_line([&](tool::JsonWriter& json) {
        json.key("steps").raw("[" + steps_ + "]");
        json.field("dryRun", dry_run)
            .field("refused", c.refused)
            .field("restored", c.restored)
            .field("overwritten", c.overwritten)
            .field("changed", c.changed)
            .field("raced", c.raced)
            .field("withoutLease", c.had_lease)
            .field("transactions", c.transactions)
            .field("revision", c.revision)
            .field("tooLarge", c.too_large);
      });
      return;
    }
    if (c.refused) {
      out_ << c.changed
           << (c.changed == 1 ? " key has a different value" : " keys have different values")
           << " in the cluster: nothing " << (dry_run ? "would be" : "was")
           << " written (--if-changed=skip leaves them, --if-changed=overwrite replaces them)\n";
      return;
    }
    out_ << (dry_run ? "to restore: " : "restored: ") << c.restored
         << ", overwritten: " << c.overwritten << ", left as changed: " << c.changed
         << ", written concurrently by other clients: " << c.raced << "\n";
    if (c.too_large > 0)
      out_ << c.too_large
           << " keys were not restored, because they exceed the member's --max-request-bytes\n";
    if (c.had_lease > 0)
      out_ << c.had_lease
           << " of these keys had a lease; leases are not restored, so the keys do not expire\n";
  }

 private:
  const bool json_;
  const bool boxed_;
  std::ostream& out_;
  std::string steps_;
  tool::Table table_{{{"STEP", "step"},
                      {"KEY", "key"},
                      {"VALUE BYTES", "valueBytes"},
                      {"MEMBER'S REVISION", "presentModRevision"}}};
};

/// Restores keys from the source that the command line selects.
struct Undeletion {
  using Outcome = Result<snaptool::UndeleteCounts>;

  Outcome run() {
    prepare_sources(session, args.place, {args.from}, console);
    TRUSS_ASSIGN(range, args.range.range());
    if (args.range.prefix.empty() && args.range.key.empty())
      return fail(Code::kInvalidArgument,
                  "either --prefix or --only is required to select the keys");
    // An unset shell variable must not select another source.
    if (args.from.empty() && tool::was_given("--from"))
      return fail(Code::kInvalidArgument, "--from is empty; omit it to use the cluster's history");
    if (args.from.empty() && !args.at.empty())
      return fail(Code::kInvalidArgument,
                  "--at requires --from ARCHIVE, because a cluster's history has no times");
    const Source source{args.from, args.at, args.revision};
    if (!args.from.empty() && !names_member(session, source)) return from_file(source);
    TRUSS_ASSIGN(to, connect_to(session, session.member.endpoints()));
    if (args.from.empty()) return from_history(*to);
    TRUSS_ASSIGN(const auto other, connect_to(session, args.from));
    return from_history(*other);
  }

  Outcome from_file(const Source& source) {
    const bool archived = archive::names_archive(session.files, args.from);
    if (archived && args.at.empty() && args.revision == 0) {
      console.err << "snapctl: reading the newest state in the archive, where the keys may already "
                     "be deleted; use --at or --rev to choose a point before the deletion\n";
    }
    TRUSS_ASSIGN(snaptool::DbFile file, open_source(session, args.place, source, console));
    TRUSS_ASSIGN(to, connect_to(session, session.member.endpoints()));
    auto outcome = restore({[&] { return snaptool::file_keys(file, range, args.revision); },
                            [&] { return check_unchanged(session, file); }});
    if (outcome || archived || outcome.error().code != Code::kCorruption) return outcome;
    return Unexpected(about_file(session.files, outcome.error(), file.path()));
  }

  Outcome from_history(client::Client& member) {
    if (args.revision != 0)
      return restore({[&] { return snaptool::live_keys(member, range, args.revision); }});
    TRUSS_ASSIGN(const snaptool::Deletions deletions, snaptool::find_deletions(member, range));
    if (deletions.compacted > 0)
      console.err << "snapctl: searched the history after the compaction at revision "
                  << deletions.compacted << "; for earlier deletions, use --from with a backup\n";
    return restore({[&] { return snaptool::keys_before(member, deletions); }});
  }

  Outcome restore(const snaptool::UndeleteSource& source) {
    return snaptool::undelete(source, *to,
                              {range, policy(args.if_changed), args.dry_run, args.unguarded},
                              [&](const UndeleteStep& step) { printer.step(step); });
  }

  Session& session;
  const UndeleteArguments& args;
  Printer& printer;
  tool::Console& console;
  snaptool::KeyRange range{};
  std::unique_ptr<client::Client> to{};
};

int undelete(Session& session, const UndeleteArguments& args, tool::Console& console) {
  tool::outlive_closed_pipes();  // or half of the keys would come back
  Printer printer(session, console.out);
  const auto counts = Undeletion{session, args, printer, console}.run();
  if (!counts) return report(console, counts.error());
  printer.finish(*counts, args.dry_run);
  const bool wrong = counts->refused || counts->raced > 0;
  if (wrong && !session.json()) {
    const auto skip = counts->refused ? std::vector<std::string>{"--if-changed=skip"}
                                      : std::vector<std::string>();
    console.out << "next: " << tool::command_line(tool::typed_with(skip)) << "\n";
  }
  if (counts->too_large > 0 && !args.unguarded)
    console.err
        << "snapctl: the condition that protects concurrent writes adds to the request size; raise "
           "--max-request-bytes, or stop the writers of these keys and add --unguarded\n";
  if (counts->source_has_keys &&
      counts->restored + counts->overwritten + counts->changed + counts->raced +
              counts->too_large ==
          0 &&
      console.err_is_tty)
    console.err << "snapctl: the cluster already has the selected keys, with the same values\n";
  if (counts->refused) return tool::kRefused;
  if (!counts->source_has_keys) {
    const bool searched = args.from.empty() || names_member(session, {args.from});
    console.err << "snapctl: " << (searched ? "the cluster's history" : args.from)
                << " holds no matching " << (searched && args.revision == 0 ? "deletion" : "key")
                << "\n";
    if (searched) return tool::kFoundWrong;
  }
  return wrong || counts->too_large > 0 ? tool::kFoundWrong : exit_after_work(session);
}

}  // namespace

Holder add_undelete_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<UndeleteArguments>();
  tool::Command& command =
      root.command("undelete", "restore deleted keys from a cluster's history or from a backup");
  command.describe(
      "Writes the selected keys that are missing from the cluster, in transactions that succeed "
      "only if the "
      "keys are still missing. If any selected key has a different value in the cluster, nothing "
      "is written, "
      "unless --if-changed is skip or overwrite. An overwrite succeeds only if the key has not "
      "changed "
      "since it was compared. Leases are not restored.");
  command.describe(
      "Without --from, the source is the cluster's own history since its last compaction. Every "
      "selected key that was deleted in that time gets the value that it had before its latest "
      "deletion. With --rev, the keys of that revision are restored instead.");
  args->range.add_to(command);
  command.option("--from", "FILE",
                 "snapshot, database file, data directory, backup archive or endpoint to read the "
                 "keys from (default: the history of the cluster that receives them)",
                 &args->from, tool::Hint::kFile);
  session.member.add_endpoints_to(command, "--endpoints,--to",
                                  "comma-separated endpoints of the cluster to write the keys to");
  command
      .option("--rev", "REVISION",
              "restore the values that the keys had at this revision; 0 means the newest revision "
              "in a backup, or the one before each deletion in a cluster's history",
              &args->revision)
      .option("--at", "TIME", kAtHelp, &args->at)
      .choice("--if-changed", "WHAT",
              "what to do if a key exists in the cluster with a different value than in the "
              "backup; `refuse` writes no keys at all",
              &args->if_changed, {"refuse", "skip", "overwrite"})
      .flag("--unguarded",
            "if a value is too large for a conditional write, put it unconditionally; this can "
            "replace a concurrent write, so stop the key's writers first",
            &args->unguarded)
      .flag("--dry-run", "list the keys that would be restored, without writing them",
            &args->dry_run);
  args->place.add_to(command);
  session.member.add_to(command);
  command.example("Restore a key that was just deleted:", "snapctl undelete --only config")
      .example("Preview the keys to restore from a snapshot:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --dry-run")
      .example("Restore the keys:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --to "
               "10.0.0.1:2379")
      .example("Restore one key from a backup archive:",
               "snapctl undelete --only config --from /mnt/backup/etcd --at '10m ago'")
      .exit_code(tool::kFoundWrong,
                 "undelete skipped keys that are too large or that other clients wrote "
                 "concurrently, or found nothing in the history")
      .run([&session, args](tool::Console& c) { return undelete(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
