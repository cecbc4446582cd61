// undelete: keys of a snapshot back into a running cluster.
#include "truss/snaptool/undelete.h"

#include <ostream>

#include "archive_options.h"
#include "session.h"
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
            .field("revision", c.revision);
      });
      return;
    }
    if (c.refused) {
      out_ << c.changed << " keys have different values in the cluster: nothing "
           << (dry_run ? "would be" : "was")
           << " written (--if-changed=skip leaves them, --if-changed=overwrite replaces them)\n";
      return;
    }
    out_ << (dry_run ? "to restore: " : "restored: ") << c.restored
         << ", overwritten: " << c.overwritten << ", left as changed: " << c.changed
         << ", written concurrently by other clients: " << c.raced << "\n";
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

Result<snaptool::DbFile> open_source(Session& session, const UndeleteArguments& args,
                                     tool::Console& console) {
  TRUSS_ASSIGN(const bool archived, is_archive(session, args.from, args.at));
  if (archived && args.at.empty() && args.revision == 0) {
    console.err << "snapctl: reading the newest state in the archive, where the keys may already "
                   "be deleted; "
                   "use --at or --rev to choose a point before the deletion\n";
  }
  if (archived) return args.place.open_db(session, args.from, args.at, args.revision, console);
  TRUSS_ASSIGN(snaptool::DbFile file, snaptool::DbFile::open(session.files, args.from));
  warn_of_newer_entries(session, console, args.from);
  Bar bar(session, console, "checking");
  TRUSS_TRY(snaptool::check_trailer(session.files, file.path(), false, bar.sink()));
  return file;
}

Result<snaptool::UndeleteCounts> run_undelete(Session& session, const UndeleteArguments& args,
                                              Printer& printer, tool::Console& console) {
  TRUSS_ASSIGN(const snaptool::KeyRange range, args.range.range());
  if (args.range.prefix.empty() && args.range.key.empty()) {
    return fail(Code::kInvalidArgument, "either --prefix or --only is required to select the keys");
  }
  TRUSS_ASSIGN(snaptool::DbFile file, open_source(session, args, console));
  TRUSS_ASSIGN(const snaptool::Endpoint to, session.member.endpoint(session.member.endpoints()));
  TRUSS_ASSIGN(const auto member, snaptool::connect(session.files, session.clock, to));
  const snaptool::UndeleteOptions options{range, args.revision, policy(args.if_changed),
                                          args.dry_run};
  return snaptool::undelete(file, *member, options,
                            [&](const UndeleteStep& step) { printer.step(step); });
}

int undelete(Session& session, const UndeleteArguments& args, tool::Console& console) {
  tool::outlive_closed_pipes();  // or half of the keys would come back
  Printer printer(session, console.out);
  const auto counts = run_undelete(session, args, printer, console);
  if (!counts) {
    if (archive::names_archive(session.files, args.from)) return report(console, counts.error());
    return report(console, counts.error(),
                  snaptool::db_path_of(session.files, args.from).value_or(args.from));
  }
  printer.finish(*counts, args.dry_run);
  const bool wrong = counts->refused || counts->raced > 0;
  if (wrong && !session.json()) {
    const auto skip = counts->refused ? std::vector<std::string>{"--if-changed=skip"}
                                      : std::vector<std::string>();
    console.out << "next: " << tool::command_line(tool::typed_with(skip)) << "\n";
  }
  if (counts->refused) return tool::kRefused;
  return wrong ? tool::kFoundWrong : tool::kFine;
}

}  // namespace

Holder add_undelete_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<UndeleteArguments>();
  tool::Command& command =
      root.command("undelete", "restore deleted keys from a snapshot into a running cluster");
  command.describe(
      "Writes the selected keys that are missing from the cluster, in transactions that succeed "
      "only if the "
      "keys are still missing. If any selected key has a different value in the cluster, nothing "
      "is written, "
      "unless --if-changed is skip or overwrite. An overwrite succeeds only if the key has not "
      "changed "
      "since it was compared. Leases are not restored.");
  args->range.add_to(command);
  command.option("--from", "FILE",
                 "snapshot, database file, data directory or backup archive to read the keys from",
                 &args->from, tool::Hint::kFile);
  session.member.add_endpoints_to(command, "--to,--endpoints",
                                  "comma-separated endpoints of the cluster to write the keys to");
  command
      .option("--rev", "REVISION",
              "restore the values that the keys had at this revision; 0 means the newest revision "
              "in the backup",
              &args->revision)
      .option("--at", "TIME", kAtHelp, &args->at)
      .choice("--if-changed", "WHAT",
              "what to do if a key exists in the cluster with a different value than in the "
              "backup; `refuse` writes no keys at all",
              &args->if_changed, {"refuse", "skip", "overwrite"})
      .flag("--dry-run", "list the keys that would be restored, without writing them",
            &args->dry_run);
  args->place.add_to(command);
  session.member.add_to(command);
  command
      .example("Preview the keys to restore:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --dry-run")
      .example("Restore the keys:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --to "
               "10.0.0.1:2379")
      .example("Restore one key from a backup archive:",
               "snapctl undelete --only config --from /mnt/backup/etcd --at '10m ago'")
      .exit_code(tool::kFoundWrong, "undelete skipped keys that other clients wrote concurrently")
      .run([&session, args](tool::Console& c) { return undelete(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
