#include <algorithm>
#include <bit>

#include "output_file.h"
#include "session.h"
#include "truss/bolt/bolt.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/edited_copy.h"
#include "truss/bolttool/surgery.h"

namespace truss::boltctl {
namespace {

struct FreelistWanted {
  std::string file;
  std::string form;
  OutputFile out;
  std::int64_t slot = -1;
  bool runs = false;
};

/// Runs by length: 1, 2-3, 4-7, ...
tool::Table histogram(const Census& census) {
  struct Class {
    std::uint64_t runs = 0, pages = 0;
  };
  std::vector<Class> classes(65);
  for (const bolt::Run run : census.free_runs) {
    Class& c = classes[static_cast<std::size_t>(std::bit_width(run.count))];
    ++c.runs;
    c.pages += run.count;
  }
  tool::Table table({{"run length", "length"}, {"runs", "runs"}, {"pages", "pages"}});
  for (std::size_t i = 1; i < classes.size(); ++i) {
    if (classes[i].runs == 0) continue;
    const std::uint64_t low = std::uint64_t{1} << (i - 1);
    const std::string name =
        i == 1 ? "1" : std::to_string(low) + " to " + std::to_string(2 * low - 1);
    table.add({name, classes[i].runs, classes[i].pages});
  }
  return table;
}

tool::Table run_list(const Census& census) {
  tool::Table table({{"first page", "first"}, {"pages", "count"}});
  for (const bolt::Run run : census.free_runs) table.add({run.first, run.count});
  return table;
}

Result<int> show(Session& session, const Image& image, const FreelistWanted& wanted,
                 tool::Console& console) {
  const Census census = census_of(session, console, image);
  if (census.faults > 0) return fail(Code::kCorruption, census.first_fault);
  const bool stored = image.meta().freelist != bolt::kNoFreelist;
  tool::Record record;
  record.add("stored in the file", "stored", stored)
      .add(stored ? "first freelist page" : "", "page",
           stored ? image.meta().freelist : std::uint64_t{0})
      .add("freelist pages", "pages", census.freelist_pages)
      .add("free pages", "freePages", census.free_pages)
      .add("free bytes", "freeBytes", census.free_pages * image.page_size())
      .add("runs", "runs", census.free_runs.size())
      .section(wanted.runs ? "list" : "histogram",
               wanted.runs ? run_list(census) : histogram(census), "\n");
  console.out << record.render(session.format());
  return tool::kFine;
}

/// Copies the file, then has the engine commit its freelist in the form asked for.
Result<int> convert(Session& session, const FreelistWanted& wanted, tool::Console& console) {
  const bool synced = wanted.form == "synced";
  bool stored = false;
  const auto write = [&](const std::string& path, Replacement& result) -> Result<> {
    TRUSS_ASSIGN(const Image image, Image::open(session.files, path, {}));
    TRUSS_TRY(check_size_and_hash(session.files, image));
    TRUSS_TRY(check_last_commit(image));
    TRUSS_TRY(check_copy_is_current(session, console, wanted.file, image, wanted.out));
    stored = image.meta().freelist != bolt::kNoFreelist;
    TRUSS_TRY(copy_file(session.files, path, result.file()));
    if (bolt::freelist_out_of_range(image.meta()))
      TRUSS_TRY(abandon_freelist(image, result.file()));
    const auto rewrite = [&](const std::string& copy) -> Result<> {
      TRUSS_ASSIGN(auto db, bolt::DB::open(session.temporaries, copy,
                                           {.no_freelist_sync = !synced, .page_checksums = false}));
      return db->rewrite_freelist();
    };
    TRUSS_TRY(result.lend(rewrite));
    return finish_edited_copy(session.files, image, Edit::kContents, result.file(), result.path());
  };
  if (wanted.out.dry_run) {
    TRUSS_TRY(write_scratch(session, console, wanted.file, wanted.out, write));
    tool::Record plan;
    plan.add("would convert", "file", db_path(session.files, wanted.file))
        .add("freelist", "freelist", wanted.form)
        .add("already in this form", "already", stored == synced);
    console.out << plan.render(session.output.format());
    return tool::kFine;
  }
  TRUSS_ASSIGN(const Written written,
               write_output(session, console, wanted.file, wanted.out, write));
  tool::Record record;
  record.add("written", "file", written.path).add("freelist", "freelist", wanted.form);
  if (!written.original.empty()) record.add("original", "original", written.original);
  console.out << record.render(session.output.format());
  return tool::kFine;
}

}  // namespace

void add_freelist(tool::Command& root, Session& session) {
  tool::Command& freelist = root.command(
      "freelist", "show the free pages, or change whether the file stores its freelist");
  freelist.example("See how fragmented the free space is:", "boltctl freelist show db");
  auto list = std::make_shared<FreelistWanted>();
  tool::Command& show_command =
      freelist.command("show", "count the free pages and show how fragmented the free space is");
  show_command.argument("FILE", "bolt file or data directory", &list->file, tool::Hint::kFile)
      .flag("--runs",
            "list each range of consecutive free pages, instead of printing a histogram of their "
            "lengths",
            &list->runs)
      .example("See how fragmented the free space is:", "boltctl freelist show db")
      .run([&session, list](tool::Console& console) {
        return with_image(session, console, list->file,
                          [&](const Image& image) { return show(session, image, *list, console); },
                          {.slot = static_cast<int>(list->slot)});
      });
  add_state_option(show_command, &list->slot);

  auto wanted = std::make_shared<FreelistWanted>();
  wanted->form = "unsynced";
  tool::Command& command = freelist.command(
      "convert", "add the list of free pages (freelist) to a file, or remove the list");
  command
      .describe(
          "A file with a stored (synced) freelist opens quickly, but every commit must write the "
          "list. A file without one (unsynced) commits faster, but must be scanned when it is "
          "opened. etcd does not store the freelist and accepts both forms. Conversion loses no "
          "data in either direction.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .choice("--form", "FORM",
              "whether the new file stores its list of free pages (synced) or omits the list "
              "(unsynced)",
              &wanted->form, {"synced", "unsynced"});
  wanted->out.add_to(command);
  command
      .example("Store the freelist, so that the file opens faster:",
               "boltctl freelist convert db --form synced --in-place")
      .run([&session, wanted](tool::Console& console) {
        auto code = convert(session, *wanted, console);
        return code ? *code : failed(session, console, code.error(), wanted->file);
      });
}

}  // namespace truss::boltctl
