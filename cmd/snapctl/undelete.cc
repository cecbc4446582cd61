// The command undelete, which writes deleted keys back into a running cluster.
#include "truss/snaptool/undelete.h"

#include <algorithm>
#include <optional>
#include <ostream>

#include "archive_options.h"
#include "session.h"
#include "sources.h"
#include "truss/snaptool/deletion_list.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/unfinished.h"
#include "undelete_source.h"

namespace truss::snapctl {
namespace {

using snaptool::UndeleteStep;

struct UndeleteArguments {
  UndeleteSelection selection;
  std::string if_changed;  ///< empty: the default for the selection
  bool dry_run = false;
  bool unguarded = false;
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
    case UndeleteStep::Kind::kLeased:
      return "leased";
    case UndeleteStep::Kind::kMarked:
      return "marked";
    case UndeleteStep::Kind::kTerminating:
      return "terminating";
    case UndeleteStep::Kind::kOwnerless:
      return "ownerless";
    case UndeleteStep::Kind::kLeaseUnknown:
      return "lease-unknown";
    case UndeleteStep::Kind::kLeaseDenied:
      return "lease-denied";
  }
  return "";
}

/// Returns why a key cannot be restored, and what the user can do.
const char* obstacle_text(UndeleteStep::Kind kind, const snaptool::UndeleteCounts& counts) {
  switch (kind) {
    case UndeleteStep::Kind::kLeaseUnknown:
      return "the lease belongs to another cluster; to restore such keys without a lease, add "
             "--only KEY for each";
    case UndeleteStep::Kind::kLeaseDenied:
      return "the lease also holds a key that this user may not write; log in as a user who may, "
             "or add --only KEY for each such key to restore it without a lease";
    case UndeleteStep::Kind::kOwnerless:
      return "Kubernetes deletes an object whose owners are gone; select the owners too, or add "
             "--only KEY for each such object to write it anyway";
    case UndeleteStep::Kind::kMarked:
      return "the value has a deletionTimestamp; choose an earlier state, or select other keys";
    case UndeleteStep::Kind::kTerminating:
      return "Kubernetes is still deleting the object, its namespace or its definition; wait "
             "until that is gone, or select other keys";
    default:
      return counts.needs_unguarded == counts.too_large
                 ? "the condition that protects concurrent writes makes the request too large; "
                   "raise the members' --max-request-bytes, or stop the writers of these keys and "
                   "add --unguarded"
                 : "the request is too large; raise the members' --max-request-bytes, or select "
                   "other keys";
  }
}

/// Prints one line for each kind of obstacle, and returns the exit code.
int report_obstacles(const snaptool::UndeleteCounts& counts, tool::Console& console) {
  for (const auto& [kind, obstacle] : counts.obstacles) {
    console.err << "snapctl: cannot restore " << tool::printable(obstacle.first_key);
    if (obstacle.keys > 1) console.err << " and " << obstacle.keys - 1 << " more";
    console.err << (counts.blocked ? ", so nothing was written: " : ": ")
                << obstacle_text(kind, counts) << "\n";
  }
  const bool needs_choice = counts.obstacles.contains(UndeleteStep::Kind::kLeaseUnknown) ||
                            counts.obstacles.contains(UndeleteStep::Kind::kLeaseDenied);
  return counts.refused || (counts.blocked && needs_choice) ? tool::kRefused : tool::kFoundWrong;
}

snaptool::IfChanged policy(const UndeleteArguments& args) {
  const std::string& word = args.if_changed;
  // Kubernetes creates some objects as soon as a namespace exists, and a restore must be
  // repeatable.
  if (word.empty() && !args.selection.namespaces.empty()) return snaptool::IfChanged::kSkip;
  if (word == "skip") return snaptool::IfChanged::kSkip;
  if (word == "overwrite") return snaptool::IfChanged::kOverwrite;
  return snaptool::IfChanged::kRefuse;
}

/// The selected keys that the cluster has and the source lacks. undelete never deletes them.
struct AddedKeys {
  static constexpr std::size_t kMaxListed = 20;

  void add(ByteView key) {
    if (count++ < kMaxListed) first.emplace_back(key);
  }

  std::uint64_t count = 0;
  std::vector<std::string> first{};
};

/// Prints one line for each deletion. Of a long list, it prints those with the most keys.
void print_deletions(std::ostream& out, std::vector<snaptool::Deletion> deletions) {
  constexpr std::size_t kMaxLines = 50;
  const std::size_t total = deletions.size();
  const auto revision = [](const snaptool::Deletion& d) { return d.revisions.first; };
  std::ranges::sort(deletions, std::greater(),
                    [&](const snaptool::Deletion& d) { return std::pair(d.keys, revision(d)); });
  deletions.resize(std::min(total, kMaxLines));
  std::ranges::sort(deletions, {}, revision);
  for (const snaptool::Deletion& d : deletions) {
    const char* const link = d.of_namespace ? " of the namespace "
                             : d.keys == 1  ? ", "
                                            : ", such as ";
    out << "deleted at revision " << snaptool::revision_range_text(d.revisions) << ": " << d.keys
        << (d.keys == 1 ? " key" : " keys") << link << tool::printable(d.key) << "\n";
  }
  if (total > kMaxLines)
    out << "and " << total - kMaxLines << " smaller or older deletions, which -o json lists\n";
}

tool::Record deletion_record(const snaptool::Deletion& d) {
  return tool::Record()
      .also("firstRevision", d.revisions.first)
      .also("lastRevision", d.revisions.last)
      .also("keys", d.keys)
      .also("key", tool::Bytes{d.key})
      .also("isNamespace", d.of_namespace);
}

tool::Record namespace_record(const snaptool::NamespaceState& state) {
  return tool::Record()
      .also("key", tool::Bytes{state.key})
      .also("revision", state.revision)
      .verbatim("namespace " + tool::printable(state.key) + ", as of revision " +
                std::to_string(state.revision) + "\n");
}

/// Returns the counts of the keys that need the user's attention. Text omits a count of 0.
tool::Record exceptions_of(const snaptool::UndeleteCounts& c,
                           const std::optional<AddedKeys>& added) {
  tool::Record record;
  const auto explain = [&](std::uint64_t count, const std::string& name, const char* key,
                           const char* meaning) {
    record.also(key, count);
    if (count > 0) record.line(name + ": " + std::to_string(count) + " (" + meaning + ")");
  };
  explain(c.too_large, "too-large", "tooLarge",
          "not restored, because they exceed the member's --max-request-bytes");
  explain(c.had_lease, "without their lease", "",
          "their lease has ended or cannot be used, so these keys do not expire");
  explain(c.leased, "leased", "leased",
          "not restored, because their lease has ended; name a key to restore it without a lease");
  explain(c.marked, "marked", "marked",
          "not restored, because their only available value has a deletionTimestamp");
  explain(c.terminating, "terminating", "terminating",
          "not restored, because Kubernetes is still deleting them or their namespace");
  explain(c.ownerless, "ownerless", "ownerless",
          "Kubernetes deletes these objects, because their owners no longer exist");
  explain(c.unreadable, "unreadable", "unreadable",
          "encrypted or malformed, so their deletion marks and owners were not checked");
  if (!added) return record;
  explain(added->count, "added", "added", "not in the source; undelete leaves them in the cluster");
  record.also("addedKeys", tool::Cell::of_keys(added->first));
  for (const std::string& key : added->first) record.verbatim("  " + tool::printable(key) + "\n");
  if (added->count > added->first.size())
    record.line("  and " + std::to_string(added->count - added->first.size()) + " more");
  return record;
}

tool::Record outcome_of(const snaptool::UndeleteCounts& c, const std::optional<AddedKeys>& added,
                        bool dry_run) {
  const tool::Record exceptions = exceptions_of(c, added);
  tool::Record record;
  record.also("dryRun", dry_run)
      .also("refused", c.refused || c.blocked)
      .also("restored", c.restored)
      .also("overwritten", c.overwritten)
      .also("changed", c.changed)
      .also("raced", c.raced)
      .also("withoutLease", c.had_lease)
      .also("transactions", c.transactions)
      .also("revision", c.revision)
      .also(exceptions);
  if (c.refused) {
    return record.line(
        std::to_string(c.changed) +
        (c.changed == 1 ? " key has a different value" : " keys have different values") +
        " in the cluster: nothing " + (dry_run ? "would be" : "was") +
        " written (--if-changed=skip leaves them, --if-changed=overwrite replaces them)");
  }
  if (c.blocked) return record;
  return record
      .line((dry_run ? "to restore: " : "restored: ") + std::to_string(c.restored) +
            ", overwritten: " + std::to_string(c.overwritten) +
            ", left as changed: " + std::to_string(c.changed) +
            ", written concurrently by other clients: " + std::to_string(c.raced))
      .show(exceptions);
}

/// Prints each step as text or as a row. JSON is printed at the end.
class Printer {
 public:
  Printer(const Session& session, std::ostream& out) : format_(session.format()), out_(out) {}

  void start(const std::vector<snaptool::NamespaceState>& namespaces,
             const std::vector<snaptool::Deletion>& deletions) {
    selection_.also("deletions", tool::Cell::of_each(deletions, deletion_record))
        .list("namespaces", tool::each(namespaces, namespace_record));
    if (format_ == tool::Format::kJson) return;
    print_deletions(out_, deletions);
    out_ << selection_.text();
  }
  /// Starts the list of added keys. Without this call, their number is unknown and not printed.
  AddedKeys& track_added() { return added_.emplace(); }
  void step(const UndeleteStep& step) {
    if (format_ == tool::Format::kTable) {
      table_.add({kind_name(step.kind), tool::printable(step.key), step.value_bytes,
                  step.present_mod_revision});
    } else if (format_ == tool::Format::kText) {
      out_ << kind_name(step.kind) << " " << tool::printable(step.key) << " [" << step.value_bytes
           << " B" << (step.present_mod_revision == 0 ? "" : ", the member has revision ")
           << (step.present_mod_revision == 0 ? "" : std::to_string(step.present_mod_revision))
           << "]\n";
    } else {
      steps_json_.begin_object().field("step", kind_name(step.kind)).bytes("key", step.key);
      steps_json_.field("valueBytes", step.value_bytes)
          .field("presentModRevision", step.present_mod_revision)
          .end_object();
    }
  }
  /// Ends the output of a run that stops after start().
  void finish_without_work(bool dry_run) {
    snaptool::UndeleteCounts counts;
    counts.refused = true;
    if (format_ == tool::Format::kJson) finish(counts, dry_run);
  }
  void finish(const snaptool::UndeleteCounts& c, bool dry_run) {
    if (format_ == tool::Format::kTable) table_.finish();
    const auto steps = [this](tool::JsonWriter& json) {
      json.begin_array().raw(steps_).end_array();
    };
    const tool::Record outcome = outcome_of(c, added_, dry_run);
    tool::Record record;
    record.also("steps", tool::Cell(tool::Cell::Nested(steps))).also(outcome).also(selection_);
    out_ << record.show(outcome).render(format_);
  }

 private:
  const tool::Format format_;
  std::ostream& out_;
  tool::Record selection_;
  std::optional<AddedKeys> added_;
  std::string steps_;
  tool::JsonWriter steps_json_{steps_};
  tool::TableStream table_{out_,
                           {{"STEP", "step"},
                            {"KEY", "key"},
                            {"VALUE BYTES", "valueBytes"},
                            {"MEMBER'S REVISION", "presentModRevision"}},
                           tool::Format::kTable};
};

Result<snaptool::UndeleteCounts> run_undelete(const UndeleteArguments& args, SelectedKeys& selected,
                                              Printer& printer) {
  TRUSS_TRY(selected.open());
  printer.start(selected.namespaces(), selected.deletions());
  if (const std::size_t count = selected.deletions().size(); count > 1) {
    printer.finish_without_work(args.dry_run);
    const bool has_namespace =
        std::ranges::any_of(selected.deletions(), &snaptool::Deletion::of_namespace);
    return fail(Code::kFailedPrecondition,
                "the selected keys had " + std::to_string(count) +
                    " deletions, so nothing was written; choose with --deleted-at REVISION or "
                    "--deleted-at FIRST..LAST" +
                    (has_namespace ? ", or use --namespace" : ""));
  }
  snaptool::UndeleteOptions options{selected.range(), policy(args), args.dry_run, args.unguarded,
                                    [&](ByteView key) { return !selected.is_requested(key); }};
  options.is_named = [&](ByteView key) { return selected.is_named(key); };
  if (selected.has_all_requested_keys()) {
    options.on_added = [&selected, &added = printer.track_added()](ByteView key) {
      if (selected.is_requested(key)) added.add(key);
    };
  }
  return snaptool::undelete(selected.source(), selected.cluster(), options,
                            [&](const UndeleteStep& step) { printer.step(step); })
      .transform_error([&](const Error& error) { return selected.with_advice(error); });
}

int undelete(Session& session, const UndeleteArguments& args, tool::Console& console) {
  tool::outlive_closed_pipes();  // or half of the keys would come back
  Printer printer(session, console.out);
  SelectedKeys selected(session, args.selection, console);
  const auto counts = run_undelete(args, selected, printer);
  if (!counts) {
    const int code = report(console, counts.error());
    return selected.lacks_keys() ? tool::kFoundWrong : code;
  }
  for (const std::string& note : counts->notes) console.err << "snapctl: " << note << "\n";
  printer.finish(*counts, args.dry_run);
  const bool wrong = counts->refused || counts->raced > 0;
  if (wrong && !session.json()) {
    const auto skip = counts->refused ? std::vector<std::string>{"--if-changed=skip"}
                                      : std::vector<std::string>();
    console.out << "next: " << tool::command_line(tool::typed_with(skip)) << "\n";
  }
  if (!counts->obstacles.empty()) return report_obstacles(*counts, console);
  if (counts->source_has_keys && !counts->doomed &&
      counts->restored + counts->overwritten + counts->changed + counts->raced + counts->leased ==
          0 &&
      console.err_is_tty)
    console.err << "snapctl: the cluster already has the selected keys, with the same values\n";
  if (counts->refused) return tool::kRefused;
  if (!counts->source_has_keys) {
    const UndeleteSelection& from = args.selection;
    const bool searched = from.source.empty() || names_member(session, {from.source});
    const bool among_deleted = searched && from.revision == 0;
    console.err << "snapctl: " << (searched ? "the cluster's history" : from.source)
                << " holds no matching " << (among_deleted ? "deletion" : "key")
                << (from.deleted_at
                        ? " at revision " + snaptool::revision_range_text(*from.deleted_at)
                        : "")
                << (among_deleted ? "\n" : "; use a state from before the deletion\n");
    return tool::kFoundWrong;
  }
  return wrong || counts->doomed ? tool::kFoundWrong : exit_after_work(session);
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
      "since it was compared. Keys that the source lacks are listed as added, and are never "
      "deleted. An interrupted run can be repeated.");
  command.describe(
      "Without --from, the source is the cluster's own history since its last compaction. A named "
      "key gets the value that it had before its latest deletion. If --prefix finds several "
      "deletions, the command lists them and writes nothing until you choose with --deleted-at.");
  command.describe(
      "A key gets its lease back. If that lease has ended, the key stays deleted. If the lease "
      "belongs to another cluster, or holds a key that you may not write, nothing is written. In "
      "these cases, a key that you name with KEY or --only is restored without a lease.");
  command.describe(
      "--namespace restores a Kubernetes namespace with the objects that it had just before it was "
      "marked for deletion. It fails while the namespace is still terminating, and it leaves "
      "existing keys as they are. With any selector, owners are written first, and values with a "
      "deletionTimestamp are never written.");
  UndeleteSelection& selection = args->selection;
  selection.range.add_with_argument_to(command);
  command.option("--namespace", "NAME",
                 "select a Kubernetes namespace and its objects; can be repeated",
                 &selection.namespaces);
  command.option("--from", "SOURCE",
                 "snapshot, database file, data directory, backup archive or endpoint to read the "
                 "keys from (default: the history of the cluster that receives them)",
                 &selection.source, tool::Hint::kFile);
  session.member.add_endpoints_to(command, "--endpoints,--to",
                                  "comma-separated endpoints of the cluster to write the keys to");
  const auto take_deleted_at = [&selection](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(selection.deleted_at, snaptool::parse_revision_range(text));
    return {};
  };
  command
      .parsed("--deleted-at", "REVISION",
              "undo only the deletion at this revision, as `snapctl history` prints it, or "
              "those at FIRST..LAST, inclusive",
              take_deleted_at)
      .option("--rev", "REVISION",
              "restore the values that the keys had at this revision; 0 means the newest revision "
              "in a backup, or the one before each deletion in a cluster's history",
              &selection.revision)
      .option("--at", "TIME", kAtHelp, &selection.at)
      .choice("--if-changed", "WHAT",
              "what to do if a key exists in the cluster with a different value than in the "
              "source; `refuse` writes no keys at all (default: refuse, or skip with --namespace)",
              &args->if_changed, {"refuse", "skip", "overwrite"})
      .flag("--unguarded",
            "if a value is too large for a conditional write, put it unconditionally; this can "
            "replace a concurrent write, so stop the key's writers first",
            &args->unguarded)
      .flag("--dry-run", "list the keys that would be restored, without writing them",
            &args->dry_run);
  selection.place.add_to(command.add(selection.place.wal_dir_option()));
  session.member.add_to(command);
  session.member.add_consistency_to(command);
  command.ignores_without("--consistency", "--from");
  command.example("Restore a key that was just deleted:", "snapctl undelete config")
      .example("Preview the restore of a deleted Kubernetes namespace:",
               "snapctl undelete --namespace shop --dry-run")
      .example("Preview the keys to restore from a snapshot:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --dry-run")
      .example("Restore the keys:",
               "snapctl undelete --prefix /registry/configmaps/ --from backup.db --endpoints "
               "10.0.0.1:2379")
      .example("Restore one key from a backup archive:",
               "snapctl undelete --only config --from /mnt/backup/etcd --at '10m ago'")
      .exit_code(
          tool::kFoundWrong,
          "undelete skipped keys that other clients wrote concurrently, or found keys that are "
          "too large, objects that Kubernetes would delete again, or no key for a selector")
      .run([&session, args](tool::Console& c) { return undelete(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
