#include "truss/bolt/skim.h"

#include <algorithm>
#include <vector>

#include "bucket_walk.h"
#include "truss/common/crc32c.h"
#include "truss/common/crc32c_combine.h"
#include "tx_impl.h"

/// Skimming lists or removes large records without reading their values.
///
/// Each leaf ends with a table of its records' checksums. A CRC is linear, so the checksum of the
/// leaf can be computed from the table entries of its large records and from its other bytes. A
/// match verifies everything except the large records. The Skimmer must confirm ("recognize") their
/// keys from another source, or the whole leaf is read and verified.
namespace truss::bolt {
namespace {

using SkimmedRecords = std::vector<SkimmedRecord>;

/// Lists the records of an unverified leaf, and skips the values of `large_bytes` or more. Returns
/// false if the leaf must be read completely, because it is small, has no checksum table, or is
/// corrupt.
bool skim_leaf(const PageRef& page, PageChecksum expected, SkimmedRecords& out,
               std::uint64_t large_bytes = kSkimmedRecordBytes) {
  out.clear();
  if (!page.leaf || !expected || page.bytes <= large_bytes) return false;
  std::uint32_t crc = 0;
  const char* covered = page.data;
  for (std::uint32_t i = 0; i < page.count; ++i) {
    KeyValue pair;
    if (!page.pair(i, pair) || pair.key.data() < covered) return false;
    if (i > 0 && out.back().pair.key >= pair.key) return false;
    out.push_back({pair});
    if (pair.value.size() < large_bytes) continue;
    out.back().stored_checksum = page.checksum(i);
    crc = out.back().crc(crc32c(ByteView(covered, pair.key.data()), crc));
    covered = pair.value.data() + pair.value.size();
  }
  return crc32c(ByteView(covered, page.data + page.bytes), crc) == *expected;
}

class SkimWalk : public BucketWalk<SkimWalk> {
 public:
  SkimWalk(const Bucket::Impl& bucket, ByteView from, Skimmer& skimmer)
      : BucketWalk(bucket), from_(from), skimmer_(skimmer) {}

  /// Fills `records_` if the leaf can be skimmed. Otherwise it is verified, and visit_pair() fills
  /// them.
  Result<PageRef> load(const Subtree& at, std::string& storage) {
    PageRef page;
    if (view_.load(at.root, page) && skim_leaf(page, at.checksum, records_) && all_recognized())
      return page;
    records_.clear();
    return BucketWalk::load(at, storage);
  }
  void visit_branch(const PageRef& page, const Subtree& at) {
    std::uint32_t i = 0;
    page.child_index(from_, i) ? BucketWalk::visit_branch(page, at, i) : bad_element(page, i, at);
  }
  void visit_leaf(const PageRef& page, const Subtree& at) {
    if (records_.empty()) BucketWalk::visit_leaf(page, at);
    if (stopped()) return;
    const auto is_wanted = [this](const SkimmedRecord& record) { return record.pair.key >= from_; };
    const auto more = skimmer_.leaf({std::ranges::find_if(records_, is_wanted), records_.end()});
    if (!more) return on_fault(at, more.error());
    if (!*more) stop();
  }
  void visit_pair(const PageRef&, std::uint32_t, const KeyValue& pair, const Subtree&) {
    records_.push_back({pair});
  }

 private:
  bool all_recognized() {
    return std::ranges::all_of(records_, [this](const SkimmedRecord& record) {
      if (record.pair.is_bucket) return false;
      return !record.stored_checksum || skimmer_.recognizes(record.pair);
    });
  }

  const ByteView from_;
  Skimmer& skimmer_;
  SkimmedRecords records_;
};

/// If the page of `link` is a large leaf whose keys are exactly a prefix of `keys`, replaces it
/// with an empty node and returns the number of its records. Otherwise returns 0. `end` is the
/// exclusive upper bound of the leaf's key range.
///
/// Skimming does not verify the leaf's keys, only their number N. That is enough: all of `keys`
/// exist in the bucket, so if the first N are below `end`, they must be the keys of this leaf.
std::size_t discard_leaf(Tx::Impl& tx, Item& link, std::span<const ByteView> keys,
                         std::optional<ByteView> end) {
  PageRef page;
  if (link.has_node() || !tx.view.checksums || !tx.view.load(link.page(), page)) return 0;
  if (page.count == 0 || page.count > keys.size() || (end && keys[page.count - 1] >= *end))
    return 0;
  SkimmedRecords records;
  const auto has_key = [](const SkimmedRecord& record, ByteView key) {
    return record.pair.key == key && !record.pair.is_bucket;
  };
  if (!skim_leaf(page, link.checksum(), records) ||
      !std::ranges::equal(records, keys.first(page.count), has_key)) {
    return 0;
  }
  Node* empty = new_node(tx.writer->objects, true, 1);
  empty->pages = {link.page(), std::uint64_t{page.overflow()} + 1};
  empty->unbalanced = true;
  link = Item::node(link.key(), empty);
  return page.count;
}

/// Removes those of `keys` that are in the same leaf as the first one, and returns their number.
Result<std::size_t> remove_from_leaf(Bucket::Impl& bucket, std::span<const ByteView> keys) {
  TRUSS_ASSIGN(Node * node, bucket.root_in_memory());
  std::optional<ByteView> end;
  for (int depth = 0; !node->leaf; ++depth) {
    if (depth == kMaxDepth) return Unexpected(bucket.too_deep());
    const std::uint32_t i = node->child_index(keys.front());
    if (i + 1 < node->count) end = node->items[i + 1].key();
    if (const std::size_t count = discard_leaf(bucket.tx, node->items[i], keys, end)) return count;
    TRUSS_ASSIGN(node, bucket.child_in_memory(*node, i));
  }
  std::size_t count = 0;
  do {
    bool exact = false;
    const std::uint32_t at = node->lower_bound(keys[count], exact);
    if (exact) TRUSS_TRY(bucket.remove_pair(*node, at));
  } while (++count < keys.size() && keys[count - 1] < keys[count] && (!end || keys[count] < *end));
  return count;
}

}  // namespace

bool matches_without_large_records(const PageRef& leaf, std::uint32_t expected) {
  SkimmedRecords records;
  return skim_leaf(leaf, expected, records, kIsolatedBytes);
}

std::uint32_t SkimmedRecord::crc(std::uint32_t seed) const {
  if (!stored_checksum) return crc32c(pair.value, crc32c(pair.key, seed));
  // The stored checksum has the size of the key as its seed.
  return crc32c_combine(seed ^ static_cast<std::uint32_t>(pair.key.size()), *stored_checksum,
                        pair.key.size() + pair.value.size());
}

Result<> skim(const Bucket& bucket, ByteView from, Skimmer& skimmer) {
  const Bucket::Impl& tree = Bucket::Impl::of(bucket);
  if (tree.tx.writable() || tree.tx.done) {
    return fail(
        Code::kFailedPrecondition,
        "bolt " + *tree.tx.view.path + ": a bucket can be skimmed only in a read transaction");
  }
  const Tx::Impl::Pin pin(tree.tx);
  return SkimWalk(tree, from, skimmer).run();
}

Result<> Bucket::remove_all(std::span<const ByteView> keys) {
  TRUSS_TRY(impl_->writable());
  ++impl_->version;
  while (!keys.empty()) {
    TRUSS_ASSIGN(const std::size_t count, remove_from_leaf(*impl_, keys));
    keys = keys.subspan(count);
  }
  return {};
}

}  // namespace truss::bolt
