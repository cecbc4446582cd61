// Implements `diff`, which prints the keys that differ between two sources.
#include <ostream>

#include "key_reading.h"
#include "replayed_source.h"
#include "truss/snaptool/diff.h"
#include "truss/tool/checked_output.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/given.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

using snaptool::Difference;

struct CompareArguments : ReadArguments {
  std::string a, b;
  std::int64_t revision_a = 0, revision_b = 0;
  bool touched = false, values = false;
  std::string at_a, at_b;
};

const char* kind_name(Difference::Kind kind) {
  switch (kind) {
    case Difference::Kind::kAdded:
      return "added";
    case Difference::Kind::kRemoved:
      return "removed";
    case Difference::Kind::kChanged:
      return "changed";
    case Difference::Kind::kTouched:
      return "touched";
  }
  return "";
}

/// Writes one difference after the other, as they are found.
class DiffPrinter {
 public:
  DiffPrinter(const Session& session, bool values, const display::ValueDisplay& shown,
              std::ostream& out)
      : format_(session.format()),
        values_(values),
        shown_(shown),
        out_(out),
        table_(out, columns(values), tool::Format::kTable) {}
  Result<> show(const Difference& d) {
    if (format_ == tool::Format::kJson) show_json(d);
    if (format_ == tool::Format::kTable) show_row(d);
    if (format_ == tool::Format::kText) show_text(d);
    first_ = false;
    if (out_) return {};
    return fail(Code::kUnknown, "writing to standard output failed");
  }
  void finish(const snaptool::DiffCounts& counts) {
    if (format_ == tool::Format::kTable) table_.finish();
    if (format_ != tool::Format::kJson) {
      out_ << counts.added << " added, " << counts.removed << " removed, " << counts.changed
           << " changed";
      if (counts.touched > 0) out_ << ", " << counts.touched << " touched";
      out_ << " (revision " << counts.revision_a << " -> " << counts.revision_b << ")\n";
      return;
    }
    std::string text = std::string(first_ ? kBegin : "") + "],";
    tool::JsonWriter json(text);
    json.field("added", counts.added)
        .field("removed", counts.removed)
        .field("changed", counts.changed)
        .field("touched", counts.touched)
        .field("revisionA", counts.revision_a)
        .field("revisionB", counts.revision_b)
        .field("equal", counts.equal());
    out_ << text << "}\n";
  }

 private:
  /// Written with the first difference, so that an error before it leaves no half an object.
  static constexpr const char* kBegin = "{\"differences\":[";

  static std::vector<tool::Column> columns(bool values) {
    std::vector<tool::Column> out = {
        {"KIND", "kind"}, {"KEY", "key"}, {"REVISION A", "revisionA"}, {"REVISION B", "revisionB"}};
    out.push_back(values ? tool::Column{"VALUE A", "valueA"} : tool::Column{"BYTES A", "bytesA"});
    out.push_back(values ? tool::Column{"VALUE B", "valueB"} : tool::Column{"BYTES B", "bytesB"});
    return out;
  }

  std::string changes(const Difference& d) const {
    return d.kind == Difference::Kind::kChanged ? shown_.changes_text(d.b.key, d.a.value, d.b.value)
                                                : "";
  }

  void show_row(const Difference& d) {
    const bool in_a = d.kind != Difference::Kind::kAdded;
    const bool in_b = d.kind != Difference::Kind::kRemoved;
    const auto revision = [](bool there, const schema::KeyValueView& kv) {
      return there ? std::to_string(kv.mod_revision) : std::string();
    };
    const auto value = [&](bool there, const schema::KeyValueView& kv) {
      if (!there) return std::string();
      return values_ ? value_text(shown_, kv) : std::to_string(kv.value.size());
    };
    table_.add({std::string(kind_name(d.kind)), tool::printable(in_a ? d.a.key : d.b.key),
                revision(in_a, d.a), revision(in_b, d.b), value(in_a, d.a),
                value(in_b, d.b) + changes(d)});
  }

  void show_json(const Difference& d) {
    std::string text = first_ ? kBegin : ",\n";
    tool::JsonWriter json(text);
    json.begin_object().field("kind", kind_name(d.kind));
    json.bytes("key", d.kind == Difference::Kind::kAdded ? d.b.key : d.a.key);
    if (d.kind != Difference::Kind::kAdded) side(json, "a", d.a);
    if (d.kind != Difference::Kind::kRemoved) side(json, "b", d.b);
    if (d.kind == Difference::Kind::kChanged)
      shown_.write_changes(json, d.b.key, d.a.value, d.b.value);
    json.end_object();
    out_ << text;
  }
  void side(tool::JsonWriter& json, const char* name, const schema::KeyValueView& kv) {
    json.key(name).begin_object();
    if (values_) {
      write_key_value(json, kv, shown_.values);
    } else {
      json.field("modRevision", kv.mod_revision)
          .field("version", kv.version)
          .field("lease", kv.lease)
          .field("valueBytes", kv.value.size());
    }
    if (values_ || shown_.readable) shown_.write_decoded(json, kv.key, kv.value);
    json.end_object();
  }
  void show_text(const Difference& d) {
    // Decoding can print a note, which must not land inside a line.
    const std::string fields = changes(d);
    static constexpr const char* kMarks[] = {"+", "-", "~", "="};
    const bool added = d.kind == Difference::Kind::kAdded;
    out_ << kMarks[static_cast<int>(d.kind)] << " " << tool::printable(added ? d.b.key : d.a.key);
    if (d.kind != Difference::Kind::kAdded) half(" ", d.a);
    if (d.kind == Difference::Kind::kChanged || d.kind == Difference::Kind::kTouched) out_ << " ->";
    if (d.kind != Difference::Kind::kRemoved) half(" ", d.b);
    const schema::KeyValueView& last = d.kind == Difference::Kind::kRemoved ? d.a : d.b;
    const std::string title = values_ ? "" : shown_.title(last.key, last.value);
    out_ << (title.empty() ? "" : " ") << title << fields << "\n";
    if (!values_) return;
    if (!added) out_ << "    - " + value_text(shown_, d.a) << "\n";
    if (d.kind != Difference::Kind::kRemoved) out_ << "    + " + value_text(shown_, d.b) << "\n";
  }
  void half(const char* before, const schema::KeyValueView& kv) {
    out_ << before << "[rev " << kv.mod_revision << ", " << kv.value.size() << " B]";
  }

  const tool::Format format_;
  const bool values_;
  const display::ValueDisplay& shown_;
  std::ostream& out_;
  tool::TableStream table_;
  bool first_ = true;
};

Result<snaptool::DiffCounts> compare(const Session& session, const CompareArguments& args,
                                     const snaptool::KeySet& range, Side& a, Side& b,
                                     const snaptool::DiffSink& show,
                                     const snaptool::Progress& progress) {
  const snaptool::DiffOptions options{.range = range,
                                      .touched = args.touched,
                                      .revision_a = args.revision_a,
                                      .revision_b = args.revision_b,
                                      .progress = progress};
  if (a.file && b.file) return snaptool::diff_files(*a.file, *b.file, options, show);
  if (a.member && b.member)
    return snaptool::diff_members(a.member->reader(), b.member->reader(), options, show,
                                  session.wait);
  TRUSS_TRY(open_keys(a, range, args.revision_a));
  TRUSS_TRY(open_keys(b, range, args.revision_b));
  return snaptool::diff_sources(*a.keys, *b.keys, args.touched, show, progress);
}

Result<bool> in_one_cluster(const Member& a, const Member& b, const snaptool::KeySet& range) {
  TRUSS_ASSIGN(const client::Header first, snaptool::current_header(a.reader(), range));
  TRUSS_ASSIGN(const client::Header second, snaptool::current_header(b.reader(), range));
  return first.cluster_id == second.cluster_id;
}

/// Returns the arguments for the side `name`. Of two data directories, --wal-dir belongs to the one
/// without a WAL. A guess could apply one member's entries to the database of another.
Result<CompareArguments> arguments_for(const Session& session, CompareArguments args,
                                       const std::string& name) {
  if (args.place.wal_dir.empty() || args.a == args.b || !names_data_dir(session, args.a) ||
      !names_data_dir(session, args.b))
    return args;
  const auto has_wal = [&](const std::string& dir) {
    return waltool::locate(session.files, dir).has_value();
  };
  if (has_wal(args.a) == has_wal(args.b)) {
    return fail(Code::kInvalidArgument,
                "--wal-dir could belong to either data directory; turn one of them into a snapshot "
                "with `snapctl cut`, and compare that");
  }
  if (has_wal(name)) args.place.wal_dir.clear();
  return args;
}

Result<snaptool::DiffCounts> run_diff(Session& session, const CompareArguments& args,
                                      DiffPrinter& printer, tool::Console& console) {
  TRUSS_ASSIGN(const snaptool::KeySet range, args.range.range());
  TRUSS_ASSIGN(const auto for_a, arguments_for(session, args, args.a));
  TRUSS_ASSIGN(const auto for_b, arguments_for(session, args, args.b));
  TRUSS_ASSIGN(Side a, open_side(session, for_a, args.a, args.at_a, args.revision_a, console));
  TRUSS_ASSIGN(Side b, open_side(session, for_b, args.b, args.at_b, args.revision_b, console));
  if (a.file && b.file)
    tool::warn_of_ignored(console, snaptool::kConnectionOptions, "without an endpoint");
  if (a.member && b.member) tool::warn_of_ignored(console, "--skip-hash-check", "on endpoints");
  if (a.member && b.member && !in_one_cluster(*a.member, *b.member, range).value_or(true))
    console.err << "snapctl: " << args.a << " and " << args.b
                << " belong to different clusters, so their revisions are unrelated\n";
  const tool::CheckedOutput output(console, [&] {
    return (!a.file || a.file->unchanged()) && (!b.file || b.file->unchanged());
  });
  Bar bar(session, console, "comparing");
  const auto progress = [&, sink = bar.sink()](std::uint64_t done, std::uint64_t total) {
    if (done == 0) bar.reset();  // the next walk
    sink(done, total);
  };
  const auto show = [&](const Difference& d) {
    if (console.out_is_tty) bar.reset();  // or they would share a line
    return printer.show(d);
  };
  auto counts = compare(session, args, range, a, b, show, progress);
  if (a.file) TRUSS_TRY(check_unchanged(session, *a.file));
  if (b.file) TRUSS_TRY(check_unchanged(session, *b.file));
  if (!counts) return Unexpected(with_advice(session, with_advice(session, counts.error(), a), b));
  return counts;
}

int diff(Session& session, CompareArguments args, tool::Console& console) {
  prepare_sources(session, args.place, {args.a, args.b}, console);
  if (!tool::was_given("--rev-a")) args.revision_a = args.revision;
  if (!tool::was_given("--rev-b")) args.revision_b = args.revision;
  const auto forms = args.forms.open(session, console, args.redact);
  if (!forms) return report(console, forms.error());
  DiffPrinter printer(session, args.values || forms->objects, *forms, console.out);
  const auto compared = run_diff(session, args, printer, console);
  if (!compared) return report(console, compared.error());
  printer.finish(*compared);
  return exit_after_search(session, compared->equal());
}

}  // namespace

Holder add_diff_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<CompareArguments>();
  tool::Command& command =
      root.command("diff", "show the keys that differ between two snapshots or members");
  command
      .describe(
          "Compares the live keys of A and B and prints the differences in key order. A line "
          "starts with + if "
          "the key is only in B, - if it is only in A, and ~ if the values differ. Each side is a "
          "snapshot, "
          "a database file, a data directory, a backup archive or a member's endpoint (host:port "
          "or URL), and is read at a single revision. Two members of one cluster are read at the "
          "same revision. To compare a learner or a member without a quorum, pass --consistency s.")
      .argument("A",
                "old side: a snapshot, database file, data directory, backup archive or endpoint",
                &args->a, tool::Hint::kFile)
      .argument("B",
                "new side: a snapshot, database file, data directory, backup archive or endpoint",
                &args->b, tool::Hint::kFile);
  args->range.add_to(command);
  command.option("--rev", "REVISION", "read both sources at this revision", &args->revision)
      .ignores("--rev", "with both --rev-a and --rev-b",
               [] { return tool::was_given("--rev-a") && tool::was_given("--rev-b"); })
      .option("--rev-a", "REVISION",
              "read the first source (A) at this revision; 0 means the newest revision",
              &args->revision_a)
      .option("--rev-b", "REVISION",
              "read the second source (B) at this revision; 0 means the newest revision",
              &args->revision_b)
      .option("--at-a", "TIME",
              "if the first source (A) is a backup archive, read it as of this time, such as '1h "
              "ago' or an RFC 3339 timestamp",
              &args->at_a)
      .option("--at-b", "TIME",
              "if the second source (B) is a backup archive, read it as of this time, such as '1h "
              "ago' or an RFC 3339 timestamp",
              &args->at_b)
      .flag("--touched",
            "also show keys that have the same value but a different revision, version or lease; "
            "these keys are marked with =",
            &args->touched)
      .flag("--values", "print the old and new values, not only their sizes", &args->values)
      .flag("--redact", tool::kRedactHelp, &args->redact)
      .flag("--skip-hash-check", kSkipHelp, &args->skip_hash_check);
  args->place.add_to(command.add(args->place.wal_dir_option()));
  args->forms.add_with_changes_to(command);
  session.member.add_to(command);
  session.member.add_consistency_to(command);
  command.example("Compare two backups:", "snapctl diff monday.db tuesday.db --prefix /registry/")
      .example("Show what changed since a backup:", "snapctl diff backup.db 127.0.0.1:2379 -o json")
      .example("Show what changed in the last hour:",
               "snapctl diff /mnt/backup/etcd 127.0.0.1:2379 --at-a '1h ago'")
      .example("Compare two revisions of one file:",
               "snapctl diff backup.db backup.db --rev-a 4000 --rev-b 4711")
      .exit_code(tool::kFoundWrong, "diff found differences, or get found no matching key")
      .run([&session, args](tool::Console& c) { return diff(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
