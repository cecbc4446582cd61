#include "truss/bolttool/surgery.h"

#include <sstream>

#include "output_file.h"
#include "session.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/check.h"
#include "truss/bolttool/etcd.h"
#include "truss/bolttool/move_bucket.h"
#include "truss/bolttool/typed_names.h"

namespace truss::boltctl {
namespace {

struct SurgeryWanted {
  std::string file;
  OutputFile out;
  std::uint64_t from = 0, to = 0, page = 0, first = 0, last = 0, slot = 0;
  std::optional<std::uint64_t> root, freelist, high_water, txid;
  bool no_freelist = false;
  std::string bucket, new_name;
  bool flatten = false;
  std::uint64_t stayed = 0;  ///< pairs that a renaming left where they were
};

using Cut = std::function<Result<>(Session&, const Image&, const SurgeryWanted&, Replacement&)>;

/// Says what check finds in the result: surgery is seldom the last step.
void add_state(tool::Record& record, Session& session, const std::string& path) {
  std::string first;
  std::uint64_t faults = 1;
  if (auto image = Image::open(session.files, path, {})) {
    faults = bolt::check_state(image->view(), image->meta(), session.environment.threads,
                               [&](const std::string& fault) {
                                 if (first.empty()) first = fault;
                               });
    if (const std::string doubt = doubt_about_state(*image); !doubt.empty() && ++faults == 1)
      first = doubt;
  } else {
    first = image.error().message;
  }
  record.add("faults left", "faults", faults);
  if (!first.empty()) record.add("first of them", "firstFault", first);
}

Result<int> operate(Session& session, const SurgeryWanted& wanted, const Cut& cut,
                    tool::Console& console) {
  const auto write = [&](const std::string& path, Replacement& result) -> Result<> {
    TRUSS_ASSIGN(const Image image, Image::open(session.files, path, {}));
    TRUSS_TRY(copy_file(session.files, path, result.file()));
    return cut(session, image, wanted, result);
  };
  tool::Record record;
  if (wanted.out.dry_run) {
    // The same work, and its result thrown away.
    const std::string path = db_path(session.files, wanted.file);
    const std::string target = wanted.out.to.empty() ? path : wanted.out.to;
    TRUSS_ASSIGN(Replacement scratch,
                 write_scratch(session, console, wanted.file, wanted.out, write));
    record.add("would write", "file", target);
    add_state(record, session, scratch.path());
  } else {
    TRUSS_ASSIGN(const Written written,
                 write_output(session, console, wanted.file, wanted.out, write));
    record.add("written", "file", written.path);
    if (!written.original.empty()) record.add("original", "original", written.original);
    add_state(record, session, written.path);
  }
  if (wanted.stayed > 0)
    record.add("pairs not moved, their keys being taken", "stayed", wanted.stayed);
  console.out << record.render(session.output.format());
  return tool::kFine;
}

tool::Command& add(tool::Command& surgery, Session& session, const char* name, const char* summary,
                   const std::shared_ptr<SurgeryWanted>& wanted, const Cut& cut) {
  tool::Command& command = surgery.command(name, summary);
  command.argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile);
  wanted->out.add_to(command);
  command.run([&session, wanted, cut](tool::Console& console) {
    auto code = operate(session, *wanted, cut, console);
    return code ? *code : failed(session, console, code.error(), wanted->file);
  });
  return command;
}

Result<> update_meta(const Image& image, const SurgeryWanted& w, File& file) {
  if (w.slot > 1) return fail(Code::kInvalidArgument, "there are meta pages 0 and 1 only");
  const MetaPage& page = image.metas()[w.slot];
  bolt::Meta meta = page.meta ? *page.meta : image.meta();
  meta.root = w.root.value_or(meta.root);
  meta.freelist = w.no_freelist ? bolt::kNoFreelist : w.freelist.value_or(meta.freelist);
  meta.high_water = w.high_water.value_or(meta.high_water);
  meta.txid = w.txid.value_or(meta.txid);
  return write_meta(file, meta, static_cast<int>(w.slot));
}

Result<> rebuild(Session& session, const Image& image, Replacement& result) {
  TRUSS_TRY(abandon_freelist(image, result.file()));
  return result.lend([&](const std::string& path) -> Result<> {
    TRUSS_ASSIGN(auto db, bolt::DB::open(session.temporaries, path, {.no_freelist_sync = false}));
    return {};
  });
}

void add_page_cuts(tool::Command& surgery, Session& session) {
  auto copy = std::make_shared<SurgeryWanted>();
  add(surgery, session, "copy-page", "write one page, and its overflow pages, over another", copy,
      [](Session&, const Image& image, const SurgeryWanted& w, Replacement& result) -> Result<> {
        if (w.from == 0 || w.to == 0)
          return fail(Code::kInvalidArgument, "say which pages: --from and --onto");
        return copy_page(image, result.file(), w.from, w.to);
      })
      .option("--from", "PAGE", "page to copy", &copy->from)
      .option("--onto", "PAGE", "page to write over", &copy->to)
      .example("An older copy of a damaged page:",
               "boltctl surgery copy-page db --from 40 --onto 17 --to mended.db");

  auto clear = std::make_shared<SurgeryWanted>();
  add(surgery, session, "clear-elements", "take elements out of a leaf or branch page", clear,
      [](Session&, const Image& image, const SurgeryWanted& w, Replacement& result) -> Result<> {
        if (w.page == 0 || w.last == 0)
          return fail(Code::kInvalidArgument, "say which elements: --page, --first and --last");
        return clear_elements(image, result.file(), w.page, w.first, w.last);
      })
      .option("--page", "PAGE", "page to change", &clear->page)
      .option("--first", "N", "first element to take out, from 0", &clear->first)
      .option("--last", "N", "one past the last of them", &clear->last)
      .example("The third and fourth element of page 17:",
               "boltctl surgery clear-elements db --page 17 --first 2 --last 4 --to mended.db");

  auto empty = std::make_shared<SurgeryWanted>();
  add(surgery, session, "clear-page", "take all elements out of a leaf page", empty,
      [](Session&, const Image& image, const SurgeryWanted& w, Replacement& result) {
        return clear_page(image, result.file(), w.page);
      })
      .option("--page", "PAGE", "page to empty", &empty->page)
      .example("If nothing on page 17 is to be kept:",
               "boltctl surgery clear-page db --page 17 --to mended.db");
}

void add_meta_cuts(tool::Command& surgery, Session& session) {
  auto revert = std::make_shared<SurgeryWanted>();
  add(surgery, session, "revert-meta", "go back to the state before the last transaction", revert,
      [](Session&, const Image& image, const SurgeryWanted&, Replacement& result) {
        return revert_meta(image, result.file());
      })
      .example("After a last transaction that did damage:",
               "boltctl surgery revert-meta db --to before.db");

  auto update = std::make_shared<SurgeryWanted>();
  add(surgery, session, "update-meta", "set fields of a meta page, and its checksum", update,
      [](Session&, const Image& image, const SurgeryWanted& w, Replacement& result) {
        return update_meta(image, w, result.file());
      })
      .option("--meta", "PAGE", "meta page 0 or 1", &update->slot)
      .option("--root", "PAGE", "root of the top level", &update->root)
      .option("--freelist", "PAGE", "page of the freelist", &update->freelist)
      .flag("--no-freelist", "no freelist is stored", &update->no_freelist)
      .option("--high-water", "PAGE", "one past the last page", &update->high_water)
      .option("--txid", "N", "transaction", &update->txid)
      .example("A root found with `boltctl pages`:",
               "boltctl surgery update-meta db --meta 0 --root 12 --to mended.db");
}

void add_freelist_cuts(tool::Command& surgery, Session& session) {
  auto abandon = std::make_shared<SurgeryWanted>();
  add(surgery, session, "abandon-freelist",
      "forget a stored freelist; free pages are found by a scan", abandon,
      [](Session&, const Image& image, const SurgeryWanted&, Replacement& result) {
        return abandon_freelist(image, result.file());
      })
      .example("If check complains about free pages:",
               "boltctl surgery abandon-freelist db --to mended.db");

  auto again = std::make_shared<SurgeryWanted>();
  add(surgery, session, "rebuild-freelist", "find the free pages by a scan and store their list",
      again,
      [](Session& with, const Image& image, const SurgeryWanted&, Replacement& result) {
        return rebuild(with, image, result);
      })
      .example("Beside the damaged file:", "boltctl surgery rebuild-freelist db --to mended.db");
}

/// The names of a bucket that need not be there yet.
Result<std::vector<std::string>> names_of_target(const Image& image, const std::string& word) {
  if (auto there = resolve_bucket(image, {word})) return there;
  std::vector<std::string> names;
  std::istringstream parts(word);
  for (std::string part; std::getline(parts, part, '/');) {
    TRUSS_ASSIGN(names.emplace_back(), parse_key({}, part, false));
  }
  return names;
}

Result<> move_in_copy(Session& session, const Image& image, SurgeryWanted& w, Replacement& result) {
  if (w.bucket.empty()) return fail(Code::kInvalidArgument, "say which bucket: --bucket");
  BucketMove move;
  move.flatten = w.flatten;
  TRUSS_ASSIGN(move.from, resolve_bucket(image, {w.bucket}));
  TRUSS_ASSIGN(move.to, names_of_target(image, w.new_name));
  // A snapshot's SHA-256 would no longer be right.
  TRUSS_TRY(result.file().truncate(image.file_pages() * image.page_size()));
  return result.lend([&](const std::string& path) -> Result<> {
    const bool unsynced = image.meta().freelist == bolt::kNoFreelist;
    TRUSS_ASSIGN(const auto db,
                 bolt::DB::open(session.temporaries, path, {.no_freelist_sync = unsynced}));
    TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
    TRUSS_ASSIGN(w.stayed, move_bucket(image, tx, move));
    return tx.commit();
  });
}

void add_bucket_cuts(tool::Command& surgery, Session& session) {
  constexpr const char* kBucketHelp = "as `boltctl buckets` prints it";
  auto renamed = std::make_shared<SurgeryWanted>();
  add(surgery, session, "rename-bucket", "give a bucket another name or place", renamed,
      [renamed](Session& with, const Image& image, const SurgeryWanted& w,
                Replacement& result) -> Result<> {
        if (w.new_name.empty()) return fail(Code::kInvalidArgument, "say the new name: --as");
        return move_in_copy(with, image, *renamed, result);
      })
      .describe(
          "A bucket that is there already gets the keys that it lacks. A pair whose key has "
          "another value there stays where it was, and is counted.")
      .option("--bucket", "NAME", kBucketHelp, &renamed->bucket)
      .option("--as", "NAME", "the new name; a/b is b inside a", &renamed->new_name)
      .flag("--flatten", "move what the buckets directly inside hold, not them", &renamed->flatten)
      .example(
          "What salvage has set apart, once you know where it belongs:",
          "boltctl surgery rename-bucket salvaged.db --bucket lost+found --as index --in-place");
  auto removed = std::make_shared<SurgeryWanted>();
  add(surgery, session, "remove-bucket", "take a bucket out, with all in it", removed,
      [removed](Session& with, const Image& image, const SurgeryWanted&, Replacement& result) {
        return move_in_copy(with, image, *removed, result);
      })
      .option("--bucket", "NAME", kBucketHelp, &removed->bucket)
      .example("What salvage has set apart, if none of it is wanted:",
               "boltctl surgery remove-bucket salvaged.db --bucket lost+found --to clean.db");
}

}  // namespace

void add_surgery(tool::Command& root, Session& session) {
  tool::Command& surgery =
      root.command("surgery", "change single pages or buckets, in a copy of the file");
  surgery
      .describe(
          "For files that nothing else helps: salvage is nearly always the better way. Each "
          "operation "
          "writes a changed copy, or with --in-place changes FILE and keeps it as FILE.original, "
          "and "
          "then says what check finds.")
      .example("The state before the last transaction, beside the file:",
               "boltctl surgery revert-meta db --to before.db");
  add_page_cuts(surgery, session);
  add_meta_cuts(surgery, session);
  add_freelist_cuts(surgery, session);
  add_bucket_cuts(surgery, session);
}

}  // namespace truss::boltctl
