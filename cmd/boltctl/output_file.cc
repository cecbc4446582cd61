#include "output_file.h"

#include "truss/bolt/meta_pages.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"

namespace truss::boltctl {
namespace {

constexpr const char* kOriginal = ".original";
constexpr int kReadings = 4;

/// Gives the file a second name, which stays with it when the new one takes the first. Where that
/// can't be, copies it under a temporary name, then moves it: the copy is whole or absent.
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
    return fail(Code::kFailedPrecondition,
                "say where the result goes: --in-place to replace " + source + ", or --to FILE");
  }
  if (out.in_place) {
    if (!out.discard && exists(session.files, source + kOriginal)) {
      return fail(Code::kFailedPrecondition, source + kOriginal +
                                                 " is there already: move it away, or use "
                                                 "--discard-original");
    }
    return source;
  }
  const auto there = session.files.stat(out.to);
  if (there && there->directory) {
    return fail(Code::kFailedPrecondition,
                out.to + ": is a folder: name a file in it" +
                    tool::next_line(tool::typed_with({"--to", join_path(out.to, "new.db")})));
  }
  if (there && !out.force && is_same(session, source, out.to)) {
    return fail(Code::kFailedPrecondition,
                out.to + " is the file itself: name another, or use --in-place, which keeps it" +
                    tool::next_line(tool::typed_with({"--to", out.to + ".new"})));
  }
  if (there && !out.force) {
    return fail(Code::kFailedPrecondition, out.to + " is there already: --force replaces it");
  }
  return out.to;
}

/// Keeps writers away for as long as the file that is returned is open, where that can be done.
Result<std::unique_ptr<File>> hold(Session& session, tool::Console& console,
                                   const std::string& path, bool to_replace) {
  TRUSS_ASSIGN(auto file, session.files.open(path, {.write = to_replace}));
  const auto locked = file->try_lock(LockKind::kFlock, to_replace);
  if (locked || (!to_replace && bolt::has_no_locks(locked.error()))) return file;
  if (locked.error().code != Code::kUnavailable) return Unexpected(locked.error());
  const std::string holder = tool::held_by(path);
  if (to_replace) {
    return fail(Code::kUnavailable, "bolt " + path + ": in use" + holder +
                                        ": stop that first, or write to another file: --to FILE" +
                                        tool::next_line_to_stop(holder));
  }
  console.err << "boltctl: " << path << ": being written" << holder << "\n";
  return file;
}

/// Neither a result nor an error counts unless the source stood still for it.
Result<> write_while_still(File& source, const std::string& path, int tries, Replacement& result,
                           const Write& write) {
  for (; tries > 0; --tries) {
    TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(source));
    Result<> done = write(path, result);
    if (!watch.moved_on()) return done;
    if (!done && done.error().sys_errno != 0) return done;  // the disk's doing, not the writer's
    TRUSS_TRY(result.file().truncate(0));
  }
  return Unexpected(moved_on(path));
}

/// A copy of another's file is the reader's own, unless the reader may give files away.
Replacement::KeepOwner where_allowed(const Replacement::KeepOwner& keep_owner) {
  return [&keep_owner](const std::string& from, const std::string& to) {
    const Result<> kept = keep_owner ? keep_owner(from, to) : Result<>();
    return kept || kept.error().code == Code::kPermissionDenied ? Result<>() : kept;
  };
}

}  // namespace

void OutputFile::add_to(tool::Command& command) {
  command.option("--to", "FILE", "write the result to this new file", &to, tool::Hint::kFile)
      .flag("--force", "with --to: replace a file that is there", &force)
      .flag("--in-place", "replace FILE itself, in one step", &in_place)
      .flag("--discard-original", "with --in-place: keep no copy as FILE.original", &discard)
      .flag("--dry-run", "say what would be done, write nothing", &dry_run);
}

Result<Written> write_output(Session& session, tool::Console& console, const std::string& source,
                             const OutputFile& out, const Write& write) {
  TRUSS_ASSIGN(const std::string path, tool::db_of(session.files, source));
  TRUSS_ASSIGN(Written written, result_name(session, path, out).map([](std::string name) {
    return Written{std::move(name), {}};
  }));
  TRUSS_ASSIGN(const auto held, hold(session, console, path, out.in_place));
  if (out.in_place && !out.discard) written.original = path + kOriginal;
  TRUSS_ASSIGN(Replacement result, Replacement::begin(session.files, written.path));
  // In place, a writer that the lock didn't keep away would go on with the old file.
  TRUSS_TRY(write_while_still(*held, path, out.in_place ? 1 : kReadings, result, write));
  const tool::InterruptGuard steps;
  if (!written.original.empty()) TRUSS_TRY(keep_original(session, path, written.original));
  const auto& keep_owner = session.environment.keep_owner;
  TRUSS_TRY(result.commit(path, out.in_place ? keep_owner : where_allowed(keep_owner)));
  return written;
}

Result<Replacement> write_scratch(Session& session, tool::Console& console,
                                  const std::string& source, const OutputFile& out,
                                  const Write& write) {
  TRUSS_ASSIGN(const std::string path, tool::db_of(session.files, source));
  TRUSS_ASSIGN(const auto held, hold(session, console, path, false));
  TRUSS_ASSIGN(Replacement scratch,
               Replacement::begin(session.files, out.to.empty() ? tool::beside(path, "") : out.to));
  TRUSS_TRY(write_while_still(*held, path, kReadings, scratch, write));
  return scratch;
}

}  // namespace truss::boltctl
