#include "truss/bolttool/compact.h"

#include <charconv>

#include "output_file.h"
#include "session.h"
#include "truss/bolttool/census.h"
#include "truss/tool/next.h"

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
                                            " is not a power of two in [1024, 65536]");
  }
  if (wanted.fill >= 0.1 && wanted.fill <= 1.0) return {};
  return fail(Code::kInvalidArgument, "--fill must lie in [0.1, 1.0]");
}

/// What the result will be about: all that is used, at the fill asked for.
void show_plan(Session& session, const Image& image, const CompactWanted& wanted,
               tool::Console& console) {
  const Census census = census_of(session, console, image);
  std::uint64_t used = 0;
  for (const BucketUse& use : census.buckets) used += use.leaf_used + use.branch_used;
  tool::Record record;
  record.add("would compact", "file", image.path())
      .add("bytes now", "oldBytes", image.file_bytes())
      .add("bytes then, about", "newBytes",
           static_cast<std::uint64_t>(static_cast<double>(used) / wanted.fill) +
               4 * image.page_size())
      .add("free pages given back", "freePages", census.free_pages);
  console.out << record.render(session.output.format());
}

Result<int> run_compact(Session& session, const CompactWanted& wanted, tool::Console& console) {
  TRUSS_TRY(check_numbers(wanted));
  if (wanted.out.dry_run) {
    return with_image(session, console, wanted.file, [&](const Image& image) -> Result<int> {
      show_plan(session, image, wanted, console);
      return tool::kFine;
    });
  }
  CompactReport report;
  std::string doubt;
  const auto copy = [&](const std::string& path, Replacement& result) -> Result<> {
    TRUSS_ASSIGN(const Image image, Image::open(session.files, path, {}));
    doubt = doubt_about_state(image);
    if (!doubt.empty() && wanted.out.in_place && wanted.out.discard) {
      return fail(Code::kFailedPrecondition,
                  "bolt " + path + ": " + doubt + ": keep the original" +
                      tool::next_line({"boltctl", "compact", wanted.file, "--in-place"}));
    }
    CompactOptions options = wanted.options(session);
    tool::Progress progress(console, session.clock, !session.output.no_progress, "compacting",
                            image.view().page_limit * image.page_size());
    options.progress = [&](std::uint64_t bytes) { progress.update(bytes); };
    TRUSS_ASSIGN(report, compact(image, result.file(), result.path(), options));

    return {};
  };
  TRUSS_ASSIGN(const Written written,
               write_output(session, console, wanted.file, wanted.out, copy));
  tool::Record record;
  record.add("compacted", "file", written.path)
      .add("bytes before", "oldBytes", report.old_bytes)
      .add("bytes after", "newBytes", report.new_bytes)
      .add("pairs", "pairs", report.pairs);
  if (!doubt.empty()) record.add("caution", "caution", doubt);
  if (!written.original.empty()) record.add("original", "original", written.original);
  console.out << record.render(session.output.format());
  return tool::kFine;
}

}  // namespace

void add_compact(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<CompactWanted>();
  tool::Command& command =
      root.command("compact", "write a file anew, without free pages and with full ones");
  command
      .describe(
          "The result is filled under a temporary name beside its place, checked, compared with "
          "the "
          "original, synced and moved to its name: a kill or power failure at any instant leaves "
          "the old file or the new one. It keeps owner and mode.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile);
  wanted->out.add_to(command);
  command.option("--page-size", "BYTES", "of the result; 0: as it was", &wanted->page_size)
      .option("--fill", "SHARE", "share of each page that is filled", &wanted->fill)
      .choice("--freelist", "FORM",
              "whether the result stores its free pages; as it was if not said", &wanted->freelist,
              {"synced", "unsynced"})
      .flag("--no-verify", "don't read the result back", &wanted->no_verify)
      .example("A stopped member's db, the old one kept as db.original:",
               "boltctl compact --in-place /var/lib/etcd/default")
      .example("A small copy of a snapshot:", "boltctl compact backup.db --to small.db")
      .run([&session, wanted](tool::Console& console) {
        auto code = run_compact(session, *wanted, console);
        return code ? *code : failed(session, console, code.error(), wanted->file);
      });
}

}  // namespace truss::boltctl
