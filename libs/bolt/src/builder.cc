#include "truss/bolt/builder.h"

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "node.h"
#include "page_checksum.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/crc32c.h"

// One level of a tree is a list of items that don't make a page yet. A page is written as soon as
// it is known to be full; its first key and id go to the level above.
namespace truss::bolt {

/// Pages of a new file, made in the order of their ids and written in large pieces.
class PageStream {
 public:
  PageStream(File& file, std::uint32_t page_size, bool checksums)
      : file_(file), page_size_(page_size), checksums_(checksums), next_id_(kFirstDataPage) {
    buffer_.reserve(kPiece + kMaxPageSize);
  }

  /// Makes one page (with overflow pages where need be). `bytes` includes its checksum table. Gives
  /// the link to it.
  Result<Item> write(std::span<const Item> items, std::uint64_t bytes, bool leaf);
  /// Room for `pages` zeroed pages with the next ids, valid until the next call.
  Result<char*> raw(std::uint64_t pages, std::uint64_t& id);
  Result<> flush();

  std::uint64_t next_id() const { return next_id_; }
  std::uint64_t bytes() const { return next_id_ * page_size_; }

 private:
  static constexpr std::size_t kPiece = 1 << 20;

  File& file_;
  const std::uint64_t page_size_;
  const bool checksums_;
  std::uint64_t next_id_;
  std::string buffer_;  ///< pages not yet written, the last ones before next_id_
};

Result<> PageStream::flush() {
  if (buffer_.empty()) return {};
  TRUSS_TRY(file_.pwrite(buffer_, next_id_ * page_size_ - buffer_.size()));
  buffer_.clear();
  return {};
}

Result<char*> PageStream::raw(std::uint64_t pages, std::uint64_t& id) {
  if (buffer_.size() >= kPiece) TRUSS_TRY(flush());
  id = next_id_;
  next_id_ += pages;
  buffer_.resize(buffer_.size() + pages * page_size_);
  return buffer_.data() + buffer_.size() - pages * page_size_;
}

Result<Item> PageStream::write(std::span<const Item> items, std::uint64_t bytes, bool leaf) {
  const std::uint64_t pages =
      (bytes + (checksums_ ? kTrailerBytes : 0) + page_size_ - 1) / page_size_;
  std::uint64_t id = 0;
  TRUSS_ASSIGN(char* out, raw(pages, id));
  encode_page(items, leaf, id, static_cast<std::uint32_t>(pages - 1), out, pages * page_size_);
  const std::uint32_t checksum = checksums_ ? add_checksums(items, out, pages * page_size_, 1) : 0;
  return Item::page(items.empty() ? ByteView() : items[0].key(), id, checksum);
}

namespace {

/// Items that wait for their page. `cut` of them, `cut_bytes` long, fill one.
struct Level {
  std::vector<Item> items;
  std::uint64_t bytes = kHeaderBytes;
  std::size_t cut = 0;
  std::uint64_t cut_bytes = 0;
  /// With Options::copy, each item points into the buffer at its index. The others await reuse.
  std::vector<std::vector<char>> copies;

  Item copy_of(const Item& item, bool leaf) {
    const ByteView key = item.key(), value = leaf ? item.value() : ByteView();
    if (copies.size() == items.size()) copies.emplace_back();
    std::vector<char>& copy = copies[items.size()];
    copy.resize(std::max(copy.size(), key.size() + value.size()));
    std::copy(value.begin(), value.end(), std::copy(key.begin(), key.end(), copy.data()));
    const ByteView both(copy.data(), key.size() + value.size());
    if (!leaf) return Item::page(both, item.page(), item.checksum());
    return Item::pair(both.substr(0, key.size()), both.substr(key.size()), item.is_bucket());
  }
  /// Makes the buffers of the first `count` items reusable, after those items have been removed.
  void recycle(std::size_t count) {
    constexpr std::size_t kLargestReused = 16 << 10;
    for (std::vector<char>& copy : std::span(copies).first(count))
      if (copy.size() > kLargestReused) copy = std::vector<char>();
    for (std::size_t i = 0; i < items.size(); ++i) copies[i].swap(copies[count + i]);
  }
};

struct OpenBucket {
  ByteView name;
  std::uint64_t sequence = 0;
  std::vector<Level> levels{1};  ///< from the leaves up
  ByteView last_key;
  std::string last_key_copy;  ///< with Options::copy
  bool has_key = false;
  bool has_buckets = false;
  std::deque<std::string> owned;  ///< values of the buckets inside that are not in a page yet
};

}  // namespace

struct Builder::Impl {
  Impl(File& f, std::string p, const Options& o)
      : file(f),
        path(std::move(p)),
        options(o),
        room(o.page_size - (o.page_checksums ? kTrailerBytes : 0)),
        per_item(o.page_checksums ? kChecksumBytes : 0),
        threshold(
            std::min(room, static_cast<std::uint64_t>(std::clamp(o.fill, 0.1, 1.0) *
                                                      std::min(o.page_size, kMaxWrittenPageSize)))),
        stream(f, o.page_size, o.page_checksums) {
    open.emplace_back();
    open.back().sequence = o.sequence;
  }

  Unexpected bad(Code code, const std::string& what) const {
    return fail(code, "bolt " + path + ": " + what);
  }

  bool sorts_later() const { return options.sort_top_level && open.size() == 1; }

  Result<> check_key(ByteView key) {
    OpenBucket& bucket = open.back();
    if (key.empty() || key.size() > kMaxKeyBytes) {
      return bad(Code::kInvalidArgument,
                 "invalid key size of " + std::to_string(key.size()) + " bytes");
    }
    if (bucket.has_key && compare_keys(key, bucket.last_key) <= 0) {
      return bad(Code::kCorruption, "key " + truss::quoted(key.substr(0, 64)) +
                                        " is not greater than the one before it");
    }
    bucket.last_key = options.copy ? ByteView(bucket.last_key_copy.assign(key)) : key;
    bucket.has_key = true;
    return {};
  }

  Result<> add(OpenBucket& bucket, std::size_t at, const Item& item) {
    Level& level = bucket.levels[at];
    const std::uint64_t size = per_item + (at == 0 ? item.leaf_bytes() : item.branch_bytes());
    if (level.cut == 0 && level.items.size() >= kMinKeysPerPage && level.bytes + size > threshold) {
      level.cut = level.items.size();
      level.cut_bytes = level.bytes;
    }
    level.items.push_back(options.copy ? level.copy_of(item, at == 0) : item);
    level.bytes += size;
    if (level.cut == 0 || level.items.size() < level.cut + kMinKeysPerPage) return {};
    return emit(bucket, at, level.cut, level.cut_bytes);
  }

  /// Writes the first `count` items of a level as a page.
  Result<> emit(OpenBucket& bucket, std::size_t at, std::size_t count, std::uint64_t bytes) {
    Level& level = bucket.levels[at];
    TRUSS_ASSIGN(const Item link,
                 stream.write(std::span(level.items).first(count), bytes, at == 0));
    level.items.erase(level.items.begin(),
                      level.items.begin() + static_cast<std::ptrdiff_t>(count));
    level.bytes = level.bytes - bytes + kHeaderBytes;
    level.cut = 0;
    if (bucket.levels.size() == at + 1) bucket.levels.emplace_back();
    TRUSS_TRY(add(bucket, at + 1, link));
    if (options.copy) bucket.levels[at].recycle(count);
    return {};
  }

  /// Moves the cut so that the last page of a level doesn't get a single child.
  void leave_two(Level& level, bool leaf) const {
    if (leaf || level.items.size() - level.cut >= kMinKeysPerPage || level.cut < 3) return;
    --level.cut;
    level.cut_bytes -= per_item + level.items[level.cut].branch_bytes();
  }

  /// Writes all that is left of a tree. Gives the link to its root.
  Result<Item> close(OpenBucket& bucket) {
    for (std::size_t at = 0;; ++at) {
      Level& level = bucket.levels[at];
      const bool top = at + 1 == bucket.levels.size();
      if (top && at > 0 && level.items.size() == 1) return level.items[0];
      if (level.cut != 0 && level.bytes > room) {
        leave_two(level, at == 0);
        TRUSS_TRY(emit(bucket, at, level.cut, level.cut_bytes));
      }
      Level& rest = bucket.levels[at];
      if (!rest.items.empty() || (top && at == 0)) {
        TRUSS_TRY(emit(bucket, at, rest.items.size(), rest.bytes));
      }
    }
  }

  Result<std::string> value_of(OpenBucket& bucket) {
    const Level& leaf = bucket.levels[0];
    const std::uint64_t bytes = leaf.bytes - per_item * leaf.items.size();
    const bool inlined =
        bucket.levels.size() == 1 && !bucket.has_buckets && bytes <= options.page_size / 4;
    std::string value(kBucketHeaderBytes + (inlined ? bytes : per_item), '\0');
    store_le(value.data() + 8, bucket.sequence);
    if (inlined) {
      encode_page(leaf.items, true, 0, 0, value.data() + kBucketHeaderBytes, bytes);
    } else {
      TRUSS_ASSIGN(const Item root, close(bucket));
      store_le(value.data(), root.page());
      if (options.page_checksums) store_le(value.data() + kBucketHeaderBytes, root.checksum());
    }
    return value;
  }

  Result<Meta> write_metas(const Item& root, std::uint64_t freelist,
                           std::uint32_t freelist_checksum) {
    Meta meta{.page_size = options.page_size,
              .root = root.page(),
              .sequence = open.back().sequence,
              .freelist = freelist,
              .high_water = stream.next_id(),
              .txid = 1,
              .freelist_checksum = freelist_checksum};
    if (options.page_checksums) meta.root_checksum = root.checksum();
    std::string metas(std::size_t{2} * options.page_size, '\0');
    encode_meta(meta, 1, metas.data() + options.page_size);
    meta.txid = 2;
    encode_meta(meta, 0, metas.data());
    TRUSS_TRY(file.pwrite(metas, 0));
    return meta;
  }

  File& file;
  const std::string path;
  const Options options;
  const std::uint64_t room;      ///< bytes of a page before its trailer
  const std::uint64_t per_item;  ///< bytes of each element in the checksum table
  const std::uint64_t threshold;
  PageStream stream;
  std::deque<OpenBucket> open;  ///< from the top level down; items point into them, so none moves
  std::multimap<std::string, std::string> unsorted;  ///< name and value, with sort_top_level
  std::uint64_t pairs = 0;
};

Builder::Builder(File& file, std::string path, const Options& options)
    : impl_(std::make_unique<Impl>(file, std::move(path), options)) {}
Builder::~Builder() = default;

Result<> Builder::put(ByteView key, ByteView value) {
  if (impl_->open.size() == 1) {
    return impl_->bad(Code::kInvalidArgument, "the top level can hold only buckets, not values");
  }
  TRUSS_TRY(impl_->check_key(key));
  if (value.size() > kMaxValueBytes) {
    return impl_->bad(Code::kInvalidArgument,
                      "invalid value size of " + std::to_string(value.size()) + " bytes");
  }
  ++impl_->pairs;
  return impl_->add(impl_->open.back(), 0, Item::pair(key, value, false));
}

Result<> Builder::begin_bucket(ByteView name, std::uint64_t sequence) {
  if (impl_->open.size() > kMaxNesting) {
    return impl_->bad(Code::kInvalidArgument, "buckets are nested too deeply");
  }
  if (!impl_->sorts_later()) TRUSS_TRY(impl_->check_key(name));
  impl_->open.back().has_buckets = true;
  OpenBucket& bucket = impl_->open.emplace_back();
  bucket.name = name;
  bucket.sequence = sequence;
  return {};
}

Result<> Builder::end_bucket() {
  if (impl_->open.size() == 1) {
    return impl_->bad(Code::kInvalidArgument, "no bucket is open");
  }
  TRUSS_ASSIGN(std::string value, impl_->value_of(impl_->open.back()));
  const ByteView name = impl_->open.back().name;
  impl_->open.pop_back();
  if (impl_->sorts_later()) {
    impl_->unsorted.emplace(name, std::move(value));
    return {};
  }
  OpenBucket& parent = impl_->open.back();
  if (parent.levels[0].items.empty()) parent.owned.clear();
  parent.owned.push_back(std::move(value));
  return impl_->add(parent, 0, Item::pair(name, parent.owned.back(), true));
}

Result<Meta> Builder::finish() {
  if (impl_->open.size() != 1)
    return impl_->bad(Code::kInvalidArgument,
                      "cannot finish the file while a bucket is still open");
  for (const auto& [name, value] : impl_->unsorted) {
    TRUSS_TRY(impl_->check_key(name));
    TRUSS_TRY(impl_->add(impl_->open.back(), 0, Item::pair(name, value, true)));
  }
  TRUSS_ASSIGN(const Item root, impl_->close(impl_->open.back()));
  std::uint64_t freelist = kNoFreelist;
  std::uint32_t freelist_checksum = 0;
  if (impl_->options.store_freelist) {
    TRUSS_ASSIGN(char* page, impl_->stream.raw(1, freelist));
    store_le(page, freelist);
    store_le(page + 8, kFreelistFlag);
    freelist_checksum = crc32c(ByteView(page, impl_->options.page_size));
  }
  TRUSS_TRY(impl_->stream.flush());
  TRUSS_ASSIGN(Meta meta, impl_->write_metas(root, freelist, freelist_checksum));
  TRUSS_TRY(impl_->file.sync());
  return meta;
}

std::uint64_t Builder::bytes_written() const { return impl_->stream.bytes(); }
std::uint64_t Builder::pairs() const { return impl_->pairs; }

}  // namespace truss::bolt
