// `boltctl salvage`. run_salvage() works in these steps:
// 1. salvage() copies all readable pairs into a new file. It fills a "gap" (the keys below a lost
//    page) from "orphans", which are leaf pages that the tree no longer references.
// 2. For an etcd database, salvage_history() replays the WAL into that file ("refill") and finds
//    the revisions that are still missing. Salvaged::missing is set for every etcd database.
// 3. Unless the input is replaced in place, seal() turns an etcd database into a snapshot.
// 4. A result that may lack records gets a mark, which `walctl repair --backup` reads.
// report_of() and the add_*() functions describe the result.

#include <algorithm>
#include <string>

#include "output_file.h"
#include "session.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/unused_space.h"
#include "truss/bolttool/salvage_history.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/file_system.h"
#include "truss/common/join.h"
#include "truss/datadir/database_owner.h"
#include "truss/schema/history.h"
#include "truss/snap/image.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/size_option.h"
#include "truss/wal/segment.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/salvage_mark.h"
#include "truss/waltool/wal_tail.h"

namespace truss::boltctl {
namespace {

/// Cuts off the unused end, and appends the SHA-256 hash that turns a database file into a
/// snapshot.
Result<> seal(File& image) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(image));
  TRUSS_ASSIGN(const auto choice, bolt::choose_meta(head, "the salvaged file"));
  const std::uint64_t size = choice.meta.high_water * choice.meta.page_size;
  TRUSS_TRY(image.truncate(size));
  // A compaction among the replayed WAL entries may have left deleted data in free pages.
  const Result<bool> erased = bolt::erase_unused_space(image, "the salvaged file");
  if (!erased && erased.error().code != Code::kCorruption) return Unexpected(erased.error());
  return snap::write_image_hash(image, size).transform([](const snap::ImageHash&) {});
}

struct SalvageArguments {
  std::string file;
  std::string wal_dir;
  OutputFile out;
  bool no_stale = false;
  std::uint64_t page_size = 0;
};

std::string keys_text(const AffectedKeys& keys) {
  constexpr std::size_t kNamed = 100;
  std::string out;
  std::size_t shown = 0;
  for (auto key = keys.named.begin(); key != keys.named.end() && shown++ < kNamed; ++key)
    out += " " + truss::quoted(*key);
  if (keys.named.size() > kNamed) out += " ... (-o json lists all)";
  if (!keys.unknown.empty())
    return "unknown, because " + keys.unknown + (out.empty() ? "" : "; they include" + out);
  return out.empty() ? "none" : std::to_string(keys.named.size()) + ":" + out;
}

void add_findings(tool::Record& record, const Salvaged& salvaged) {
  constexpr const char* kHashNames[] = {"none", "valid", "wrong"};
  const AffectedKeys keys = salvaged.affected_keys();
  record.also("hash", kHashNames[static_cast<int>(salvaged.hash)])
      .show("keys that may be affected", keys_text(keys))
      .lines("damage", salvaged.damage)
      .also("affectedKeys", tool::Cell::of_keys({keys.named.begin(), keys.named.end()}))
      .also("affectedKeysUnknown", !keys.unknown.empty())
      .also("affectedKeysReason", keys.unknown);
}

/// Adds the replayed WAL entries, and the revisions that are still missing, to the report.
void add_history(tool::Record& record, const Salvaged& salvaged) {
  if (!salvaged.missing) return;
  const waltool::Refill& refilled = salvaged.refilled;
  const std::uint64_t first = refilled.first.value(), through = refilled.last.value();
  const char* const reason =
      first > 0 ? "reason other entries were not replayed" : "reason the WAL was not replayed";
  if (first > 0)
    record.show("entries replayed from the WAL",
                std::to_string(first) + " to " + std::to_string(through));
  record.also("refilledFrom", first)
      .also("refilledThrough", through)
      .add(refilled.why_not.empty() ? "" : reason, "notRefilled", refilled.why_not)
      .also("missingRevisions",
            tool::Cell::of_each(salvaged.missing->revisions, [](const auto& range) {
              const auto& [from, to] = range;
              return std::vector{from, to};
            }));
  std::string missing = waltool::revision_ranges_text(salvaged.missing->revisions);
  const std::int64_t last = salvaged.last_known();
  if (salvaged.end_unknown()) {
    record.also("unknownAfter", last);
    if (salvaged.missing->revisions.empty()) missing += " in the recovered range";
    missing +=
        "; any revisions after " + std::to_string(last) +
        (salvaged.is_replay_in_doubt() ? " may be missing or differ from the original ones, "
                                         "because the WAL was replayed without the lost records"
                                       : " are unknown");
    if (salvaged.report.named_revision > last)
      missing += " (the database reached at least revision " +
                 std::to_string(salvaged.report.named_revision) + ")";
  }
  const auto& keys = salvaged.missing->keys;
  record.show("revisions missing", missing)
      .also("keysLackingVersions", tool::Cell::of_keys({keys.begin(), keys.end()}))
      .also("keyCount", salvaged.missing->key_count);
}

tool::Record summary(const Salvaged& salvaged) {
  const SalvageReport& r = salvaged.report;
  tool::Record record;
  record.add("pairs written", "pairs", r.pairs)
      .add("buckets written", "buckets", r.buckets)
      .add("intact pages", "soundPages", r.sound_pages)
      .add("corrupt pages partly read", "mendedPages", r.mended_pages)
      .add("elements lost in corrupt pages", "lostElements", r.lost_elements)
      .add("gaps left unfilled", "openGaps", r.open_gaps)
      .add("orphan pages used", "orphanPages", r.orphan_pages)
      .add("pairs from orphan pages (may be stale)", "orphanPairs", r.orphan_pairs)
      .add("orphan keys with conflicting values", "conflicts", r.conflicts)
      .add("orphan pages not used", "unusedOrphans", r.unused_orphans)
      .add("intact", "whole", salvaged.intact());
  return record;
}

/// Returns the command that renames a recovered bucket, whose real name only the user knows, or an
/// empty string if there is none. `apart` lists the buckets made for pairs of unknown origin.
/// `guessed` lists top-level buckets that no meta page confirms, which matters only outside etcd.
std::string rename_command(const Salvaged& salvaged) {
  const SalvageReport& r = salvaged.report;
  if (r.apart.empty() && (r.guessed.empty() || salvaged.missing)) return {};
  std::string bucket = r.apart.empty() ? tool::printable(r.guessed.front()) : r.apart.back().bucket;
  if (!r.apart.empty() && r.apart.back().by_page) bucket += "/PAGE";
  return tool::command_line({"boltctl", "surgery", "rename-bucket",
                             salvaged.made.empty() ? "FILE" : salvaged.made, "--bucket", bucket,
                             "--as", "NAME", "--in-place"});
}

/// Adds the buckets whose names had to be guessed, and those that hold pairs of unknown origin.
void add_guesses(tool::Record& record, const Salvaged& salvaged) {
  const SalvageReport& r = salvaged.report;
  const std::vector<std::string> guessed = tool::each(r.guessed, tool::printable);
  if (r.homeless) {
    record.line("no valid root bucket was found" +
                (guessed.empty() ? ""
                                 : "; boltctl had to guess these top-level buckets: " +
                                       join_words(guessed, " ")));
  }
  record.also("guessedBuckets", guessed)
      .list(
          "apart", tool::each(r.apart, [](const auto& apart) {
            return tool::Record()
                .also("bucket", apart.bucket)
                .also("pairs", apart.pairs)
                .also("byPage", apart.by_page)
                .line("bucket " + apart.bucket + ": " + std::to_string(apart.pairs) +
                      " key-value pairs of unknown origin" +
                      (apart.by_page ? ", in one nested bucket per page" : "") +
                      "; their original bucket cannot be determined, and they may be deleted data");
          }));
  const std::string rename = rename_command(salvaged);
  if (!rename.empty()) record.line("to rename a recovered bucket: " + rename);
  record.also("rename", rename);
}

tool::Record report_of(const Salvaged& salvaged, const waltool::Advice& advice) {
  const SalvageReport& r = salvaged.report;
  const auto notes = tool::each(r.notes, [](const auto& note) {
    return tool::Record()
        .also("page", note.page)
        .also("bucket", note.bucket)
        .also("what", note.what)
        .line("page " + std::to_string(note.page) +
              (note.bucket.empty() ? "" : ", bucket " + note.bucket) + ": " + note.what);
  });
  tool::Record record = summary(salvaged);
  add_history(record, salvaged);
  add_findings(record, salvaged);
  record.list("", notes);
  if (r.notes_left_out > 0) record.line("... and " + std::to_string(r.notes_left_out) + " more");
  add_guesses(record, salvaged);
  return record.also("notes", notes)
      .also("notesLeftOut", r.notes_left_out)
      .also("homeless", r.homeless)
      .also("advice", join_words(advice.notes, "\n"))
      .also("next", advice.next)
      .verbatim(advice.lines());
}

/// Returns the advice after a salvage, or none after a dry run, which leaves `made` empty. A
/// database that was replaced in place is "unjudged": only `walctl fsck` can tell whether it needs
/// a repair.
waltool::Advice next_of(Session& session, const SalvageArguments& arguments,
                        const Salvaged& salvaged) {
  const std::string& made = salvaged.made;
  if (made.empty()) return {};
  if (!salvaged.missing) {
    if (rename_command(salvaged).empty()) return {};
    return {.next = tool::command_line({"boltctl", "buckets", made})};
  }
  const auto finding =
      arguments.out.in_place ? waltool::Finding::kUnjudged : waltool::Finding::kSalvaged;
  return waltool::advise(
      waltool::situation_of(session.files, {arguments.file, arguments.wal_dir}, finding, made));
}

/// Returns a warning if the member's WAL may hold writes that the file `made` lacks.
std::string entries_left_out(Session& session, const SalvageArguments& arguments,
                             const Salvaged& salvaged, const std::string& made) {
  const std::string db = tool::db_of(session.files, arguments.file).value_or("");
  if (db.empty() || arguments.out.in_place || !arguments.wal_dir.empty()) return {};
  const auto result = waltool::read_db(session.files, made);
  if (!result) return {};
  const std::string warning =
      waltool::warning_of_newer_entries(session.files, db, result->meta.consistent_index);
  if (warning.empty()) {
    if (!waltool::lacks_wal(session.files, arguments.file)) return {};
    return "the directory has no WAL, so acknowledged writes may be missing; pass --wal-dir, or to "
           "use the database alone, name " +
           db;
  }
  return warning + (salvaged.has_log ? "; `walctl log` lists them" : "; pass --wal-dir");
}

Result<int> run_salvage(Session& session, const SalvageArguments& arguments,
                        tool::Console& console) {
  if (arguments.page_size != 0 && !bolt::readable_page_size(arguments.page_size))
    return fail(Code::kInvalidArgument, "--page-size must be a power of two from 1 KiB to 16 MiB");
  if (!arguments.wal_dir.empty()) TRUSS_TRY(wal::list_segments(session.files, arguments.wal_dir));
  Salvaged salvaged;
  const auto write = [&](const std::string& path, Replacement& result) -> Result<> {
    salvaged = {};
    {
      TRUSS_ASSIGN(const Image image,
                   Image::open(session.files, path,
                               {.pages_only = true,
                                .page_size = static_cast<std::uint32_t>(arguments.page_size)}));
      tool::Progress progress(console, session.clock, !session.output.no_progress, "salvaging",
                              image.file_bytes());
      SalvageOptions options;
      options.stale = !arguments.no_stale;
      options.progress = [&](std::uint64_t pages) { progress.update(pages * image.page_size()); };
      TRUSS_ASSIGN(salvaged.report, salvage(image, result.file(), result.path(), options));
      if (image.moved_on()) return Unexpected(moved_on(path));
    }
    const std::string owned = datadir::owner_of_database(session.files, path).db;
    // lend() lets salvage_history() open and lock the temporary file by its path.
    TRUSS_TRY(result.lend([&](const std::string& made) {
      return salvage_history(
          session.temporaries,
          {owned.empty() ? path : owned, arguments.wal_dir, made, arguments.out.in_place,
           session.files.stat(arguments.file).value_or(FileInfo()).directory},
          salvaged);
    }));
    if (!arguments.out.in_place && salvaged.missing) TRUSS_TRY(seal(result.file()));
    if (!salvaged.may_lack_records()) return {};
    const std::uint64_t revisions =
        salvaged.missing ? waltool::count_revisions(salvaged.missing->revisions) : 0;
    return waltool::write_salvage_mark(result.file(), waltool::SalvageMark{revisions});
  };
  std::string left_out;
  if (arguments.out.dry_run) {
    TRUSS_ASSIGN(const Replacement scratch,
                 write_scratch(session, console, arguments.file, arguments.out, write));
    left_out = entries_left_out(session, arguments, salvaged, scratch.path());
  } else {
    TRUSS_ASSIGN(const Written written,
                 write_output(session, console, arguments.file, arguments.out, write));
    salvaged.made = written.path;
    console.err << "boltctl: wrote " << written.path << "\n";
    left_out = entries_left_out(session, arguments, salvaged, written.path);
    if (salvaged.missing && !salvaged.intact() &&
        (salvaged.end_unknown() || !salvaged.missing->revisions.empty())) {
      console.err << "boltctl: keep this report, because the new file is well-formed, and later "
                     "checks may not detect that it lacks data\n";
    }
    if (arguments.out.in_place && salvaged.missing && !salvaged.report.whole()) {
      console.err << "boltctl: if the salvage lost the newest revisions, a member on this file "
                     "reuses them. Replace the member if its cluster is healthy; otherwise start "
                     "it once with --force-new-cluster "
                  << cluster::kRevisionBumpFlags << "\n";
    }
  }
  if (!left_out.empty()) console.err << "boltctl: " << arguments.file << ": " << left_out << "\n";
  const bool mismatch = salvaged.refilled.first.value() > 0 && !salvaged.refilled.mismatch.empty();
  if (mismatch) {
    console.err << "boltctl: warning: " << salvaged.refilled.mismatch
                << ". The WAL was replayed, because corruption can have the same effect. If the "
                   "files come from different clusters, salvage a copy of the original database "
                   "outside the data directory\n";
  }
  if (salvaged.refilled.keys_in_doubt > 0) {
    console.err
        << "boltctl: warning: the WAL has supplied " << salvaged.refilled.keys_in_doubt
        << " keys of the missing revisions. If one of them was deleted before the last compaction, "
           "for example by an unreadable entry, that key may exist again\n";
  }
  console.out
      << report_of(salvaged, next_of(session, arguments, salvaged)).render(session.format());
  // Naming the database file accepts that a WAL which was not found is left out.
  const bool is_alone =
      !salvaged.has_log && !session.files.stat(arguments.file).value_or(FileInfo()).directory;
  const bool in_doubt =
      (!left_out.empty() && !is_alone) || mismatch || salvaged.refilled.keys_in_doubt > 0;
  return salvaged.intact() && !in_doubt ? tool::kFine : tool::kFoundWrong;
}

}  // namespace

void add_salvage(tool::Command& root, Session& session) {
  auto arguments = std::make_shared<SalvageArguments>();
  tool::Command& command =
      root.command("salvage", "recover the readable data of a corrupt file into a new file");
  command
      .describe(
          "Copies all readable keys, including the intact keys of corrupt pages. If a page is "
          "unreadable, salvage looks for its keys in orphan pages, which are leaf pages that the "
          "B+tree no longer references. Orphan pages may hold outdated data. If the bucket of a "
          "page cannot be determined, its keys go into the buckets lost+found and "
          "lost+found-trees; see `boltctl surgery rename-bucket`. Exits with 0 if the file was "
          "intact and with 1 if the report lists corruption, losses, a wrong snapshot hash or WAL "
          "entries that could not be replayed. The report names the keys that may be lost, "
          "outdated or resurrected, or says that they are unknown.")
      .describe(
          "If FILE is an etcd database in its member's data directory, salvage also replays the "
          "entries that are still in the WAL, and reports the revisions that remain missing. With "
          "--to, a salvaged etcd database is written as a snapshot that `snapctl restore` accepts.")
      .argument("FILE", "bolt file or data directory", &arguments->file, tool::Hint::kFile);
  arguments->out.add_to(command);
  command
      .option(
          "--wal-dir", "DIR",
          "replay the WAL from this directory instead of member/wal or wal in the data directory",
          &arguments->wal_dir, tool::Hint::kFolder)
      .flag("--no-stale",
            "do not recover missing keys from unreferenced pages, which may hold outdated data",
            &arguments->no_stale)
      .add(tool::size_option(
          "--page-size", "BYTES",
          "page size, in bytes, to assume if both meta pages are corrupt; the default, 0, "
          "detects the page size from the file",
          &arguments->page_size))
      .example("Recover data from a database that makes etcd panic:",
               "boltctl salvage member/snap/db --to salvaged.db")
      .run([&session, arguments](tool::Console& console) {
        auto code = run_salvage(session, *arguments, console);
        return code ? *code
                    : failed(session, console, code.error(), arguments->file, arguments->wal_dir,
                             waltool::Finding::kUnsalvageable);
      });
}

}  // namespace truss::boltctl
