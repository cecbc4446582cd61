// The subcommands of `boltctl surgery`. Each one supplies an Operation. operate() copies the input,
// applies the operation to the copy, checks the result and reports the errors that remain.

#include "truss/bolttool/surgery.h"

#include <sstream>

#include "output_file.h"
#include "session.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/check.h"
#include "truss/bolttool/edited_copy.h"
#include "truss/bolttool/etcd.h"
#include "truss/bolttool/move_bucket.h"
#include "truss/bolttool/typed_names.h"
#include "truss/waltool/output_path.h"

namespace truss::boltctl {
namespace {

struct SurgeryArguments {
  std::string file;
  OutputFile out;
  std::uint64_t from = 0, to = 0, page = 0, first = 0, last = 0, slot = 0;
  std::optional<std::uint64_t> root, freelist, high_water, txid;
  bool no_freelist = false;
  std::string bucket, new_name;
  bool flatten = false;
  bool selects_commit = false;  ///< the operation edits a meta page
  std::uint64_t stayed = 0;     ///< pairs that rename-bucket did not move
};

using Operation =
    std::function<Result<>(Session&, const Image&, const SurgeryArguments&, Replacement&)>;

/// Checks the file at `path`, which the user knows as `name`, and adds the remaining errors to the
/// report, because one surgery operation rarely repairs everything. Returns the exit code.
int check_and_report(tool::Record& record, Session& session, const std::string& path,
                     const std::string& name) {
  std::string first;
  std::uint64_t faults = 1;  // a file that cannot be opened counts as one error
  Result<> hash;
  if (auto image = Image::open(session.files, path, {})) {
    faults = bolt::check_state(image->view(), image->meta(), session.environment.threads,
                               [&](const std::string& fault) {
                                 if (first.empty()) first = fault;
                               });
    if (const std::string doubt = doubt_about_state(*image); !doubt.empty() && ++faults == 1)
      first = doubt;
    hash = check_snapshot_hash(session.files, *image);
    if (!hash && ++faults == 1) first = hash.error().message;
  } else {
    first = image.error().message;
  }
  record.add("errors remaining", "faults", faults);
  if (!first.empty())
    record.add("first error", "firstFault",
               waltool::without_temporary({Code::kCorruption, first}, path, name, name).message);
  if (hash) return faults == 0 ? tool::kFine : tool::kFoundWrong;
  record.add("caution", "caution",
             std::string("the input snapshot's SHA-256 hash is wrong, so any value may be corrupt; "
                         "the copy keeps that hash"));
  return tool::kFoundWrong;
}

Result<int> operate(Session& session, const SurgeryArguments& arguments, const Operation& operation,
                    tool::Console& console) {
  std::string doubt;
  const auto write = [&](const std::string& path, Replacement& result) -> Result<> {
    TRUSS_ASSIGN(const Image image, Image::open(session.files, path, {}));
    TRUSS_TRY(check_copy_is_current(session, console, arguments.file, image, arguments.out));
    if (!arguments.selects_commit) doubt = doubt_about_state(image);
    TRUSS_TRY(copy_file(session.files, path, result.file()));
    TRUSS_TRY(operation(session, image, arguments, result));
    // A bucket operation erases the unused pages. A page operation keeps them for later repairs.
    const Edit edit = arguments.bucket.empty() ? Edit::kPages : Edit::kContents;
    return finish_edited_copy(session.files, image, edit, result.file(), result.path());
  };
  tool::Record record;
  int code = tool::kFine;
  if (arguments.out.dry_run) {
    // A dry run performs the operation on a temporary copy and then deletes the copy.
    const std::string path = db_path(session.files, arguments.file);
    const std::string target = arguments.out.to.empty() ? path : arguments.out.to;
    TRUSS_ASSIGN(Replacement scratch,
                 write_scratch(session, console, arguments.file, arguments.out, write));
    record.add("would write", "file", target);
    code = check_and_report(record, session, scratch.path(), target);
  } else {
    TRUSS_ASSIGN(const Written written,
                 write_output(session, console, arguments.file, arguments.out, write));
    record.add("written", "file", written.path);
    if (!written.original.empty()) record.add("original", "original", written.original);
    code = check_and_report(record, session, written.path, written.path);
  }
  // A commit in the copy overwrites the corrupt meta page, and thus hides it from the check.
  if (code == tool::kFine && !doubt.empty()) record.add("caution", "caution", doubt);
  if (arguments.stayed > 0)
    record.add("pairs not moved because of key conflicts", "stayed", arguments.stayed);
  console.out << record.render(session.output.format());
  return arguments.stayed > 0 || !doubt.empty() ? tool::kFoundWrong : code;
}

tool::Command& add(tool::Command& surgery, Session& session, const char* name, const char* summary,
                   const std::shared_ptr<SurgeryArguments>& arguments, const Operation& operation) {
  tool::Command& command = surgery.command(name, summary);
  command.argument("FILE", "bolt file or data directory", &arguments->file, tool::Hint::kFile);
  arguments->out.add_to(command);
  command.run([&session, arguments, operation](tool::Console& console) {
    auto code = operate(session, *arguments, operation, console);
    return code ? *code : failed(session, console, code.error(), arguments->file);
  });
  return command;
}

/// Rewrites one meta page with the given fields. A corrupt page starts from the values of the other
/// one.
Result<> update_meta(const Image& image, const SurgeryArguments& w, File& file) {
  if (w.slot > 1) return fail(Code::kInvalidArgument, "--meta must be 0 or 1");
  const MetaPage& page = image.metas()[w.slot];
  bolt::Meta meta = page.meta ? *page.meta : image.meta();
  if (w.root.value_or(meta.root) != meta.root || w.freelist) meta.root_checksum.reset();
  meta.root = w.root.value_or(meta.root);
  meta.freelist = w.no_freelist ? bolt::kNoFreelist : w.freelist.value_or(meta.freelist);
  meta.high_water = w.high_water.value_or(meta.high_water);
  meta.txid = w.txid.value_or(meta.txid);
  return write_meta(file, meta, static_cast<int>(w.slot));
}

/// Discards the freelist. Opening the copy then scans for free pages and stores a new list.
Result<> rebuild(Session& session, const Image& image, Replacement& result) {
  TRUSS_TRY(abandon_freelist(image, result.file()));
  return result.lend([&](const std::string& path) -> Result<> {
    TRUSS_ASSIGN(auto db, bolt::DB::open(session.temporaries, path,
                                         {.no_freelist_sync = false, .page_checksums = false}));
    return {};
  });
}

void add_page_operations(tool::Command& surgery, Session& session) {
  auto copy = std::make_shared<SurgeryArguments>();
  add(surgery, session, "copy-page",
      "overwrite a page with a copy of another page, including its overflow pages", copy,
      [](Session&, const Image& image, const SurgeryArguments& w, Replacement& result) -> Result<> {
        if (w.from == 0 || w.to == 0)
          return fail(Code::kInvalidArgument,
                      "copy-page requires --page and --onto, each with a page number of 2 or more");
        return copy_page(image, result.file(), w.from, w.to);
      })
      .option("--page", "PAGE", "number of the page to copy", &copy->from)
      .option("--onto", "PAGE", "number of the page to overwrite", &copy->to)
      .example("Replace a corrupt page with an older copy:",
               "boltctl surgery copy-page db --page 40 --onto 17 --to repaired.db");

  auto clear = std::make_shared<SurgeryArguments>();
  add(surgery, session, "clear-elements", "remove a range of elements from a leaf or branch page",
      clear,
      [](Session&, const Image& image, const SurgeryArguments& w, Replacement& result) -> Result<> {
        if (w.page == 0 || w.last == 0)
          return fail(Code::kInvalidArgument,
                      "clear-elements requires --page and --last, each greater than 0");
        return clear_elements(image, result.file(), w.page, w.first, w.last);
      })
      .option("--page", "PAGE", "number of the page to remove elements from", &clear->page)
      .option("--first", "N",
              "index of the first element to remove; indexes start at 0, which is the default",
              &clear->first)
      .option("--last", "N", "remove elements up to, but not including, this index", &clear->last)
      .example("Remove the third and fourth elements of page 17:",
               "boltctl surgery clear-elements db --page 17 --first 2 --last 4 --to repaired.db");

  auto empty = std::make_shared<SurgeryArguments>();
  add(surgery, session, "clear-page", "remove all elements from a leaf page", empty,
      [](Session&, const Image& image, const SurgeryArguments& w, Replacement& result) {
        return clear_page(image, result.file(), w.page);
      })
      .option("--page", "PAGE", "number of the leaf page to empty", &empty->page)
      .example("Discard everything on page 17:",
               "boltctl surgery clear-page db --page 17 --to repaired.db");
}

void add_meta_operations(tool::Command& surgery, Session& session) {
  auto revert = std::make_shared<SurgeryArguments>();
  revert->selects_commit = true;
  add(surgery, session, "revert-meta",
      "undo the last transaction by reverting to the older meta page", revert,
      [](Session&, const Image& image, const SurgeryArguments&, Replacement& result) {
        return revert_meta(image, result.file());
      })
      .example("Undo a transaction that corrupted the file:",
               "boltctl surgery revert-meta db --to before.db");

  auto update = std::make_shared<SurgeryArguments>();
  update->selects_commit = true;
  add(surgery, session, "update-meta", "set fields of a meta page and recompute its checksum",
      update,
      [](Session&, const Image& image, const SurgeryArguments& w, Replacement& result) {
        return update_meta(image, w, result.file());
      })
      .option("--meta", "PAGE", "meta page to update: 0 or 1", &update->slot)
      .option("--root", "PAGE", "set the page number of the root bucket in the meta page",
              &update->root)
      .option("--freelist-page", "PAGE", "set the page number of the freelist in the meta page",
              &update->freelist)
      .flag("--no-freelist", "record in the meta page that the file stores no freelist",
            &update->no_freelist)
      .option("--high-water", "PAGE",
              "set the high-water mark, which is the number of the last allocated page plus one",
              &update->high_water)
      .option("--txid", "N", "set the transaction ID in the meta page", &update->txid)
      .example("Point meta page 0 at a root page found with `boltctl pages`:",
               "boltctl surgery update-meta db --meta 0 --root 12 --to repaired.db");
}

void add_freelist_operations(tool::Command& surgery, Session& session) {
  auto abandon = std::make_shared<SurgeryArguments>();
  add(surgery, session, "abandon-freelist",
      "discard the stored freelist; free pages are then found by a scan when the file is opened",
      abandon,
      [](Session&, const Image& image, const SurgeryArguments&, Replacement& result) {
        return abandon_freelist(image, result.file());
      })
      .example("Repair a file for which `boltctl check` reports freelist errors:",
               "boltctl surgery abandon-freelist db --to repaired.db");

  auto rebuilt = std::make_shared<SurgeryArguments>();
  add(surgery, session, "rebuild-freelist", "scan for free pages and store a new freelist", rebuilt,
      [](Session& with, const Image& image, const SurgeryArguments&, Replacement& result) {
        return rebuild(with, image, result);
      })
      .example("Write a copy with a rebuilt freelist:",
               "boltctl surgery rebuild-freelist db --to repaired.db");
}

/// Parses the path of the destination bucket, which does not have to exist yet.
Result<std::vector<std::string>> names_of_target(const Image& image, const std::string& word) {
  if (auto existing = resolve_bucket(image, {word})) return existing;
  std::vector<std::string> names;
  std::istringstream parts(word);
  for (std::string part; std::getline(parts, part, '/');) {
    TRUSS_ASSIGN(names.emplace_back(), parse_key({}, part, false));
  }
  return names;
}

/// Implements rename-bucket and, with an empty `new_name`, remove-bucket.
Result<> move_in_copy(Session& session, const Image& image, SurgeryArguments& w,
                      Replacement& result) {
  if (w.bucket.empty())
    return fail(Code::kInvalidArgument, "--bucket is required: name the bucket to change");
  BucketMove move;
  move.flatten = w.flatten;
  TRUSS_ASSIGN(move.from, resolve_bucket(image, {w.bucket}));
  TRUSS_ASSIGN(move.to, names_of_target(image, w.new_name));
  // Drop a snapshot's trailing SHA-256 hash, which the change would invalidate.
  TRUSS_TRY(result.file().truncate(image.file_pages() * image.page_size()));
  return result.lend([&](const std::string& path) -> Result<> {
    const bool unsynced = image.meta().freelist == bolt::kNoFreelist;
    TRUSS_ASSIGN(const auto db,
                 bolt::DB::open(session.temporaries, path,
                                {.no_freelist_sync = unsynced, .page_checksums = false}));
    TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
    TRUSS_ASSIGN(w.stayed, move_bucket(image, tx, move));
    return tx.commit();
  });
}

void add_bucket_operations(tool::Command& surgery, Session& session) {
  constexpr const char* kBucketHelp =
      "path of the bucket to change, as `boltctl buckets` prints it";
  auto renamed = std::make_shared<SurgeryArguments>();
  add(surgery, session, "rename-bucket", "rename a bucket, or move it into another bucket", renamed,
      [renamed](Session& with, const Image& image, const SurgeryArguments& w,
                Replacement& result) -> Result<> {
        if (w.new_name.empty())
          return fail(Code::kInvalidArgument, "--as is required: give the bucket's new name");
        return move_in_copy(with, image, *renamed, result);
      })
      .describe(
          "If the destination bucket exists, the two buckets are merged. If a key has different "
          "values in the two buckets, the key is not moved. The report shows the number of such "
          "keys.")
      .option("--bucket", "NAME", kBucketHelp, &renamed->bucket)
      .option("--as", "NAME", "new path of the bucket; a/b means bucket b inside bucket a",
              &renamed->new_name)
      .flag("--flatten",
            "remove one level of nesting: move the contents of each child bucket of --bucket "
            "directly into the destination bucket",
            &renamed->flatten)
      .example(
          "Move salvaged data into the bucket where it belongs:",
          "boltctl surgery rename-bucket salvaged.db --bucket lost+found --as index --in-place");
  auto removed = std::make_shared<SurgeryArguments>();
  add(surgery, session, "remove-bucket", "delete a bucket and everything in it", removed,
      [removed](Session& with, const Image& image, const SurgeryArguments&, Replacement& result) {
        return move_in_copy(with, image, *removed, result);
      })
      .option("--bucket", "NAME", kBucketHelp, &removed->bucket)
      .example("Discard the salvaged data of unknown origin:",
               "boltctl surgery remove-bucket salvaged.db --bucket lost+found --to clean.db");
}

}  // namespace

void add_surgery(tool::Command& root, Session& session) {
  tool::Command& surgery =
      root.command("surgery", "edit individual pages or buckets in a copy of the file");
  surgery
      .describe(
          "Surgery is a last resort: `boltctl salvage` is almost always the better choice. Each "
          "operation writes a modified copy, then checks the copy and reports the remaining "
          "errors; the exit code is 1 if there are any. With --in-place, the copy replaces FILE, "
          "and the old file is kept as "
          "FILE.original.")
      .example("Write a copy without the last transaction:",
               "boltctl surgery revert-meta db --to before.db");
  add_page_operations(surgery, session);
  add_meta_operations(surgery, session);
  add_freelist_operations(surgery, session);
  add_bucket_operations(surgery, session);
}

}  // namespace truss::boltctl
