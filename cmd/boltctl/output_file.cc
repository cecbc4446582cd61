// write_output() creates the result of a command that changes a file:
// 1. result_name() checks the destination, and lock_source() locks the input.
// 2. The command writes into a temporary Replacement. It runs again if the input changes meanwhile.
// 3. With --in-place, the input is kept as FILE.original.
// 4. The temporary file is renamed into place.

#include "output_file.h"

#include "truss/bolt/meta_pages.h"
#include "truss/common/own_files.h"
#include "truss/datadir/database_owner.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/output_path.h"
#include "truss/waltool/salvage_mark.h"
#include "truss/waltool/wal_tail.h"

namespace truss::boltctl {
namespace {

constexpr const char* kOriginal = ".original";
constexpr const char* kTemporary = ".boltctl-tmp";
constexpr int kReadAttempts = 4;

/// Preserves `from` under the name `to` with a hard link, which survives when `from` is replaced.
/// If linking fails, copies the file and renames the copy into place, so that `to` is either
/// complete or absent.
Result<> keep_original(Session& session, const std::string& from, const std::string& to) {
  if (session.environment.link && session.environment.link(from, to))
    return session.files.sync_dir(parent_path(to));
  TRUSS_ASSIGN(Replacement copy, Replacement::begin(session.files, to));
  TRUSS_TRY(copy_file(session.files, from, copy.file()));
  return copy.commit(from, session.environment.keep_owner);
}

bool is_same(const Session& session, const std::string& a, const std::string& b) {
  const auto& same_file = session.environment.same_file;
  return a == b || (same_file && same_file(a, b));
}

Result<std::string> result_name(Session& session, const std::string& source,
                                const OutputFile& out) {
  if (out.in_place == !out.to.empty()) {
    return fail(
        Code::kFailedPrecondition,
        "specify exactly one destination: --in-place to replace " + source + ", or --to FILE",
        tool::retry_with({"--in-place"}));
  }
  if (out.in_place) {
    if (!out.discard && exists(session.files, source + kOriginal)) {
      return fail(Code::kFailedPrecondition,
                  source + kOriginal +
                      " already exists, and --in-place would keep the old file under that name: "
                      "move the existing file elsewhere, or use --discard-original",
                  tool::retry_with({"--discard-original"}));
    }
    return source;
  }
  if (out.to == "-")
    return fail(Code::kInvalidArgument,
                "--to needs a file name, because the result is not written sequentially");
  const auto existing = session.files.stat(out.to);
  if (existing && existing->directory) {
    return fail(Code::kFailedPrecondition, out.to + " is a directory: --to needs a file name",
                tool::suggest(tool::typed_with({"--to", join_path(out.to, "new.db")})));
  }
  if (existing && is_same(session, source, out.to)) {
    return fail(Code::kFailedPrecondition,
                out.to +
                    " is the input file: choose another name, or use --in-place, which keeps a "
                    "copy of the original",
                tool::suggest(tool::typed_with({"--to", out.to + ".new"})));
  }
  TRUSS_TRY(waltool::check_output_path(session.files, out.to, {source}, kTemporary));
  if (existing && !out.force) {
    return fail(Code::kFailedPrecondition, out.to + " already exists: use --force to overwrite it",
                tool::retry_with({"--force"}));
  }
  return out.to;
}

Unexpected in_use(const std::string& path) {
  return fail(Code::kUnavailable,
              "bolt " + path + ": in use" + tool::held_by(path) +
                  ": stop that process first, or write to another file with --to FILE",
              tool::suggest_stop(path));
}

/// Creates the temporary file for `target`. An error names `target`.
Result<Replacement> begin_output(Session& session, const std::string& target) {
  auto result = Replacement::begin(session.files, target);
  if (result) return result;
  return Unexpected(
      waltool::without_temporary(result.error(), target + kTemporary, target, target));
}

/// Opens the source file. If the file is to be replaced, it stays locked until it is closed.
Result<std::unique_ptr<File>> lock_source(Session& session, tool::Console& console,
                                          const std::string& path, bool to_replace) {
  TRUSS_ASSIGN(auto file, session.files.open(path, {.write = to_replace}));
  const auto locked = file->try_lock(LockKind::kFlock, to_replace);
  if (locked || (!to_replace && bolt::has_no_locks(locked.error()))) return file;
  if (locked.error().code != Code::kUnavailable) return Unexpected(locked.error());
  if (to_replace) return in_use(path);
  console.err << "boltctl: " << path << ": the file is being written" << tool::held_by(path)
              << "; reading its last commit, which may lack the latest writes\n";
  return file;
}

/// A copy of an incomplete salvage is incomplete too.
Result<> keep_salvage_mark(File& source, File& result) {
  // A salvage must still work if the start of its input is unreadable.
  const auto mark = waltool::read_salvage_mark(source).value_or(std::nullopt);
  return mark ? waltool::write_salvage_mark(result, mark) : Result<>();
}

/// Runs `write` up to `tries` times, until the source does not change during a run. The result or
/// error of a run during which the source changed is discarded.
Result<> write_from_unchanged_source(File& source, const std::string& path, int tries,
                                     const std::string& target, Replacement& result,
                                     const Write& write) {
  for (; tries > 0; --tries) {
    TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(source));
    Result<> done = write(path, result);
    if (done) done = keep_salvage_mark(source, result.file());
    if (!done)
      done = Unexpected(waltool::without_temporary(done.error(), result.path(), path, target));
    if (!watch.moved_on()) return done;
    // A retry cannot help after an I/O error.
    if (!done && done.error().sys_errno != 0) return done;
    TRUSS_TRY(result.file().truncate(0));
  }
  return Unexpected(moved_on(path));
}

/// Wraps `keep_owner` to ignore permission errors: a user who may not change file ownership gets a
/// copy that they own.
Replacement::KeepOwner where_allowed(const Replacement::KeepOwner& keep_owner) {
  return [&keep_owner](const std::string& from, const std::string& to) {
    const Result<> kept = keep_owner ? keep_owner(from, to) : Result<>();
    return kept || kept.error().code == Code::kPermissionDenied ? Result<>() : kept;
  };
}

/// Returns the file to read. Replacing a link to a member's database would not change that
/// database.
Result<std::string> source_path(Session& session, const std::string& source,
                                const OutputFile& out) {
  TRUSS_ASSIGN(const std::string path, tool::db_of(session.files, source));
  const std::string owned = out.in_place ? datadir::owner_of_database(session.files, path).db : "";
  return owned.empty() ? path : owned;
}

}  // namespace

void OutputFile::add_to(tool::Command& command) {
  command
      .option("--to", "FILE", "write the result to this new file and leave the input unchanged",
              &to, tool::Hint::kFile)
      .flag("--force", "overwrite the output file (--to) if it already exists", &force)
      .flag("--in-place",
            "replace the input file atomically, and keep the old one as FILE.original", &in_place)
      .flag("--discard-original",
            "with --in-place, delete the old file instead of keeping it as FILE.original", &discard)
      .flag("--dry-run", "report what the command would do, without changing any file", &dry_run)
      .ignores_without("--force", "--to")
      .ignores_without("--discard-original", "--in-place");
}

Result<Written> write_output(Session& session, tool::Console& console, const std::string& source,
                             const OutputFile& out, const Write& write) {
  TRUSS_ASSIGN(const std::string path, source_path(session, source, out));
  TRUSS_ASSIGN(Written written, result_name(session, path, out).transform([](std::string name) {
    return Written{std::move(name), {}};
  }));
  TRUSS_ASSIGN(const auto source_file, lock_source(session, console, path, out.in_place));
  if (out.in_place && !out.discard) written.original = path + kOriginal;
  TRUSS_ASSIGN(Replacement result, begin_output(session, written.path));
  // Never retry in place: a writer that bypassed the lock would keep writing to the replaced file.
  TRUSS_TRY(write_from_unchanged_source(*source_file, path, out.in_place ? 1 : kReadAttempts,
                                        written.path, result, write));
  const tool::InterruptGuard uninterruptible;
  if (!written.original.empty()) TRUSS_TRY(keep_original(session, path, written.original));
  const auto& keep_owner = session.environment.keep_owner;
  TRUSS_TRY(result.commit(path, out.in_place ? keep_owner : where_allowed(keep_owner)));
  return written;
}

Result<> check_destination(Session& session, const std::string& source, const OutputFile& out) {
  if (!out.in_place && out.to.empty()) return {};
  TRUSS_ASSIGN(const std::string path, source_path(session, source, out));
  TRUSS_ASSIGN(const std::string target, result_name(session, path, out));
  if (out.in_place && !tool::held_by(path).empty()) return in_use(path);
  TRUSS_TRY(session.files.stat(parent_path(target)));
  return check_replaceable(session.files, target);
}

Result<> check_copy_is_current(Session& session, tool::Console& console, const std::string& source,
                               const Image& image, const OutputFile& out) {
  if (out.to.empty()) return {};  // The member applies its WAL to a database that stays in place.
  const std::string newer = newer_entries(session.files, image);
  if (!session.files.stat(source).value_or(FileInfo()).directory) {
    if (!newer.empty()) console.err << "boltctl: " << image.path() << ": " << newer << "\n";
    return {};
  }
  const std::string why =
      image.live() ? "the member is running, so its database may lack the latest writes" : newer;
  const Result<> current = why.empty() ? waltool::check_wal_applies(session.files, source)
                                       : fail(Code::kFailedPrecondition, why);
  if (current) return {};
  return fail(current.error().code, source + ": " + current.error().message +
                                        "; to copy the database alone, name " + image.path());
}

/// Performs only step 2, for --dry-run, and returns the temporary file.
Result<Replacement> write_scratch(Session& session, tool::Console& console,
                                  const std::string& source, const OutputFile& out,
                                  const Write& write) {
  TRUSS_ASSIGN(const std::string path, source_path(session, source, out));
  TRUSS_TRY(check_destination(session, source, out));
  TRUSS_ASSIGN(const auto source_file, lock_source(session, console, path, false));
  const std::string target = out.to.empty() ? tool::beside(path, "") : out.to;
  TRUSS_ASSIGN(Replacement scratch, begin_output(session, target));
  TRUSS_TRY(write_from_unchanged_source(*source_file, path, kReadAttempts, target, scratch, write));
  return scratch;
}

}  // namespace truss::boltctl
