#include "output_file.h"

#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"

namespace truss::boltctl {
namespace {

constexpr const char* kOriginal = ".original";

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

}  // namespace

void OutputFile::add_to(tool::Command& command) {
  command.option("--to", "FILE", "write the result to this new file", &to, tool::Hint::kFile)
      .flag("--force", "with --to: replace a file that is there", &force)
      .flag("--in-place", "replace FILE itself, in one step", &in_place)
      .flag("--discard-original", "with --in-place: keep no copy as FILE.original", &discard)
      .flag("--dry-run", "say what would be done, write nothing", &dry_run);
}

Result<Written> write_output(
    Session& session, const std::string& source, const OutputFile& out,
    const std::function<Result<>(const std::string& path, Replacement& result)>& write) {
  TRUSS_ASSIGN(const std::string path, tool::db_of(session.files, source));
  TRUSS_ASSIGN(Written written, result_name(session, path, out).map([](std::string name) {
    return Written{std::move(name), {}};
  }));
  TRUSS_ASSIGN(auto held, session.files.open(path, {.write = out.in_place}));
  if (auto locked = held->try_lock(LockKind::kFlock, out.in_place); !locked) {
    if (locked.error().code != Code::kUnavailable) return tl::unexpected(locked.error());
    if (out.in_place) {
      return fail(Code::kUnavailable, "bolt " + path + ": in use" + tool::held_by(path) +
                                          ": stop that first, or write to another file: --to FILE" +
                                          tool::next_line_to_stop(tool::held_by(path)));
    }
  }
  if (out.in_place && !out.discard) written.original = path + kOriginal;
  TRUSS_ASSIGN(Replacement result, Replacement::begin(session.files, written.path));
  TRUSS_TRY(write(path, result));
  const tool::Undivided steps;
  if (!written.original.empty()) TRUSS_TRY(keep_original(session, path, written.original));
  TRUSS_TRY(result.commit(path, session.environment.keep_owner));
  return written;
}

}  // namespace truss::boltctl
