#include "truss/recovery/unreadable_pages.h"

#include <cerrno>
#include <memory>
#include <utility>
#include <vector>

#include "truss/bolt/walk.h"

namespace truss::recovery {
namespace {

struct alignas(kDirectAlign) AlignedPage {
  char bytes[bolt::kDefaultPageSize];
};

/// Finds a bucket and a key that lead through each of the given pages.
class PageOccupants final : public bolt::PageWalk::Observer {
 public:
  explicit PageOccupants(const std::set<std::uint64_t>& pages) : pages_(pages) {}

  void page(std::uint64_t id, const bolt::PageRef& page, int) override {
    const auto next = pages_.lower_bound(id);
    if (next == pages_.end() || *next > id + page.overflow() || bucket_.empty()) return;
    if (ByteView key; page.count > 0 && page.key(0, key)) found.emplace_back(bucket_, key);
  }
  void enter_bucket(const bolt::KeyValue& element, const bolt::PageRef*) override {
    bucket_ = element.key;
  }
  void leave_bucket() override { bucket_.clear(); }

  std::vector<std::pair<std::string, std::string>> found;

 private:
  const std::set<std::uint64_t>& pages_;
  std::string bucket_;
};

/// Rewrites one record unchanged. The commit then moves its page, and all parent pages, elsewhere.
Result<> rewrite_pair(bolt::Tx& tx, const std::string& bucket_name, const std::string& key) {
  TRUSS_ASSIGN(auto bucket, tx.bucket(bucket_name));
  if (!bucket) return {};
  TRUSS_ASSIGN(const auto value, bucket->get(key));
  return value ? bucket->put(key, std::string(*value)) : Result<>();
}

}  // namespace

std::set<std::uint64_t> unreadable_pages(File* file, const DatabaseCorruption& damage) {
  std::set<std::uint64_t> pages;
  if (file == nullptr) return pages;
  const auto buffer = std::make_unique<AlignedPage>();
  for (const bolt::Corruption& corruption : damage.pages) {
    const auto read = file->pread(buffer->bytes, corruption.page * sizeof buffer->bytes);
    if (!read && read.error().sys_errno == EIO) pages.insert(corruption.page);
  }
  return pages;
}

/// Moves the records of a rebuilt database out of `pages`, which the disk failed to read in the old
/// file. The storage may have mapped the new file to the same bad blocks.
Result<> vacate_pages(FileSystem& files, Process& process, const std::string& path,
                      const std::set<std::uint64_t>& pages) {
  if (pages.empty()) return {};
  // A large mapping makes this commit extend the file by a whole step. Otherwise the member would
  // soon do that, which on FUSE drops the cached pages, including one that has been reused.
  const bolt::Options options{.initial_mmap_size = 32 << 20, .page_checksums = true};
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, path, options,
                              [&process](std::string_view why) { process.fatal(why); }));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  bolt::PageSet seen(bolt::view_of(tx).page_limit);
  PageOccupants occupants(pages);
  bolt::PageWalk walk(bolt::view_of(tx), seen, false, true, [](const Error&) {});
  walk.observe(&occupants);
  walk.tree(bolt::meta_of(tx));
  for (const auto& [bucket, key] : occupants.found) TRUSS_TRY(rewrite_pair(tx, bucket, key));
  return tx.commit();
}

}  // namespace truss::recovery
