#include "truss/bolt/sound_root.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "checksum_scan.h"
#include "database.h"
#include "page_checksum.h"
#include "root_difference.h"
#include "tree_survey.h"
#include "truss/bolt/check.h"
#include "truss/bolt/file_check.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/verify.h"
#include "truss/common/mapping_faults.h"
#include "truss/common/own_files.h"
#include "truss/common/space_claims.h"
#include "used_pages.h"

/// A bolt file has two roots, one in each meta page ("slot"). find_sound_root() returns the newest
/// usable one. It walks the newest tree with pages_of(), and verifies the last commit with
/// check_last_commit(). If either fails, take_older() validates the older root. go_back_to() then
/// overwrites the corrupt root's meta page. written_by() returns the transaction ID from a page's
/// trailer, which only pages that Truss wrote have.
namespace truss::bolt {
namespace {

/// An open file and its two roots.
struct Roots {
  std::unique_ptr<File> file;
  std::shared_ptr<Mapping> map;
  std::uint64_t file_pages = 0;
  Meta newest;
  int slot = 0;
  std::optional<Meta> older;
  bool checksums = false;  ///< the newest commit wrote page checksums

  View view(const Meta& meta, const std::string& path) const {
    return {map, map->data(), meta.page_size, std::min(meta.high_water, file_pages), &path};
  }
};

/// Opens, locks and maps the file. With `read_all`, it first checks that the pages of both roots
/// are readable, and omits the older root if they are not.
Result<Roots> open_roots(FileSystem& fs, const std::string& path, OpenOptions options,
                         bool populate, bool read_all = true) {
  Roots out;
  TRUSS_ASSIGN(out.file, fs.open(path, options));
  TRUSS_TRY(lock_file(*out.file, path, options.write));
  TRUSS_ASSIGN(const std::uint64_t bytes, out.file->size());
  TRUSS_ASSIGN(out.map, out.file->map(std::max<std::uint64_t>(bytes, 1), {.populate = populate}));
  TRUSS_ASSIGN(const std::string head, read_head(*out.file));
  TRUSS_ASSIGN(const MetaChoice choice, choose_meta(head, path));
  const std::uint64_t high_water = std::max(choice.meta.high_water, choice.other.high_water);
  const bool readable =
      !read_all ||
      is_readable(*out.file, *out.map, std::min(bytes, high_water * choice.meta.page_size));
  if (!readable) {
    // Touching an unreadable page would end the process. The page is harmless if the newest root
    // does not use it, provided that the older root is then left alone.
    TRUSS_ASSIGN(const std::vector<Corruption> corrupt, verify_file(fs, path));
    if (!corrupt.empty()) return fail(Code::kCorruption, corrupt.front().message);
  }
  out.newest = choice.meta;
  out.slot = choice.slot;
  const std::uint64_t page_size = choice.meta.page_size;
  out.file_pages = bytes / page_size;
  const auto meta_page = [&](int slot) {
    return ByteView(head).substr(static_cast<std::uint64_t>(slot) * page_size, page_size);
  };
  out.checksums = has_checksum_mark(meta_page(choice.slot));
  if (choice.other_valid && readable) out.older = choice.other;
  return out;
}

/// Verifies that every page written by the newest commit reached the disk. Those are the pages that
/// are in its tree but not in the older tree. `newest_pages` holds all pages of the newest tree.
Result<> check_last_commit(const Roots& roots, const View& newest, const PageSet& newest_pages) {
  if (!roots.older || !roots.checksums) return {};
  const Meta& meta = roots.newest;
  const Meta& older_meta = *roots.older;
  const View older = roots.view(older_meta, *newest.path);
  // The first walk finds the subtrees that both trees share. The second checks all other pages.
  PageSet shared(newest_pages.limit());
  // Another program may have started to overwrite the older tree. In that case, neither the check
  // nor a rollback is possible.
  const auto untouched = [&](const PageRef& page) {
    return written_by(page).value_or(UINT64_MAX) <= older_meta.txid;
  };
  const auto note = [&](std::uint64_t id) { shared.insert({id, 1}); };
  if (!walk_difference(older, *roots.file, older_meta.root, newest_pages, untouched, note))
    return {};
  const char* wrong = nullptr;
  const auto as_written = [&](const PageRef& page) {
    // If the disk has lost a meta page, several commits lie between the two roots.
    const std::uint64_t writer = written_by(page).value_or(0);
    if (writer > older_meta.txid && writer <= meta.txid) return true;
    wrong = page.data;
    return false;
  };
  if (walk_difference(newest, *roots.file, meta.root, shared, as_written, [](std::uint64_t) {}))
    return {};
  if (wrong == nullptr) {
    return fail(Code::kCorruption, "bolt " + *newest.path + ": a page written by transaction " +
                                       std::to_string(meta.txid) + " is corrupt or unreadable");
  }
  return Unexpected(newest.corrupt(
      wrong,
      "the page does not contain the data written by transaction " + std::to_string(meta.txid)));
}

/// Checks that no later transaction has overwritten a page of the older root's tree.
class Untouched final : public PageWalk::Observer {
 public:
  explicit Untouched(std::uint64_t txid) : txid_(txid) {}
  void page(std::uint64_t, const PageRef& page, int) override {
    intact_ = intact_ && written_by(page).value_or(0) <= txid_;
  }
  void enter_bucket(const KeyValue&, const PageRef*) override {}
  void leave_bucket() override {}
  bool intact() const { return intact_; }

 private:
  std::uint64_t txid_;
  bool intact_ = true;
};

Unexpected truncated_error(const Meta& meta, const View& view) {
  return fail(Code::kCorruption,
              "bolt " + *view.path + ": the file is truncated after page " +
                  std::to_string(view.page_limit) + "; it should extend to page " +
                  std::to_string(meta.high_water - 1) + ", which ends at offset " +
                  std::to_string(meta.high_water * meta.page_size));
}

/// Returns all pages of a tree, or an error if the tree is not usable.
Result<std::shared_ptr<const PageSet>> pages_of(const View& view, const Meta& meta,
                                                unsigned threads) {
  if (view.page_limit < meta.high_water) return truncated_error(meta, view);
  TRUSS_ASSIGN(PageSet pages, reachable_pages(view, meta, threads, nullptr, Verify::kLinks));
  return std::make_shared<const PageSet>(std::move(pages));
}

/// Whether `older` is free of the corruption in the newest root. An older root without checksums
/// cannot show by itself that it shares a corrupt page.
bool avoids_corruption(const Roots& roots, const SoundRoot& older, const std::string& path) {
  if (older.meta.root_checksum || !roots.newest.root_checksum) return true;
  const std::vector<Corruption> corrupt = scan_all(roots.view(roots.newest, path), roots.newest);
  return std::ranges::none_of(
      corrupt, [&](const Corruption& found) { return older.pages->contains(found.page); });
}

/// Validates and returns the older root. Errors: kCorruption if it is corrupt too.
Result<SoundRoot> take_older(const Roots& roots, const std::string& path, unsigned threads) {
  const View view = roots.view(*roots.older, path);
  std::optional<std::string> fault;
  check_state(view, *roots.older, threads, [&](const std::string& first) {
    if (!fault) fault = first;
  });
  if (fault) return fail(Code::kCorruption, *fault);
  PageSet seen(view.page_limit);
  Untouched untouched(roots.older->txid);
  PageWalk walk(view, seen, /*strict=*/false, /*stop_early=*/false, [](const Error&) {});
  walk.observe(&untouched);
  walk.tree(roots.older->root);
  if (!untouched.intact())
    return fail(Code::kCorruption,
                "cannot roll back to the previous transaction, because a later transaction "
                "overwrote some of its pages");
  SoundRoot out{*roots.older, 1 - roots.slot, /*older=*/true, {}, nullptr};
  TRUSS_ASSIGN(out.pages, pages_of(view, out.meta, threads));
  return out;
}

/// `walked` holds the pages of the newest tree, or is null if that tree has yet to be walked.
Result<SoundRoot> choose_root(const Roots& roots, const std::string& path, unsigned threads,
                              const std::shared_ptr<const PageSet>& walked) {
  const View view = roots.view(roots.newest, path);
  const Result<std::shared_ptr<const PageSet>> pages =
      walked ? walked : pages_of(view, roots.newest, threads);
  const Result<> status =
      pages.and_then([&](const auto& all) { return check_last_commit(roots, view, *all); });
  SoundRoot newest{roots.newest, roots.slot, false, {}, pages.value_or(nullptr)};
  if (status) return newest;
  newest.damage = status.error().message;
  if (roots.older && roots.older->txid != roots.newest.txid) {
    if (auto older = take_older(roots, path, threads);
        older && avoids_corruption(roots, *older, path)) {
      older->damage = newest.damage;
      return older;
    }
  }
  // No rollback is possible. A tree without checksums is still used if it can be walked.
  if (pages && !roots.newest.root_checksum) return newest;
  return Unexpected(status.error());
}

}  // namespace

Result<SoundRoot> find_sound_root(FileSystem& fs, const std::string& path, unsigned threads,
                                  bool populate) {
  TRUSS_ASSIGN(const Roots roots, open_roots(fs, path, {}, populate));
  return choose_root(roots, path, threads, nullptr);
}

void check_idle_file(FileSystem& fs, const View& view, const Meta& meta, unsigned threads,
                     const FaultReport& report, const WalkProgress& progress) {
  const auto used = std::make_shared<PageSet>(view.page_limit);
  if (check_and_collect(view, meta, threads, report, {}, progress, *used) > 0) return;
  const auto roots = open_roots(fs, *view.path, {}, /*populate=*/false);
  if (!roots) return;
  const bool is_newest_tree = meta.freelist == kNoFreelist && meta.txid == roots->newest.txid &&
                              meta.root == roots->newest.root;
  const auto root = choose_root(*roots, *view.path, threads, is_newest_tree ? used : nullptr);
  if (root && !root->damage.empty()) report(root->damage);
}

Result<SoundRoot> survey_file(FileSystem& fs, const std::string& path, ByteView bucket,
                              LeafVisitor& visitor) {
  TRUSS_ASSIGN(const Roots roots, open_roots(fs, path, {}, /*populate=*/false, /*read_all=*/false));
  const View view = roots.view(roots.newest, path);
  if (view.page_limit < roots.newest.high_water) return truncated_error(roots.newest, view);
  TRUSS_ASSIGN(PageSet pages, survey_tree(view, roots.newest, *roots.file, bucket, visitor,
                                          SurveyExtent::kAllBuckets));
  TRUSS_TRY(check_last_commit(roots, view, pages));
  return SoundRoot{
      roots.newest, roots.slot, false, {}, std::make_shared<const PageSet>(std::move(pages))};
}

namespace {

/// Collects the IDs of referenced pages that cannot be read.
class MissingPages final : public PageWalk::Observer {
 public:
  explicit MissingPages(PageSet& pages) : pages_(pages) {}
  void page(std::uint64_t, const PageRef&, int) override {}
  void enter_bucket(const KeyValue&, const PageRef*) override {}
  void leave_bucket() override {}
  void hole(std::uint64_t id, const KeyBounds&) override { pages_.insert({id, 1}); }

 private:
  PageSet& pages_;
};

/// Copies the meta pages, and the pages of the newest tree that are not in `kept`, to `aside`.
Result<> set_aside(const Roots& roots, const PageSet& kept, FileSystem& fs, const std::string& path,
                   const std::string& aside) {
  const View view = roots.view(roots.newest, path);
  PageSet pages(view.page_limit);
  pages.insert({0, kFirstDataPage});
  MissingPages holes(pages);
  PageWalk walk(view, pages, /*strict=*/false, /*stop_early=*/false, [](const Error&) {});
  walk.observe(&holes);
  walk.tree(roots.newest.root);
  TRUSS_ASSIGN(const auto file, create_anew(fs, aside));
  for (std::uint64_t id = 0; id < pages.limit(); ++id) {
    if (!pages.contains(id) || kept.contains(id)) continue;
    const std::uint64_t at = id * view.page_size;
    TRUSS_TRY(file->pwrite(ByteView(view.base + at, view.page_size), at));
  }
  TRUSS_TRY(file->sync());
  return fs.sync_dir(parent_path(aside));
}

}  // namespace

Result<> go_back_to(const SoundRoot& root, FileSystem& fs, const std::string& path,
                    const std::string& aside) {
  TRUSS_ASSIGN(const Roots roots, open_roots(fs, path, {.write = true}, false));
  if (auto kept = set_aside(roots, *root.pages, fs, path, aside); !kept) {
    if (!is_out_of_space(kept.error())) return kept;
    (void)fs.remove(aside);  // The copy is optional, and a full disk must not prevent the start.
  }
  // Use a new transaction ID, so that pages left by the corrupt transaction cannot be mistaken for
  // pages of the next one. Adding 2 keeps the parity, which selects the meta page.
  Meta meta = root.meta;
  meta.txid = roots.newest.txid + 2;
  std::string page(root.meta.page_size, '\0');
  encode_meta(meta, 1 - root.slot, page.data());
  TRUSS_TRY(roots.file->pwrite(page, static_cast<std::uint64_t>(1 - root.slot) * page.size()));
  return roots.file->sync();
}

}  // namespace truss::bolt
