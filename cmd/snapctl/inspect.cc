// status, hashkv, verify: what a snapshot is and whether it would restore.
#include <algorithm>
#include <ostream>

#include "archive_options.h"
#include "replayed_source.h"
#include "session.h"
#include "sources.h"
#include "truss/common/format.h"
#include "truss/common/log_text.h"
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
#include "truss/waltool/advice.h"
#include "truss/waltool/input_kind.h"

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

std::string db_of(Session& session, const std::string& path) {
  return snaptool::db_path_of(session.files, path).value_or(path);
}

using Members = std::optional<std::vector<cluster::Member>>;

/// A database does not store the ID of its cluster, so only its members identify the cluster.
void add_members(tool::Record& record, const Members& members) {
  if (!members) return;
  for (const cluster::Member& member : *members) {
    std::string text = cluster::id_text(member.id);
    if (member.started()) text += " " + member.name;
    if (!member.peer_urls.empty()) text += " " + member.peer_urls.front();
    record.show(member.is_learner ? "learner" : "member", text);
  }
  record.also("memberList", tool::each(*members, [](const cluster::Member& member) {
                return tool::Record()
                    .also("id", cluster::id_text(member.id))
                    .also("name", member.name)
                    .also("isLearner", member.is_learner)
                    .also("peerURLs", member.peer_urls);
              }));
}

const char* trailer_text(snaptool::Trailer trailer) {
  switch (trailer) {
    case snaptool::Trailer::kSkipped:
      return "not checked";
    case snaptool::Trailer::kAbsent:
      return "none";
    case snaptool::Trailer::kLost:
      return "not found, because the file has the wrong size";
    case snaptool::Trailer::kWrong:
      return "wrong";
    case snaptool::Trailer::kVerified:
      break;
  }
  return "verified";
}

tool::Cell hash_checked(snaptool::Trailer trailer) {
  return tool::shown_as(trailer == snaptool::Trailer::kVerified, trailer_text(trailer));
}

tool::Record status_record(const Session& session, const snaptool::Status& s,
                           bool skip_hash_check) {
  using enum snaptool::Trailer;
  const snaptool::Trailer unhashed = skip_hash_check ? kSkipped : kAbsent;
  tool::Record record;
  record.add("hash", "hash", tool::shown_as(s.hash, hex_text(s.hash)))
      .add("revision", "revision", s.revision)
      .add("total keys", "totalKey", s.total_keys)
      .also("totalSize", s.total_bytes)
      .add("live keys", "liveKeys", s.live_keys)
      .show("total size", size_text(s.total_bytes))
      .add("storage version", "version",
           tool::shown_as(s.version, s.version.empty() ? "before 3.6" : s.version))
      .add("sha256", "hashChecked", hash_checked(s.hashed ? kVerified : unhashed))
      .also("imageBytes", s.total_bytes);
  add_members(record, s.members);
  if (!s.members) record.show("members", "unknown, because a record is corrupt");
  add_damage(session, record);
  return record;
}

/// As etcdctl draws it: all to the right.
std::string status_table(const snaptool::Status& s) {
  const std::vector<std::string> titles = {"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"};
  const std::vector<std::string> cells = {hex_text(s.hash), std::to_string(s.revision),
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
  ReplayedSource source(session, args.file, console);
  const Result<> ready =
      source.plan(args.place.wal_dir).and_then([&] { return source.copy_to_scratch(args.place); });
  if (!ready)
    return report(console, about_file(session.files, ready.error(), db_of(session, args.file)));
  Bar bar(session, console, "checking");
  const snaptool::StatusOptions options{
      .check_hash = true, .any_size = args.skip_hash_check, .threads = session.processors};
  const auto got = snaptool::read_status(source.files(), source.path(), options, bar.sink());
  if (!got)
    return report(console, about_file(session.files, got.error(), db_of(session, args.file)));
  if (!got->has_key_bucket) {
    const std::string db = db_of(session, args.file);
    const Error problem{Code::kFailedPrecondition,
                        db + ": not an etcd database: it has no bucket named \"key\"", 0,
                        tool::suggest({"boltctl", "buckets", db})};
    return report(console, about_file(session.files, problem, db));
  }
  if (!got->hashed)
    tool::warn_of_ignored(
        console, "--check-hash",
        args.skip_hash_check ? "with --skip-hash-check" : "on a file without a SHA-256 checksum");
  source.warn();
  for (const std::string& fault : snaptool::meta_page_faults(session.files, args.file)) {
    if (session.damage.empty()) console.err << "snapctl: " << (session.damage = fault) << "\n";
  }
  console.out
      << (session.format() == tool::Format::kTable
              ? status_table(*got)
              : status_record(session, *got, args.skip_hash_check).render(session.format()));
  return exit_after_work(session);
}

Result<snaptool::HashKv> read_hash(Session& session, const InspectArguments& args,
                                   tool::Console& console) {
  // An archive is rejected here, because it does not keep the history that the hash covers.
  if (const auto db = snaptool::db_path_of(session.files, args.file); !db)
    return Unexpected(about_file(session.files, db.error(), args.file));
  const Source source{
      .name = args.file, .skip_hash_check = args.skip_hash_check, .files_only = true};
  TRUSS_ASSIGN(auto file, open_source(session, args.place, source, console));
  return file.if_unchanged(snaptool::hash_kv(file.tx(), args.revision))
      .transform_error(
          [&](const Error& error) { return about_file(session.files, error, file.path()); });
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

/// A fault may have hidden any figure, but JSON has a number in each field.
tool::Record figures_of(const snaptool::Inventory& found) {
  using tool::known_if;
  const bool opened = found.page_bytes > 0, counted = found.counts.has_value();
  const schema::RecordCounts counts = found.counts.value_or(schema::RecordCounts());
  const std::uint64_t bytes = opened ? found.image_bytes : 0;
  tool::Record record;
  record
      .add("image", "imageBytes", known_if(opened, tool::shown_as(bytes, binary_size_text(bytes))))
      .also("pageBytes", known_if(opened, found.page_bytes))
      .add("records", "records", known_if(counted, counts.records))
      .add("tombstones", "tombstones", known_if(counted, counts.tombstones))
      .also("keys", known_if(counted, counts.keys))
      .add("live keys", "liveKeys", known_if(counted, counts.live_keys))
      .add("leases", "leases", known_if(found.leases.has_value(), found.leases.value_or(0)))
      .add("members", "members",
           known_if(found.members.has_value(), found.members ? found.members->size() : 0))
      .add("revision", "revision", known_if(found.revision.has_value(), found.revision.value_or(0)))
      .add("compacted", "compactRevision",
           known_if(found.compact_revision.has_value(),
                    compaction_cell(found.compact_revision.value_or(-1))));
  record.also("unknown", record.unknown()).also("pageChecksums", found.page_checksums);
  add_members(record, found.members);
  return record;
}

/// Adds the figures, and names what the check has not covered.
void add_inventory(tool::Record& record, const snaptool::Inventory& found) {
  if (found.in_parts) {
    record.add("not checked", "checkedInParts", tool::shown_as(true, "records, freelist"));
    return;
  }
  const tool::Record figures = figures_of(found);
  record.also(figures);
  if (found.page_bytes > 0) record.show(figures);
  // The records of a truncated file are only counted.
  if (!found.counts || found.truncated) {
    record.add("not checked", "recordsChecked", tool::shown_as(false, "records"));
  } else if (!found.page_checksums && found.trailer != snaptool::Trailer::kVerified &&
             found.trailer != snaptool::Trailer::kWrong) {
    record.show("not checked", "values, because the pages have no checksums");
  }
}

tool::Record verify_record(const snaptool::Inventory& found, const std::vector<Fault>& faults,
                           const char* bad_verdict) {
  const auto listed = tool::each(faults, [](const Fault& fault) {
    return tool::Record()
        .also("place", fault.place)
        .also("what", fault.what)
        .line(fault.place + ": " + fault.what);
  });
  tool::Record record;
  record.list("", listed);
  if (found.faults > faults.size())
    record.line("... and " + std::to_string(found.faults - faults.size()) + " more");
  const bool sound = found.faults == 0;
  record.add("verdict", "sound", tool::shown_as(sound, sound ? "sound" : bad_verdict))
      .add("faults", "faults", found.faults)
      .add(found.in_parts ? "" : "sha256", "hashChecked", hash_checked(found.trailer));
  add_inventory(record, found);
  return record.also("found", listed);
}

/// What the file is if it never was a db of etcd.
std::optional<tool::OtherFile> other_than_etcds(Session& session, const std::string& path) {
  auto file = snaptool::DbFile::open(session.files, path);
  if (!file) return waltool::identify_input(session.files, path);
  if (!snaptool::is_another_programs(*file)) return std::nullopt;
  return tool::OtherFile{"is another program's bolt file, not an etcd database",
                         tool::command_line({"boltctl", "check", path})};
}

struct WalFinding {
  /// Why the other commands reject the directory although its database is sound by itself.
  std::string fault{};
  std::uint64_t later_entries = 0;  ///< those that they apply to the database
};

/// Checks the stopped member's directory `dir`. A missing WAL is no fault of the files that exist.
Result<WalFinding> check_against_wal(FileSystem& fs, const std::string& dir, bool has_checksums) {
  using enum waltool::Depth;
  // Without page checksums, only the WAL can reveal a changed value.
  const auto tail = waltool::read_tail(fs, dir, "", has_checksums ? kFiles : kDatabase);
  if (tail) {
    const auto& plan = tail->plan;
    return WalFinding{plan.problem,
                      std::max(plan.last, plan.applied).value() - plan.applied.value()};
  }
  if (tail.error().code == Code::kNotFound) return WalFinding();
  if (tail.error().code == Code::kCorruption) return WalFinding{tail.error().message};
  return Unexpected(tail.error());
}

int verify(Session& session, const InspectArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.file}, console);
  if (archive::names_archive(session.files, args.file))
    return archive_verify(session, args.file, console);
  if (names_data_dir(session, args.file))
    tool::warn_of_ignored(console, "--scratch", "without a backup archive or piped input");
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
                             "; `boltctl check` checks a running member's database in place";
    tool::add_suggestion(found.error(), tool::suggest({"boltctl", "check", args.file}));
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
  std::uint64_t later_entries = 0;
  // A salvage neither removes a key without its lease nor fills a gap in an intact file.
  using enum schema::FaultKind;
  const auto other = found->faults > 0 ? other_than_etcds(session, db) : std::nullopt;
  if (found->faults == 0 && !found->running && names_data_dir(session, args.file)) {
    const auto wal = check_against_wal(session.files, args.file, found->page_checksums);
    if (!wal) return report(console, wal.error());
    if (wal->fault.empty()) {
      later_entries = wal->later_entries;
    } else {
      faults = {{args.file, wal->fault}};
      next = tool::command_line({"walctl", "fsck", args.file});
      found->faults = 1;
      found->kinds = {kInvalid};
    }
  }
  if (other) {
    faults = {{db, other->what}};
    found->faults = 1;
    found->kinds = {kUnreadable};
  }
  const bool only_leases = found->has_only({kMissingLease});
  const bool only_gaps = !only_leases && found->trailer == snaptool::Trailer::kVerified &&
                         found->has_only({kMissingRevisions, kMissingVersion, kMissingLease});
  const bool only_trailer = !other && found->lacks_only_trailer;
  if (other) {
    next = other->next;
  } else if (only_trailer) {
    next = tool::command_line(tool::typed_with({"--skip-hash-check"}));
  } else if (only_leases) {
    next = tool::command_line({"etcdctl", "del", "--", found->key_without_lease});
  } else if (only_gaps) {
    next = tool::command_line({"snapctl", "restore", "--help"});
  } else if (found->faults > 0 && next.empty()) {
    next = waltool::advice_for_corrupt_file(session.files, db).next;
  }
  const char* verdict = only_trailer               ? "unverified"
                        : only_gaps || only_leases ? "inconsistent"
                                                   : "damaged";
  tool::Record record = verify_record(*found, faults, other ? "no snapshot" : verdict);
  if (later_entries > 0)
    record.prose("These figures describe only the database file. Entries that the WAL adds: " +
                 std::to_string(later_entries) + ". `snapctl status` includes their writes.");
  if (only_gaps)
    record.verbatim(
        "Every record is readable, but the history has gaps, as after a salvage that\n"
        "lost records. `snapctl restore` does not reject such gaps, so restored keys\n"
        "may be missing or wrong, and deleted keys may exist again. No repair can\n"
        "fill the gaps, so restore this file only if there is no better backup.\n");
  if (only_leases)
    record.verbatim(
        "The file can be restored, but a key whose lease is missing never expires.\n"
        "Delete each such key in the running cluster, or after the restore.\n");
  console.out << record.next(next).render(session.format());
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
          "3.6 does. Unlike etcd's tools, the command verifies the SHA-256 trailer and the page "
          "checksums. It also lists the members, which identify the cluster. Only `snapctl verify` "
          "checks that the records are consistent.")
      .describe(
          "For a backup archive, status shows the period that can be restored and the age of the "
          "newest data.")
      .argument("FILE", kFileOrArchiveHelp, &args->file, tool::Hint::kFile)
      .flag(
          "--check-hash",
          "warn if the file has no SHA-256 checksum; a checksum is verified even without this flag",
          &args->check_hash)
      .flag("--skip-hash-check",
            "do not verify the SHA-256 checksum, and read the snapshot even if it is truncated or "
            "has extra bytes at its end",
            &args->skip_hash_check)
      .parsed("--max-age", "PERIOD",
              "exit with code 1 if the backup archive was last updated longer ago than this, or if "
              "its last update is dated in the future",
              [args](const std::string& text) {
                return archive::parse_period(text).transform(
                    [&](Duration age) { args->max_age = age; });
              })
      .exit_code(tool::kFoundWrong,
                 "status: the backup archive has a problem or is older than --max-age")
      .add(args->place.scratch_option())
      .add(args->place.wal_dir_option())
      .example("Print the status as a table:", "snapctl status backup.db -o table")
      .example("Get the revision in a script:", "snapctl status backup.db -o json | jq .revision")
      .run([&session, args](tool::Console& c) { return status(session, *args, c); });
  root.command("hashkv", "compute the HashKV result that a member with this database would return")
      .argument("FILE", kFileHelp, &args->file, tool::Hint::kFile)
      .option("--rev", "REVISION", "hash the keys up to this revision; 0 means the newest",
              &args->revision)
      .flag("--skip-hash-check", kSkipImageHelp, &args->skip_hash_check)
      .add(args->place.scratch_option())
      .add(args->place.wal_dir_option())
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
          "database in a member's data directory, which never has a trailer. In the directory of a "
          "stopped member, the database must also fit the WAL, and the WAL must have all later "
          "writes.")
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
