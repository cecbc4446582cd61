#include "truss/bolttool/compact.h"

#include <charconv>

#include "output_file.h"
#include "session.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/edited_copy.h"
#include "truss/common/log_text.h"
#include "truss/common/space_claims.h"
#include "truss/datadir/data_dir.h"
#include "truss/snap/image.h"
#include "truss/tool/next.h"
#include "truss/tool/size_option.h"

namespace truss::boltctl {
namespace {

struct CompactWanted {
  std::string file;
  OutputFile out;
  std::uint64_t page_size = 0;
  double fill = 0.9;
  std::string freelist;
  bool no_verify = false;

  CompactOptions options(const Session& session) const {
    CompactOptions options;
    options.page_size = static_cast<std::uint32_t>(page_size);
    options.fill = fill;
    if (!freelist.empty()) options.store_freelist = freelist == "synced";
    options.verify = !no_verify;
    options.threads = session.environment.threads;
    return options;
  }
};

Result<> check_numbers(const CompactWanted& wanted) {
  if (wanted.page_size != 0 && !bolt::valid_page_size(wanted.page_size)) {
    return fail(Code::kInvalidArgument, "--page-size " + std::to_string(wanted.page_size) +
                                            " is invalid: use a power of two from 1024 to 65536");
  }
  if (wanted.fill >= 0.1 && wanted.fill <= 1.0) return {};
  return fail(Code::kInvalidArgument, "--fill must be between 0.1 and 1.0");
}

/// Estimates the new size as the used bytes divided by the fill factor, plus the four pages of an
/// empty bolt file.
std::uint64_t estimated_bytes(const Image& image, const Census& census, double fill) {
  std::uint64_t used = 0;
  for (const BucketUse& use : census.buckets) used += use.leaf_used + use.branch_used;
  return static_cast<std::uint64_t>(static_cast<double>(used) / fill) + 4 * image.page_size();
}

/// Adds the space that the copy needs, and the ways to get it, to the error of a full volume.
Error with_advice_for_full_volume(Session& session, const CompactWanted& wanted, Error error) {
  const auto image = Image::open(session.files, wanted.file, {});
  if (!image) return error;
  const std::string target = wanted.out.in_place ? image->path() : wanted.out.to;
  error.message = "the volume of " + target +
                  " has no space for the compacted copy, which needs about " +
                  binary_size_text(estimated_bytes(*image, take_census(*image), wanted.fill)) +
                  " (" + error.message +
                  "); nothing was changed. Free that much space, or write the copy to another "
                  "volume with --to FILE";
  if (wanted.out.in_place) error.message += " and then copy it over the original";
  if (!datadir::find(session.files, image->path()).db.empty())
    error.message +=
        ". A Truss member can also start on a full volume, and `etcdctl defrag` then shrinks its "
        "database without a copy";
  tool::add_suggestion(error, tool::suggest({"df", "-h", parent_path(target)}));
  return error;
}

Result<> check_source(Session& session, const Image& image, const CompactWanted& wanted,
                      tool::Console& console) {
  TRUSS_TRY(check_size_and_hash(session.files, image));
  TRUSS_TRY(check_last_commit(image));
  return check_copy_is_current(session, console, wanted.file, image, wanted.out);
}

/// Prints the result of --dry-run.
Result<> show_plan(Session& session, const Image& image, const CompactWanted& wanted,
                   tool::Console& console) {
  TRUSS_TRY(check_source(session, image, wanted, console));
  TRUSS_TRY(check_compactable(image, wanted.options(session)));
  const Census census = census_of(session, console, image);
  tool::Record record;
  record.add("would compact", "file", image.path())
      .add("bytes now", "oldBytes", image.file_bytes())
      .add("estimated bytes after", "newBytes", estimated_bytes(image, census, wanted.fill))
      .add("free pages to reclaim", "freePages", census.free_pages);
  console.out << record.render(session.output.format());
  return {};
}

/// Copies the live data into a new file, which write_output() then renames into place. The copy of
/// a snapshot gets a new SHA-256 hash.
Result<int> run_compact(Session& session, const CompactWanted& wanted, tool::Console& console) {
  TRUSS_TRY(check_numbers(wanted));
  if (wanted.out.dry_run) {
    TRUSS_TRY(check_destination(session, wanted.file, wanted.out));
    TRUSS_ASSIGN(const Image image, Image::open(session.files, wanted.file, {}));
    const Result<> shown = show_plan(session, image, wanted, console);
    if (!shown) return Unexpected(image.moved_on() ? moved_on(image.path()) : shown.error());
    return tool::kFine;
  }
  CompactReport report;
  const auto copy = [&](const std::string& path, Replacement& result) -> Result<> {
    TRUSS_ASSIGN(const Image image, Image::open(session.files, path, {}));
    TRUSS_TRY(check_source(session, image, wanted, console));
    CompactOptions options = wanted.options(session);
    tool::Progress progress(console, session.clock, !session.output.no_progress, "compacting",
                            image.view().page_limit * image.page_size());
    options.progress = [&](std::uint64_t bytes) { progress.update(bytes); };
    TRUSS_ASSIGN(report, compact(image, result.file(), result.path(), options));
    if (!snap::has_image_hash(image.file_bytes())) return {};
    TRUSS_TRY(snap::write_image_hash(result.file(), report.new_bytes));
    report.new_bytes += snap::kImageHashBytes;
    return {};
  };
  TRUSS_ASSIGN(const Written written,
               write_output(session, console, wanted.file, wanted.out, copy));
  tool::Record record;
  record.add("compacted", "file", written.path)
      .add("bytes before", "oldBytes", report.old_bytes)
      .add("bytes after", "newBytes", report.new_bytes)
      .add("pairs", "pairs", report.pairs);
  if (!written.original.empty()) record.add("original", "original", written.original);
  console.out << record.render(session.output.format());
  return tool::kFine;
}

}  // namespace

void add_compact(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<CompactWanted>();
  tool::Command& command =
      root.command("compact", "shrink a file by rewriting it without its unused space")
          .alias("defrag");
  command
      .describe(
          "Writes the compacted data to a temporary file in the target directory. That file is "
          "checked, compared with the original, synced and then renamed into place. A crash or "
          "power failure at any point leaves either the old file or the new one. The owner and "
          "mode are preserved.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile);
  wanted->out.add_to(command);
  command
      .add(tool::size_option(
          "--page-size", "BYTES",
          "page size of the new file, in bytes; the default, 0, keeps the current page size",
          &wanted->page_size))
      .option("--fill", "SHARE", "fraction of each page to fill, from 0.1 to 1.0", &wanted->fill)
      .choice("--freelist", "FORM",
              "whether the new file stores its list of free pages (synced) or omits the list "
              "(unsynced); the default is the same as in the input file",
              &wanted->freelist, {"synced", "unsynced"})
      .flag(
          "--no-verify",
          "skip verification: do not check the new file, and do not compare it with the input file",
          &wanted->no_verify)
      .example("Compact a stopped member's database, and keep the old file as db.original:",
               "boltctl compact --in-place /var/lib/etcd/default")
      .example("Write a compacted copy of a snapshot:", "boltctl compact backup.db --to small.db")
      .run([&session, wanted](tool::Console& console) {
        auto code = run_compact(session, *wanted, console);
        if (!code && is_out_of_space(code.error()))
          code = Unexpected(with_advice_for_full_volume(session, *wanted, code.error()));
        return code ? *code : failed(session, console, code.error(), wanted->file);
      });
}

}  // namespace truss::boltctl
