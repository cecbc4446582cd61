#include "session.h"

#include "truss/bolt/format.h"
#include "truss/datadir/data_dir.h"
#include "truss/datadir/database_owner.h"
#include "truss/recovery/database_end.h"
#include "truss/schema/meta.h"
#include "truss/schema/readable.h"
#include "truss/tool/checked_output.h"
#include "truss/tool/next.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/wal_tail.h"

namespace truss::boltctl {

std::string newer_entries(FileSystem& fs, const Image& image) {
  if (image.live() || datadir::owner_of_database(fs, image.path()).db.empty()) return {};
  const auto meta = schema::read_meta(image.tx());
  if (!meta || !is_db_of_etcd(image)) return {};
  return waltool::warning_of_newer_entries(fs, image.path(), meta->consistent_index);
}

void warn_if_outdated(FileSystem& fs, tool::Console& console, const Image& image) {
  if (const std::string doubt = doubt_about_state(image); !doubt.empty()) {
    console.err << "boltctl: " << image.path() << ": " << doubt << "\n";
  } else if (const std::string newer = newer_entries(fs, image); !newer.empty()) {
    console.err << "boltctl: " << image.path() << ": " << newer
                << "; the member applies the committed ones when it starts\n";
  }
}

void add_state_option(tool::Command& command, std::int64_t* slot) {
  // Command::option() would print the initial value, -1, which only means "not given".
  command.add({"--state",
               "PAGE",
               "which meta page to read the database from, 0 or 1; the two meta pages record the "
               "last two commits (default: the newer commit)",
               tool::Target(slot),
               {},
               tool::Hint::kNone,
               ""});
}

int failed(Session& session, tool::Console& console, Error error, const std::string& path,
           const std::string& wal_dir, waltool::Finding if_corrupt) {
  if (wal_dir.empty())  // Otherwise the file is a member's database, whatever it contains.
    error = waltool::with_input_kind(session.files, db_path(session.files, path), std::move(error));
  error.message = schema::with_revisions(error.message);
  if (tool::exit_code_of(error) == tool::kCorruptInput && tool::next_after(error).empty())
    waltool::advise(waltool::situation_of(session.files, {path, wal_dir}, if_corrupt))
        .add_to(error);
  return tool::report_error(console, "boltctl", error);
}

/// "Moved on" means that another process has committed to the file since it was opened.
Error moved_on(const std::string& path) {
  return {Code::kUnavailable,
          "bolt " + path + ": the file changed during every attempt to read it" +
              tool::held_by(path) +
              "; no result was produced. Work on a copy, or on a backup made by the program that "
              "writes it",
          0, tool::suggest(tool::copy_in_use_command(path))};
}

std::string doubt_about_state(const Image& image) {
  for (const bolt::MetaFault& fault : image.meta_faults()) {
    if (!fault.may_hide_commit) continue;
    return "meta page " + std::to_string(fault.slot) + " is corrupt (" + fault.what +
           "), so boltctl read the database as of transaction " +
           std::to_string(image.meta().txid) + ", which may not be the latest";
  }
  return {};
}

Result<> check_last_commit(const Image& image) {
  const std::string doubt = doubt_about_state(image);
  if (doubt.empty()) return {};
  return fail(Code::kCorruption, "bolt " + image.path() + ": " + doubt +
                                     "; only `boltctl salvage` copies such a file");
}

Result<int> unless_commit_is_hidden(Result<int> code, const Image& image, int slot) {
  // A meta page that is being written only looks corrupt.
  if (code != tool::kFine || slot >= 0 || image.raw() || image.live() ||
      doubt_about_state(image).empty())
    return code;
  return fail(Code::kCorruption, "bolt " + image.path() +
                                     ": the output may lack the last commit; to accept that, pass "
                                     "--state " +
                                     std::to_string(image.slot()));
}

Result<bool> verify_hash(Session& session, tool::Console& console, const Image& image) {
  tool::Progress progress(console, session.clock, !session.output.no_progress, "hashing",
                          image.file_bytes());
  return recovery::verify_end(session.files, image.path(),
                              [&](std::uint64_t done, std::uint64_t) { progress.update(done); });
}

Result<int> read_despite_hash(Session& session, tool::Console& console, const Image& image,
                              const std::function<Result<int>()>& body) {
  if (image.raw() || image.live()) return body();
  const Result<bool> hashed = recovery::ends_with_hash(session.files, image.path());
  if (!hashed) console.err << "boltctl: " << hashed.error().message << "\n";
  if (!hashed.value_or(false)) return body();
  const Result<bool> verified = verify_hash(session, console, image);
  if (verified) return body();
  if (verified.error().code != Code::kCorruption) return Unexpected(verified.error());
  const bool has_checksums = image.meta().root_checksum.has_value();
  console.err << "boltctl: warning: " << image.path()
              << ": the snapshot does not match its SHA-256 hash"
              << (has_checksums ? "\n" : ", so any of the following output may be corrupt\n");
  Result<int> code = body();
  // Without checksums, the corruption may also explain a missing key or bucket.
  const bool has_own_finding =
      has_checksums ? code != tool::kFine : !code && code.error().code != Code::kNotFound;
  return has_own_finding ? code : Unexpected(verified.error());
}

int with_image(Session& session, tool::Console& console, const std::string& path,
               const std::function<Result<int>(const Image&)>& body,
               const Image::Options& options) {
  auto image = Image::open(session.files, path, options);
  if (!image) return failed(session, console, image.error(), path);
  if (image->live()) {
    console.err << "boltctl: " << image->path() << ": the file is being written" << image->holders()
                << "; reading the database as of transaction " << image->meta().txid
                << " without a lock\n";
  }
  // A page size of 0 means that neither meta page is valid, which only `pages_only` permits.
  if (image->meta().page_size == 0) {
    if (const auto other = waltool::identify_input(session.files, image->path()))
      console.err << "boltctl: " << image->path() << ": " << other->what << "\n";
  } else {
    warn_if_outdated(session.files, console, *image);
  }
  // A file that is being written gets its complete output, after the warning above. For any other
  // file, the output stops if the file changes.
  std::optional<tool::CheckedOutput> output;
  if (!image->live()) output.emplace(console, [&] { return !image->moved_on(); });
  auto code = read_despite_hash(session, console, *image, [&] { return body(*image); });
  output.reset();
  code = unless_commit_is_hidden(std::move(code), *image, options.slot);
  if (!image->moved_on()) return code ? *code : failed(session, console, code.error(), path);
  console.err << "boltctl: " << image->path()
              << ": the file changed while it was being read, so the output "
              << (image->live() ? "may mix old and new data" : "is incomplete")
              << "\nnext: " << tool::command_line(tool::copy_in_use_command(image->path())) << "\n";
  return tool::kFoundWrong;
}

Census census_of(Session& session, tool::Console& console, const Image& image) {
  tool::Progress progress(console, session.clock, !session.output.no_progress, "reading",
                          image.view().page_limit * image.page_size());
  return take_census(image,
                     [&](std::uint64_t pages) { progress.update(pages * image.page_size()); });
}

int verdict(Session& session, tool::Console& console, const Census& census, const Image& image) {
  if (census.faults == 0) return tool::kFine;
  // The errors come from a concurrent write, not from corruption. with_image() reports that write.
  if (image.moved_on()) return tool::kFoundWrong;
  console.err << "boltctl: " << census.faults << (census.faults == 1 ? " error" : " errors")
              << " found, so the output omits unreadable pages; first error: " << census.first_fault
              << waltool::advice_for_corrupt_file(session.files, image.path()).text() << "\n";
  return tool::kFoundWrong;
}

const char* type_name(std::uint16_t flags) {
  switch (flags) {
    case bolt::kBranchFlag:
      return "branch";
    case bolt::kLeafFlag:
      return "leaf";
    case bolt::kMetaFlag:
      return "meta";
    case bolt::kFreelistFlag:
      return "freelist";
    default:
      return "unknown";
  }
}

}  // namespace truss::boltctl
