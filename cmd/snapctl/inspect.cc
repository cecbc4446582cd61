// status, hashkv, verify: what a snapshot is and whether it would restore.
#include <algorithm>
#include <ostream>

#include "archive_options.h"
#include "session.h"
#include "sources.h"
#include "truss/common/log_text.h"
#include "truss/common/visible_text.h"
#include "truss/schema/readable.h"
#include "truss/snaptool/hash_kv.h"
#include "truss/snaptool/status.h"
#include "truss/snaptool/verify.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/file_kind.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"
#include "truss/tool/report.h"
#include "truss/waltool/situation.h"

namespace truss::snapctl {
namespace {

struct InspectArguments {
  std::string file;
  bool skip_hash_check = false;
  bool check_hash = false;
  std::int64_t revision = 0;
  Duration max_age{};
  ArchiveOptions place;
};

std::string hex(std::uint32_t hash) {
  char text[16];
  std::snprintf(text, sizeof text, "%x", hash);
  return text;
}

std::string db_of(Session& session, const std::string& path) {
  return snaptool::db_path_of(session.files, path).value_or(path);
}

std::string status_text(const Session& session, const snaptool::Status& s) {
  tool::Record record;
  record.add("hash", "hash", hex(s.hash))
      .add("revision", "revision", s.revision)
      .add("total keys", "totalKey", s.total_keys)
      .add("live keys", "liveKeys", s.live_keys)
      .add("total size", "totalSize", size_text(s.total_bytes))
      .add("storage version", "version", s.version.empty() ? "before 3.6" : s.version)
      .add("sha256", "sha256", s.hashed ? "verified" : "not checked");
  add_damage(session, record);
  return record.text();
}

std::string status_json(const Session& session, const snaptool::Status& s) {
  return json_line([&](tool::JsonWriter& json) {
    json.field("hash", s.hash)
        .field("revision", s.revision)
        .field("totalKey", s.total_keys)
        .field("totalSize", s.total_bytes)
        .field("liveKeys", s.live_keys)
        .field("version", s.version)
        .field("hashChecked", s.hashed)
        .field("imageBytes", s.total_bytes);
    if (!session.damage.empty()) json.field("damage", session.damage);
  });
}

/// As etcdctl draws it: all to the right.
std::string status_table(const snaptool::Status& s) {
  const std::vector<std::string> titles = {"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"};
  const std::vector<std::string> cells = {hex(s.hash), std::to_string(s.revision),
                                          std::to_string(s.total_keys), size_text(s.total_bytes)};
  std::string line = "+", head = "|", row = "|";
  for (std::size_t i = 0; i < titles.size(); ++i) {
    const std::size_t width = std::max(titles[i].size(), cells[i].size());
    const std::size_t left = (width - titles[i].size()) / 2;
    line += std::string(width + 2, '-') + "+";
    head += std::string(left + 1, ' ') + titles[i] +
            std::string(width - titles[i].size() - left + 1, ' ') + "|";
    row += std::string(width - cells[i].size() + 1, ' ') + cells[i] + " |";
  }
  return line + "\n" + head + "\n" + line + "\n" + row + "\n" + line + "\n";
}

int status(Session& session, const InspectArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.file}, console);
  if (archive::names_archive(session.files, args.file))
    return archive_status(session, args.file, args.max_age, console);
  if (args.max_age != Duration())
    return report(console, {Code::kInvalidArgument, "--max-age requires a backup archive, but " +
                                                        args.file + " is not one"});
  Bar bar(session, console, "checking");
  const snaptool::StatusOptions options{.check_hash = args.check_hash,
                                        .any_size = args.skip_hash_check,
                                        .threads = session.processors};
  const auto got = snaptool::read_status(session.files, args.file, options, bar.sink());
  if (!got)
    return report(console, about_file(session.files, got.error(), db_of(session, args.file)));
  if (!got->has_key_bucket) {
    const std::string db = db_of(session, args.file);
    const std::string problem = db + ": not an etcd database: it has no bucket named \"key\"" +
                                tool::next_line({"boltctl", "buckets", db});
    return report(console,
                  about_file(session.files, fail(Code::kFailedPrecondition, problem).value(), db));
  }
  if (!got->hashed)
    tool::warn_of_ignored(
        console, "--check-hash",
        args.skip_hash_check ? "with --skip-hash-check" : "on a file without a SHA-256 checksum");
  warn_of_missing_writes(session, console, args.file);
  switch (session.format()) {
    case tool::Format::kText:
      console.out << status_text(session, *got);
      break;
    case tool::Format::kJson:
      console.out << status_json(session, *got);
      break;
    case tool::Format::kTable:
      console.out << status_table(*got);
      break;
  }
  return exit_after_work(session);
}

Result<snaptool::HashKv> read_hash(Session& session, const InspectArguments& args,
                                   tool::Console& console) {
  // An archive is rejected here, because it does not keep the history that the hash covers.
  TRUSS_TRY(snaptool::db_path_of(session.files, args.file));
  const Source source{
      .name = args.file, .skip_hash_check = args.skip_hash_check, .files_only = true};
  TRUSS_ASSIGN(auto file, open_source(session, args.place, source, console));
  return file.if_unchanged(snaptool::hash_kv(file.tx(), args.revision))
      .map_error([&](const Error& error) { return about_file(session.files, error, file.path()); });
}

int hash_kv(Session& session, const InspectArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.file}, console);
  const auto got = read_hash(session, args, console);
  if (!got) return report(console, got.error());
  tool::Record record;
  record.add("hash", "hash", std::uint64_t{got->hash})
      .add("hash revision", "hashRevision", got->hash_revision)
      .add("compact revision", "compactRevision", got->compact_revision)
      .add("current revision", "currentRevision", got->current_revision)
      .also("revision", got->current_revision);
  add_damage(session, record);
  console.out << record.render(session.format());
  return exit_after_work(session);
}

struct Fault {
  std::string place;
  std::string what;
};

void write_json(std::ostream& out, const snaptool::Inventory& found,
                const std::vector<Fault>& faults, const std::string& next) {
  out << json_line([&](tool::JsonWriter& json) {
    json.field("sound", found.faults == 0)
        .field("faults", found.faults)
        .field("hashChecked", found.hashed);
    if (found.in_parts) {
      json.field("checkedInParts", true);
    } else {
      json.field("imageBytes", found.image_bytes)
          .field("pageBytes", found.page_bytes)
          .field("records", found.records)
          .field("tombstones", found.tombstones)
          .field("keys", found.keys)
          .field("liveKeys", found.live_keys)
          .field("leases", found.leases)
          .field("members", found.members)
          .field("revision", found.revision)
          .field("compactRevision", found.compact_revision);
    }
    if (found.unread) json.field("recordsChecked", false);
    json.key("found").begin_array();
    for (const Fault& fault : faults) {
      json.begin_object().field("place", fault.place).field("what", fault.what).end_object();
    }
    json.end_array().field("next", next);
  });
}

void write_text(std::ostream& out, tool::Format format, const snaptool::Inventory& found,
                const std::vector<Fault>& faults, const char* bad_verdict) {
  for (const Fault& fault : faults)
    out << visible_text(fault.place) << ": " << visible_text(fault.what) << "\n";
  if (found.faults > faults.size()) {
    out << "... and " << found.faults - faults.size() << " more\n";
  }
  tool::Record record;
  record.add("verdict", "sound", found.faults == 0 ? "sound" : bad_verdict)
      .add("faults", "faults", found.faults);
  if (found.unread) {
    record.add("not checked", "notChecked", "records");
  } else if (found.in_parts) {
    record.add("not checked", "notChecked", "records, freelist");
  } else {
    record.add("sha256", "hashChecked", found.hashed ? "verified" : "not checked, wrong or missing")
        .add("image", "imageBytes", binary_size_text(found.image_bytes))
        .add("records", "records", found.records)
        .add("tombstones", "tombstones", found.tombstones)
        .add("live keys", "liveKeys", found.live_keys)
        .add("leases", "leases", found.leases)
        .add("members", "members", found.members)
        .add("revision", "revision", found.revision)
        .add("compacted", "compactRevision", compaction_text(found.compact_revision));
  }
  out << (format == tool::Format::kTable ? record.box() : record.text());
}

/// What the file is if it never was a db of etcd.
std::optional<tool::OtherFile> other_than_etcds(Session& session, const std::string& path) {
  auto file = snaptool::DbFile::open(session.files, path);
  if (!file) return tool::other_file(session.files, path);
  if (!snaptool::is_another_programs(*file)) return std::nullopt;
  return tool::OtherFile{"is another program's bolt file, not an etcd database",
                         tool::command_line({"boltctl", "check", path})};
}

int verify(Session& session, const InspectArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.file}, console);
  if (archive::names_archive(session.files, args.file))
    return archive_verify(session, args.file, console);
  constexpr std::size_t kShown = 100;
  std::vector<Fault> faults;
  Bar bar(session, console, "checking");
  auto found = snaptool::verify(
      session.files, args.file, args.skip_hash_check,
      [&](std::string_view place, const std::string& what) {
        if (faults.size() < kShown)
          faults.push_back({std::string(place), schema::with_revisions(what)});
      },
      bar.sink());
  if (!found && found.error().code == Code::kUnavailable) {
    found.error().message += tool::held_by(db_of(session, args.file)) +
                             "; `boltctl check` checks a running member's database in place" +
                             tool::next_line({"boltctl", "check", args.file});
    return report(console, found.error());
  }
  if (!found)
    return report(console, about_file(session.files, found.error(), db_of(session, args.file)));
  const std::string db = db_of(session, args.file);
  if (!found->running) warn_of_newer_entries(session, console, args.file);
  if (found->in_parts && found->faults == 0)
    console.err
        << "snapctl: " << db
        << tool::program_names().in_text(
               ": the member wrote during the check, so only the pages of the tree were checked; "
               "to "
               "check the records too, run `snapctl save - | snapctl verify -` on another host\n");
  std::string next;
  // A salvage neither removes a key without its lease nor fills a gap in an intact file.
  const bool only_leases = found->faults > 0 && found->lost_leases == found->faults;
  if (only_leases) next = tool::command_line({"etcdctl", "del", "--", found->key_without_lease});
  const bool only_gaps =
      found->hashed && found->gaps > 0 && found->gaps + found->lost_leases == found->faults;
  if (only_gaps) next = tool::command_line({"snapctl", "restore", "--help"});
  if (found->faults > 0 && !only_leases && !only_gaps)
    next = waltool::advice_for_corrupt_file(session.files, db).next;
  const auto other = found->faults > 0 ? other_than_etcds(session, db) : std::nullopt;
  if (other) {
    faults = {{db, other->what}};
    found->faults = 1;
    next = other->next;
  }
  if (session.json()) {
    write_json(console.out, *found, faults, next);
  } else {
    const char* verdict = only_gaps || only_leases ? "inconsistent" : "damaged";
    write_text(console.out, session.format(), *found, faults, other ? "no snapshot" : verdict);
    if (only_gaps && !other)
      console.out << "Every record is readable, but the history has gaps, as after a salvage that "
                     "lost records. `snapctl restore` does not reject such gaps, so restored keys "
                     "may be missing or wrong, and deleted keys may exist again. No repair can "
                     "fill the gaps, so restore this file only if there is no better backup.\n";
    if (only_leases)
      console.out << "The file can be restored, but a key whose lease is missing never expires. "
                     "Delete each such key in the running cluster, or after the restore.\n";
    if (!next.empty()) console.out << "next: " << next << "\n";
  }
  return found->faults == 0 ? tool::kFine : tool::kFoundWrong;
}

constexpr const char* kFileHelp = "snapshot, database file or data directory";
constexpr const char* kFileOrArchiveHelp =
    "snapshot, database file, data directory or backup archive";
constexpr const char* kSkipImageHelp =
    "do not verify the SHA-256 checksum at the end of the snapshot; corruption may go undetected";

}  // namespace

Holder add_inspect_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<InspectArguments>();
  root.command("status", "show a snapshot's hash, revision, key count and size")
      .describe(
          "The numbers match those of `etcdctl snapshot status`. totalKey counts the entries in "
          "all "
          "buckets, as etcdctl 3.4 and 3.5 do. liveKeys counts the keys that currently exist, as "
          "etcdutl "
          "3.6 does. The command always checks the page structure. Like etcd's tools, it does not "
          "verify the "
          "SHA-256 trailer by default; use --check-hash or `snapctl verify` for that.")
      .describe(
          "For a backup archive, status shows the period that can be restored and the age of the "
          "newest data.")
      .argument("FILE", kFileOrArchiveHelp, &args->file, tool::Hint::kFile)
      .flag("--check-hash", "also verify the SHA-256 checksum at the end of the snapshot",
            &args->check_hash)
      .flag("--skip-hash-check",
            "read the snapshot even if it is truncated or has extra bytes at its end",
            &args->skip_hash_check)
      .parsed("--max-age", "PERIOD",
              "exit with code 1 if the backup archive was last updated longer ago than this, or if "
              "its last update is dated in the future",
              [args](const std::string& text) {
                return archive::parse_period(text).map([&](Duration age) { args->max_age = age; });
              })
      .exit_code(tool::kFoundWrong,
                 "status: the backup archive has a problem or is older than --max-age")
      .add(args->place.scratch_option())
      .example("Print the status as a table:", "snapctl status backup.db -o table")
      .example("Get the revision in a script:", "snapctl status backup.db -o json | jq .revision")
      .run([&session, args](tool::Console& c) { return status(session, *args, c); });
  root.command("hashkv", "compute the HashKV result that a member with this database would return")
      .argument("FILE", kFileHelp, &args->file, tool::Hint::kFile)
      .option("--rev", "REVISION", "hash the keys up to this revision; 0 means the newest",
              &args->revision)
      .flag("--skip-hash-check", kSkipImageHelp, &args->skip_hash_check)
      .add(args->place.scratch_option())
      .example("Compare with `etcdctl endpoint hashkv`:", "snapctl hashkv backup.db --rev 4711")
      .run([&session, args](tool::Console& c) { return hash_kv(session, *args, c); });
  root.command("verify", "check that a snapshot or backup archive is intact and can be restored")
      .describe(
          "Verifies the SHA-256 trailer, checks that every page is reachable exactly once, decodes "
          "every key "
          "in every bucket, checks that revisions, versions and leases are consistent, and "
          "rebuilds the key index. "
          "A file without a trailer fails the check unless you pass --skip-hash-check. The "
          "exception is the "
          "database in a member's data directory, which never has a trailer.")
      .describe(
          "A running member's database is checked in place, without a lock or a copy. If the "
          "member commits during the check, only the pages of the tree are checked, and the report "
          "says so.")
      .describe(
          "For a backup archive, verify reads every object and reports each one that is corrupt or "
          "missing. "
          "It does not need the encryption key.")
      .argument("FILE", kFileOrArchiveHelp, &args->file, tool::Hint::kFile)
      .flag("--skip-hash-check", kSkipImageHelp, &args->skip_hash_check)
      .add(args->place.scratch_option())
      .example("Check each backup after saving it:", "snapctl verify backup.db || alert")
      .example("Check a compressed snapshot:", "gzip -dc backup.db.gz | snapctl verify -")
      .example("Check a stopped member's database:", "snapctl verify /var/lib/etcd/default")
      .exit_code(tool::kFoundWrong, "verify found corruption")
      .run([&session, args](tool::Console& c) { return verify(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
