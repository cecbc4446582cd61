#include "truss/bolt/immutable_lookup.h"

#include "database.h"
#include "tx_impl.h"

// Looks up records whose values never change. Any intact record with the key is then the right one,
// so only the record is verified, not the pages above it. On any failure, get() falls back to the
// verifying Bucket::get(). `leaf_` and `next_` remember the position after the previous key. With
// `is_exact_`, request() asks the kernel to read just the needed bytes of the mapping.
namespace truss::bolt {
namespace {

/// A page is requested in one piece unless it is larger than this and has few elements.
constexpr std::uint64_t kWholePageBytes = 32 << 10;
constexpr std::uint32_t kFewElements = 8;

}  // namespace

Result<std::optional<ByteView>> ImmutableLookup::get(ByteView key) {
  KeyValue pair;
  if (!Bucket::Impl::of(bucket_).tx.done && (is_near(key) || descend(key)) &&
      find_in_leaf(key, pair)) [[likely]]
    return pair.value;
  leaf_ = {};
  return bucket_.get(key);
}

/// Whether `key` is in the range of the remaining elements of the previous key's leaf.
bool ImmutableLookup::is_near(ByteView key) const {
  ByteView first, last;
  return next_ < leaf_.count && leaf_.key(leaf_.count - 1, last) && compare_keys(key, last) <= 0 &&
         leaf_.key(next_, first) && compare_keys(first, key) <= 0;
}

/// Finds the leaf for `key` without verifying any page.
bool ImmutableLookup::descend(ByteView key) {
  const Bucket::Impl& tree = Bucket::Impl::of(bucket_);
  if (!tree.root_checksum || tree.root == 0 || tree.tx.writable()) return false;
  next_ = 0;
  leaf_verified_ = false;
  leaf_checksum_ = *tree.root_checksum;
  std::uint64_t id = tree.root;
  for (int depth = 0; depth < kMaxDepth && load(id); ++depth) {
    if (leaf_.leaf) {
      __builtin_prefetch(leaf_.data + leaf_.bytes - 1);  // the checksum table
      return true;
    }
    std::uint32_t i = 0;
    if (!leaf_.child_index(key, i)) break;
    id = leaf_.child(i);
    leaf_checksum_ = leaf_.checksum(i);
  }
  return false;
}

/// Loads page `id` into `leaf_`. An exact lookup first requests the bytes that a search of the page
/// touches, because a fault on a requested page does not trigger the kernel's read-ahead.
bool ImmutableLookup::load(std::uint64_t id) {
  const View& view = Bucket::Impl::of(bucket_).tx.view;
  if (!is_exact_ || id >= view.page_limit) return view.load(id, leaf_);
  request(view.base + id * view.page_size, view.page_size);
  if (!view.load(id, leaf_)) return false;
  if (leaf_.bytes <= kWholePageBytes || leaf_.count > kFewElements) {
    request(leaf_.data + view.page_size, leaf_.bytes - view.page_size);
    return true;
  }
  for (std::uint32_t i = 0; i < leaf_.count; ++i) {
    if (ByteView key; leaf_.key(i, key)) request(key.data(), key.size());
  }
  request(leaf_.data + leaf_.bytes - view.page_size, view.page_size);  // the checksum table
  return true;
}

void ImmutableLookup::request(const char* start, std::uint64_t bytes) const {
  const Tx::Impl& tx = Bucket::Impl::of(bucket_).tx;
  // A length of zero would request the rest of the file.
  if (bytes > 0) tx.db->read_ahead(static_cast<std::uint64_t>(start - tx.view.base), bytes);
}

/// Returns whether `leaf_` holds an intact record for `key`. Tries the next element first.
bool ImmutableLookup::find_in_leaf(ByteView key, KeyValue& out) {
  std::uint32_t i = next_;
  bool exact = i > 0 && leaf_.key(i, out.key) && out.key == key;
  if (!exact && !leaf_.lower_bound(key, i, exact)) return false;
  if (!exact || !leaf_.pair(i, out) || out.is_bucket) return false;
  next_ = i + 1;
  if (is_exact_ && leaf_.bytes > kWholePageBytes) request(out.value.data(), out.value.size());
  if (leaf_verified_ || leaf_.record_matches(i, out)) return true;
  // A leaf that etcd wrote has no checksum table.
  leaf_verified_ = leaf_.matches(leaf_checksum_);
  return leaf_verified_;
}

}  // namespace truss::bolt
