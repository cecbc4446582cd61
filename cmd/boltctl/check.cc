// `boltctl check`. A file that no process writes is checked in one committed state
// (check_one_state()). If a running member commits meanwhile, that result is discarded. The tree is
// then checked in parts, each in the commit that is current at the time (check_in_parts()), which
// cannot cover the freelist.

#include "truss/bolt/check.h"

#include "session.h"
#include "truss/bolt/file_check.h"
#include "truss/bolt/live_check.h"
#include "truss/bolt/walk.h"
#include "truss/schema/readable.h"
#include "truss/tool/next.h"
#include "truss/waltool/advice.h"

namespace truss::boltctl {
namespace {

struct CheckWanted {
  std::string file;
  std::int64_t slot = -1;  ///< the meta page to read; -1 selects the newer one
  std::uint64_t threads = 0;
  std::uint64_t show = 100;
  std::optional<std::uint64_t> from_page;
};

struct Faults {
  std::uint64_t count = 0;
  std::vector<std::string> shown;
  /// The only error is that the freelist's page number is out of range.
  bool only_freelist = false;
  bool in_parts = false;  ///< the parts of the tree were checked in different commits
  bool hashed = false;    ///< the file has a SHA-256 hash, which is correct
  bool page_checksums = false;
};

/// Checks the end of the file, and verifies the SHA-256 hash of a snapshot. Returns whether the
/// file has a correct hash.
Result<bool> check_end(Session& session, tool::Console& console, const Image& image,
                       const bolt::FaultReport& report) {
  // check_state() reports a truncation.
  if (image.live() || image.file_pages() < image.meta().high_water) return false;
  Result<bool> hashed = verify_hash(session, console, image);
  if (hashed || hashed.error().code != Code::kCorruption) return hashed;
  report(hashed.error().message);
  return false;
}

/// Checks the subtree below `page`, for --from-page.
Result<> check_part(const Image& image, std::uint64_t page, const bolt::FaultReport& report) {
  const std::uint64_t end = image.view().page_limit;
  if (page < bolt::kFirstDataPage || page >= end) {
    return fail(Code::kInvalidArgument, "bolt " + image.path() + ": page " + std::to_string(page) +
                                            " is outside the range of data pages [2, " +
                                            std::to_string(end) + ")");
  }
  bolt::check_below(image.view(), image.meta(), page, report);
  return {};
}

Result<> check_image(Session& session, tool::Console& console, const CheckWanted& wanted,
                     const Image& image, const bolt::FaultReport& report) {
  if (wanted.from_page) return check_part(image, *wanted.from_page, report);
  for (const bolt::MetaFault& fault : image.meta_faults())
    report(fault.message(image.path(), image.page_size()));
  const auto threads =
      static_cast<unsigned>(wanted.threads == 0 ? session.environment.threads : wanted.threads);
  tool::Progress progress(console, session.clock, !session.output.no_progress, "checking", 0);
  const bolt::WalkProgress update = [&](double done) { progress.update_share(done); };
  if (wanted.slot >= 0 || image.live()) {
    bolt::check_state(image.view(), image.meta(), threads, report, {}, update);
  } else {
    bolt::check_idle_file(session.files, image.view(), image.meta(), threads, report, update);
  }
  return {};
}

bolt::FaultReport collect_into(Faults& faults, const CheckWanted& wanted) {
  return [&](const std::string& fault) {
    if (++faults.count <= wanted.show) faults.shown.push_back(schema::with_revisions(fault));
  };
}

/// Returns nullopt if another process has committed since `image` was opened (moved_on()), because
/// that commit may have reused the pages that were read.
Result<std::optional<Faults>> check_one_state(Session& session, tool::Console& console,
                                              const CheckWanted& wanted, const Image& image) {
  if (image.moved_on()) return std::nullopt;
  Faults faults;
  TRUSS_TRY(check_image(session, console, wanted, image, collect_into(faults, wanted)));
  faults.page_checksums = image.meta().root_checksum.has_value();
  if (!wanted.from_page) {
    TRUSS_ASSIGN(faults.hashed, check_end(session, console, image, collect_into(faults, wanted)));
  }
  faults.only_freelist =
      faults.count == 1 && !wanted.from_page && bolt::freelist_out_of_range(image.meta());
  return image.moved_on() ? std::nullopt : std::optional(faults);
}

Result<Faults> check_in_parts(Session& session, tool::Console& console, const CheckWanted& wanted,
                              const Image& image) {
  Faults faults;
  faults.in_parts = true;
  faults.page_checksums = image.meta().root_checksum.has_value();
  tool::Progress progress(console, session.clock, !session.output.no_progress, "checking", 0);
  TRUSS_TRY(bolt::check_live(session.files, image.path(), collect_into(faults, wanted),
                             [&](double done) { return progress.update_share(done), Result<>(); }));
  return faults;
}

/// Prefers the result of check_one_state(), which alone covers the freelist. If a writer is known
/// or an attempt was interrupted, check_in_parts() runs first and provides the fallback result.
Result<Faults> check_file(Session& session, tool::Console& console, const CheckWanted& wanted) {
  constexpr int kTries = 5;
  const bool whole_tree = !wanted.from_page && wanted.slot < 0;
  for (int attempt = 1; attempt <= kTries; ++attempt) {
    TRUSS_ASSIGN(const Image image,
                 Image::open(session.files, wanted.file, {.slot = static_cast<int>(wanted.slot)}));
    if (image.live() && attempt == 1) {
      console.err << "boltctl: " << image.path() << ": the file is being written" << image.holders()
                  << "; checking the latest transaction without a lock\n";
    }
    std::optional<Faults> parts;
    if (whole_tree && (image.live() || attempt > 1)) {
      TRUSS_ASSIGN(parts, check_in_parts(session, console, wanted, image));
    }
    TRUSS_ASSIGN(const auto state, check_one_state(session, console, wanted, image));
    if (state) return *state;
    if (!parts) continue;
    console.err << "boltctl: each part of the tree was checked in the commit that was current at "
                   "the time; the freelist and pages shared between parts were not checked\n";
    return *parts;
  }
  return Unexpected(moved_on(db_path(session.files, wanted.file)));
}

tool::Record report_of(const Faults& faults, const std::string& next) {
  tool::Record record;
  record.also("ok", faults.count == 0).also("faults", faults.count);
  if (faults.in_parts) record.also("checkedInParts", true);
  record.also("hashChecked", faults.hashed)
      .also("pageChecksums", faults.page_checksums)
      .lines("shown", faults.shown, {.column = "FAULT"});
  if (faults.count > faults.shown.size())
    record.line("... and " + std::to_string(faults.count - faults.shown.size()) + " more");
  const char* const noun = faults.count == 1 ? " error" : " errors";
  return record.line(faults.count == 0 ? "OK" : std::to_string(faults.count) + noun).next(next);
}

}  // namespace

void add_check(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<CheckWanted>();
  tool::Command& command = root.command("check", "check a file for corruption");
  command
      .describe(
          "Verifies the page checksums and a snapshot's SHA-256 hash, if the file has them. Checks "
          "both meta pages, page types, bounds and key order, and that every page is either "
          "free or used exactly once. For each error, the command prints the page, the offset, the "
          "path from the root and the keys that are unreachable. Exits with 0 if the file is "
          "intact and with 1 if it has errors. Uses two bits of memory per page.")
      .describe(
          "The database of a running member is checked in place, without a lock or a copy. After "
          "each of the member's commits, the check continues at the key that it had reached.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .option("--from-page", "PAGE",
              "check only this page and the pages below it in the B+tree (default: the whole file)",
              &wanted->from_page)
      .option("--threads", "N",
              "number of threads that check the file; the default, 0, uses one thread per CPU",
              &wanted->threads)
      .option("--limit", "N", "maximum number of errors to list", &wanted->show)
      .ignores_with("--threads", "--from-page")
      .example("Check the database of a stopped member:", "boltctl check /var/lib/etcd/default")
      .example("Check a snapshot:", "boltctl check backup.db")
      .example("Check one subtree:", "boltctl check db --from-page 17")
      .run([&session, wanted](tool::Console& console) -> int {
        auto faults = check_file(session, console, *wanted);
        if (!faults) {
          const int code = failed(session, console, faults.error(), wanted->file);
          return code == tool::kCorruptInput ? tool::kFoundWrong : code;
        }
        const auto finding = faults->only_freelist ? waltool::Finding::kCorruptFreelist
                                                   : waltool::Finding::kCorruptFile;
        const std::string next =
            faults->count == 0
                ? ""
                : waltool::advise(waltool::situation_of(session.files, {wanted->file}, finding))
                      .next;
        console.out << report_of(*faults, next).render(session.format());
        if (faults->count == 0 && !faults->hashed && !faults->page_checksums)
          console.err
              << "boltctl: the pages have no checksums, so only the structure was checked\n";
        return faults->count == 0 ? tool::kFine : tool::kFoundWrong;
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
