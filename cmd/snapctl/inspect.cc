// status, hashkv, verify: what a snapshot is and whether it would restore.
#include <algorithm>
#include <ostream>

#include "archive_options.h"
#include "replayed_source.h"
#include "session.h"
#include "sources.h"
#include "truss/common/format.h"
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
#include "truss/waltool/input_kind.h"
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

std::string db_of(Session& session, const std::string& path) {
  return snaptool::db_path_of(session.files, path).value_or(path);
}

using Members = std::optional<std::vector<cluster::Member>>;

/// A database does not store the ID of its cluster, so only its members identify the cluster.
void add_members(tool::Record& record, const Members& members) {
  if (!members) return;
  for (const cluster::Member& member : *members) {
    std::string text = cluster::id_text(member.id);
    if (member.started()) text += " " + visible_text(member.name);
    if (!member.peer_urls.empty()) text += " " + visible_text(member.peer_urls.front());
    record.add(member.is_learner ? "learner" : "member", "", text);
  }
}

void write_members(tool::JsonWriter& json, const Members& members) {
  if (!members) return;
  json.key("memberList").begin_array();
  for (const cluster::Member& member : *members) {
    json.begin_object().field("id", cluster::id_text(member.id)).field("name", member.name);
    json.field("isLearner", member.is_learner).key("peerURLs").begin_array();
    for (const std::string& url : member.peer_urls) json.value(url);
    json.end_array().end_object();
  }
  json.end_array();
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

std::string status_text(const Session& session, const snaptool::Status& s, bool skip_hash_check) {
  using enum snaptool::Trailer;
  tool::Record record;
  record.add("hash", "hash", hex_text(s.hash))
      .add("revision", "revision", s.revision)
      .add("total keys", "totalKey", s.total_keys)
      .add("live keys", "liveKeys", s.live_keys)
      .add("total size", "totalSize", size_text(s.total_bytes))
      .add("storage version", "version", s.version.empty() ? "before 3.6" : s.version)
      .add("sha256", "sha256",
           trailer_text(s.hashed          ? kVerified
                        : skip_hash_check ? kSkipped
                                          : kAbsent));
  add_members(record, s.members);
  if (!s.members) record.add("members", "", std::string("unknown, because a record is corrupt"));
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
    write_members(json, s.members);
    if (!session.damage.empty()) json.field("damage", session.damage);
  });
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
  switch (session.format()) {
    case tool::Format::kText:
      console.out << status_text(session, *got, args.skip_hash_check);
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
  if (const auto db = snaptool::db_path_of(session.files, args.file); !db)
    return Unexpected(about_file(session.files, db.error(), args.file));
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

/// A figure of the report. A fault may have hidden its value.
struct Figure {
  const char* title;  ///< empty if only JSON has the figure
  const char* key;
  std::optional<std::int64_t> value;
  std::int64_t placeholder = 0;  ///< JSON has always had a number in each field
};

std::vector<Figure> figures_of(const snaptool::Inventory& found) {
  const auto known = [](bool is_known, std::uint64_t number) {
    return is_known ? std::optional(static_cast<std::int64_t>(number)) : std::nullopt;
  };
  const bool opened = found.page_bytes > 0, counted = found.counts.has_value();
  const schema::RecordCounts counts = found.counts.value_or(schema::RecordCounts());
  return {{"", "imageBytes", known(opened, found.image_bytes)},
          {"", "pageBytes", known(opened, found.page_bytes)},
          {"records", "records", known(counted, counts.records)},
          {"tombstones", "tombstones", known(counted, counts.tombstones)},
          {"", "keys", known(counted, counts.keys)},
          {"live keys", "liveKeys", known(counted, counts.live_keys)},
          {"leases", "leases", known(found.leases.has_value(), found.leases.value_or(0))},
          {"members", "members",
           known(found.members.has_value(), found.members ? found.members->size() : 0)},
          {"revision", "revision", found.revision},
          {"", "compactRevision", found.compact_revision, -1}};
}

/// The records of a truncated file are only counted.
bool checked_records(const snaptool::Inventory& found) { return found.counts && !found.truncated; }

void write_figures(tool::JsonWriter& json, const snaptool::Inventory& found) {
  const std::vector<Figure> figures = figures_of(found);
  for (const Figure& figure : figures)
    json.field(figure.key, figure.value.value_or(figure.placeholder));
  json.key("unknown").begin_array();
  for (const Figure& figure : figures) {
    if (!figure.value) json.value(figure.key);
  }
  json.end_array().field("pageChecksums", found.page_checksums);
  write_members(json, found.members);
  if (!checked_records(found)) json.field("recordsChecked", false);
}

void write_json(std::ostream& out, const snaptool::Inventory& found,
                const std::vector<Fault>& faults, const std::string& next) {
  out << json_line([&](tool::JsonWriter& json) {
    json.field("sound", found.faults == 0)
        .field("faults", found.faults)
        .field("hashChecked", found.trailer == snaptool::Trailer::kVerified);
    if (found.in_parts) {
      json.field("checkedInParts", true);
    } else {
      write_figures(json, found);
    }
    json.key("found").begin_array();
    for (const Fault& fault : faults) {
      json.begin_object().field("place", fault.place).field("what", fault.what).end_object();
    }
    json.end_array().field("next", next);
  });
}

void add_figures(tool::Record& record, const snaptool::Inventory& found) {
  const std::string unknown = "unknown";
  record.add("image", "", binary_size_text(found.image_bytes));
  for (const Figure& figure : figures_of(found))
    record.add(figure.title, "", figure.value ? std::to_string(*figure.value) : unknown);
  record.add("compacted", "",
             found.compact_revision ? compaction_text(*found.compact_revision) : unknown);
  add_members(record, found.members);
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
  if (found.in_parts) {
    record.add("not checked", "notChecked", "records, freelist");
  } else {
    record.add("sha256", "hashChecked", trailer_text(found.trailer));
    if (found.page_bytes > 0) add_figures(record, found);
    if (!checked_records(found)) {
      record.add("not checked", "notChecked", "records");
    } else if (!found.page_checksums && found.trailer != snaptool::Trailer::kVerified &&
               found.trailer != snaptool::Trailer::kWrong) {
      record.add("not checked", "notChecked", "values, because the pages have no checksums");
    }
  }
  out << record.render(format);
}

/// What the file is if it never was a db of etcd.
std::optional<tool::OtherFile> other_than_etcds(Session& session, const std::string& path) {
  auto file = snaptool::DbFile::open(session.files, path);
  if (!file) return waltool::identify_input(session.files, path);
  if (!snaptool::is_another_programs(*file)) return std::nullopt;
  return tool::OtherFile{"is another program's bolt file, not an etcd database",
                         tool::command_line({"boltctl", "check", path})};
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
  // A salvage neither removes a key without its lease nor fills a gap in an intact file.
  using enum schema::FaultKind;
  const auto other = found->faults > 0 ? other_than_etcds(session, db) : std::nullopt;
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
  } else if (found->faults > 0) {
    next = waltool::advice_for_corrupt_file(session.files, db).next;
  }
  if (session.json()) {
    write_json(console.out, *found, faults, next);
  } else {
    const char* verdict = only_trailer               ? "unverified"
                          : only_gaps || only_leases ? "inconsistent"
                                                     : "damaged";
    write_text(console.out, session.format(), *found, faults, other ? "no snapshot" : verdict);
    if (only_gaps)
      console.out << "Every record is readable, but the history has gaps, as after a salvage that\n"
                     "lost records. `snapctl restore` does not reject such gaps, so restored keys\n"
                     "may be missing or wrong, and deleted keys may exist again. No repair can\n"
                     "fill the gaps, so restore this file only if there is no better backup.\n";
    if (only_leases)
      console.out << "The file can be restored, but a key whose lease is missing never expires.\n"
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
                return archive::parse_period(text).map([&](Duration age) { args->max_age = age; });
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
