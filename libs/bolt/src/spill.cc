#include <algorithm>

#include "bucket_impl.h"
#include "database.h"
#include "page_checksum.h"
#include "truss/common/check.h"
#include "tx_impl.h"

// Turns the nodes of a commit into page images: children before parents, split by fill percent,
// each in newly allocated pages; the old pages are freed.
namespace truss::bolt {
namespace {

/// Largest page with overflow. Element positions are 32 bits wide.
constexpr std::uint64_t kMaxObjectBytes = std::uint64_t{1} << 31;
/// A node with so few items is never split (it gets overflow pages).
constexpr std::uint32_t kNeverSplit = 2 * kMinKeysPerPage;
/// Beyond this size of page images, a commit encodes new leaves twice instead of keeping them.
constexpr std::uint64_t kMaxImageBytes = 16 << 20;

class Spiller {
 public:
  Spiller(Tx::Impl& tx, double fill, bool isolates)
      : tx_(tx),
        isolates_(isolates),
        page_size_(tx.view.page_size),
        kept_free_(tx.writes_checksums() ? kTrailerBytes : 0),
        per_item_(tx.writes_checksums() ? kChecksumBytes : 0),
        threshold_(std::min(page_size_ - kept_free_,
                            static_cast<std::uint64_t>(static_cast<double>(page_size_) * fill))) {}

  /// Writes the tree and returns the link to its root.
  Result<Item> tree(Node& root) {
    Node* above = new_node(arena(), false, 8);
    TRUSS_TRY(node(root, *above));
    if (above->count == 0) return write({}, true, kHeaderBytes);
    while (above->count > 1) {
      Node* next = new_node(arena(), false, 8);
      pieces(*above, *next);
      above = next;
    }
    return above->items[0];
  }

 private:
  Arena& arena() { return tx_.writer->objects; }

  Result<> node(Node& n, Node& parent) {
    TRUSS_TRY(tx_.free(n.pages));
    if (n.leaf) {
      isolates_ ? isolated_pieces(n, parent) : pieces(n, parent);
      return {};
    }
    Node* written = new_node(arena(), false, n.count + 8);
    for (const Item& item : n.all()) {
      if (item.has_node()) prefetch_bytes(item.node()->items, item.node()->all().size_bytes());
    }
    const Item* unchanged = n.items;
    for (const Item& item : n.all()) {
      if (!item.has_node()) continue;
      written->append(arena(), {std::exchange(unchanged, &item + 1), &item});
      TRUSS_TRY(node(*item.node(), *written));
    }
    written->append(arena(), {unchanged, n.items + n.count});
    pieces(*written, parent);
    return {};
  }

  /// Writes each large value of a leaf by itself, and the records between them as usual.
  void isolated_pieces(const Node& leaf, Node& parent) {
    const auto is_large = [](const Item& item) { return item.value().size() >= kIsolatedBytes; };
    Item* const end = leaf.items + leaf.count;
    for (Node part = leaf; part.items != end; part.items += part.count) {
      const auto small = std::find_if(part.items, end, is_large) - part.items;
      part.count = std::max(static_cast<std::uint32_t>(small), 1U);
      pieces(part, parent);
    }
  }

  /// Writes a node, children written, as one or more pages, and links them in `parent`.
  void pieces(const Node& n, Node& parent) {
    std::uint64_t rest = n.bytes() + per_item_ * n.count;
    for (std::uint32_t at = 0; at < n.count;) {
      const std::uint32_t length = piece_length(n, at, rest);
      const std::span<const Item> items = n.all().subspan(at, length);
      std::uint64_t bytes = rest;
      if (at + length < n.count) {
        bytes = kHeaderBytes;
        for (std::uint32_t i = at; i < at + length; ++i) bytes += n.item_bytes(i) + per_item_;
      }
      parent.insert(arena(), parent.count, write(items, n.leaf, bytes));
      rest -= bytes - kHeaderBytes;
      at += length;
    }
  }

  /// Items from `at` on that go in the next page; `rest` = bytes of a page of all that are left.
  std::uint32_t piece_length(const Node& n, std::uint32_t at, std::uint64_t rest) const {
    const std::uint32_t left = n.count - at;
    if (rest + kept_free_ <= page_size_ || left <= kMinKeysPerPage) return left;
    if (left <= kNeverSplit && rest <= kMaxObjectBytes) return left;
    std::uint64_t size = kHeaderBytes;
    std::uint32_t i = 0;
    for (; i < left - kMinKeysPerPage; ++i) {
      size += n.item_bytes(at + i) + per_item_;
      if (i >= kMinKeysPerPage && size > threshold_) break;
    }
    return i;
  }

  /// Writes one page, which needs `bytes` without its trailer, and returns the link to it.
  Item write(std::span<const Item> items, bool leaf, std::uint64_t bytes) {
    const std::uint64_t pages = (bytes + kept_free_ + page_size_ - 1) / page_size_;
    const std::uint64_t id = tx_.writer->freelist.allocate(pages);
    const ByteView first_key = items.empty() ? ByteView() : items[0].key();
    if (tx_.encodes_late()) {
      tx_.dirty.push_back({id, pages * page_size_, nullptr, items, leaf});
      return Item::page(first_key, id, 0);
    }
    const bool is_repeated = kept_free_ > 0 && leaf && pages == 1 &&
                             tx_.dirty.size() * page_size_ >= kMaxImageBytes && are_new(items);
    if (is_repeated) {
      tx_.dirty.push_back({id, page_size_, nullptr, items, true, tx_.meta.txid});
      scratch_.resize(page_size_);
    }
    char* out = is_repeated ? scratch_.data() : tx_.new_page(id, pages);
    encode_page(items, leaf, id, static_cast<std::uint32_t>(pages - 1), out, pages * page_size_);
    const std::uint32_t checksum =
        kept_free_ > 0 ? add_checksums(items, out, pages * page_size_, tx_.meta.txid) : 0;
    return Item::page(first_key, id, checksum);
  }

  /// Bytes in the mapping could differ between two encodings.
  bool are_new(std::span<const Item> items) const {
    const std::less<const char*> before;
    const char* const end = tx_.view.base + tx_.view.page_limit * page_size_;
    return std::ranges::all_of(items, [&](const Item& item) {
      return before(item.key().data(), tx_.view.base) || !before(item.key().data(), end);
    });
  }

  Tx::Impl& tx_;
  std::string scratch_;
  bool isolates_;
  std::uint64_t page_size_;
  std::uint64_t kept_free_;  ///< bytes of each page
  std::uint64_t per_item_;   ///< bytes of each element in the checksum table
  std::uint64_t threshold_;
};

}  // namespace

Result<> Bucket::Impl::spill() {
  for (auto& [child_name, child] : children) {
    if (!child->changed()) continue;
    TRUSS_TRY(child->spill());
    TRUSS_ASSIGN(const ByteView value, child->encoded_value());
    Path path;
    TRUSS_TRY(descend(child_name, path));
    bool exact = false;
    const std::uint32_t at = path.leaf->lower_bound(child_name, exact);
    if (!exact) {
      return fail(Code::kCorruption, "bolt " + *tx.view.path + ": keys out of order near bucket " +
                                         truss::quoted(child_name));
    }
    path.leaf->items[at].set_value(value);
  }
  if (!root_node) return {};
  if (fits_inline()) {
    root = 0;
    return tx.free(root_node->pages);
  }
  TRUSS_ASSIGN(const Item link, Spiller(tx, fill, isolates).tree(*root_node));
  root = link.page();
  if (tx.writes_checksums()) root_checksum = link.checksum();
  return {};
}

bool Bucket::Impl::fits_inline() const {
  if (!parent || !root_node->leaf) return false;
  for (const Item& item : root_node->all()) {
    if (item.is_bucket()) return false;
  }
  return root_node->bytes() <= tx.view.page_size / 4;
}

Result<ByteView> Bucket::Impl::encoded_value() {
  const std::uint64_t image = root != 0 ? 0 : root_node ? root_node->bytes() : inline_page.bytes;
  const bool with_checksum = root != 0 && root_checksum;
  const std::uint64_t size = kBucketHeaderBytes + (with_checksum ? kChecksumBytes : image);
  char* out = tx.writer->bytes.bytes(size);
  store_le(out, root);
  store_le(out + 8, sequence);
  if (with_checksum) store_le(out + kBucketHeaderBytes, *root_checksum);
  if (image > 0 && root_node) {
    encode_page(root_node->all(), true, 0, 0, out + kBucketHeaderBytes, image);
  } else if (image > 0) {
    std::memcpy(out + kBucketHeaderBytes, inline_page.data, image);
  }
  return ByteView(out, size);
}

}  // namespace truss::bolt
