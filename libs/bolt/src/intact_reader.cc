#include "truss/bolt/intact_reader.h"

#include "page_checksum.h"
#include "page_source.h"
#include "truss/common/crc32c.h"

namespace truss::bolt {
namespace {

/// Whether a leaf would have the checksum `expected` if each record had the checksum that the table
/// lists for it. Everything outside the corrupt records is then intact, and is not the remains of
/// an older page. A CRC is linear, so a corrupt record changes the running checksum of the page by
/// as much as it changes its own.
bool differs_only_in_records(const PageRef& page, std::uint32_t expected) {
  if (!page.leaf || !page.has_trailer()) return false;
  std::uint32_t crc = 0;
  const char* covered = page.data;
  for (std::uint32_t i = 0; i < page.count; ++i) {
    KeyValue pair;
    if (!page.pair(i, pair) || pair.key.data() < covered) return false;
    const ByteView record(pair.key.data(), pair.key.size() + pair.value.size());
    const std::uint32_t own = crc32c(record, static_cast<std::uint32_t>(pair.key.size()));
    const char* end = record.data() + record.size();
    crc = crc32c(ByteView(covered, end), crc) ^ own ^ page.checksum(i);
    covered = end;
  }
  return crc32c(ByteView(covered, page.data + page.bytes), crc) == expected;
}

/// Visits the pairs of one tree in order, and stops at the first corrupt page or record.
class IntactWalk {
 public:
  /// The flag tells whether the page that holds the pair has a checksum.
  using Visitor = std::function<bool(const KeyValue& pair, bool checksums)>;

  /// \param only_last  visit only the last pair
  IntactWalk(const View& view, File& file, ByteView from, bool only_last, Visitor visit)
      : view_(view),
        source_(view, &file),
        from_(from),
        only_last_(only_last),
        visit_(std::move(visit)) {}

  std::optional<Corruption> tree(std::uint64_t root, PageChecksum checksum) {
    page({root, checksum});
    return std::move(corruption_);
  }

  /// `value` is that of the bucket's element in its parent.
  std::optional<Corruption> bucket(ByteView value, bool checksums) {
    const auto root = value.size() < kBucketHeaderBytes ? 0 : load_le<std::uint64_t>(value.data());
    if (root != 0) return tree(root, checksums ? root_checksum_of(value) : PageChecksum());
    PageRef inlined;
    View::load_inline(value, inlined) ? leaf(inlined, {}) : malformed({});
    return std::move(corruption_);
  }

 private:
  struct Place {
    std::uint64_t id = 0;
    PageChecksum checksum{};
    ByteView first{};
    std::optional<ByteView> end{};
    int depth = 0;
  };

  // Each of these functions returns false if the walk ends.

  bool page(const Place& at) {
    if (at.depth > kMaxWalkDepth || ++pages_ > view_.page_limit) return malformed(at);
    std::string storage;
    const auto loaded = source_.load(at.id, at.checksum, 1, storage);
    if (loaded) return loaded->leaf ? leaf(*loaded, at) : branch(*loaded, at);
    // `storage` holds whatever could be read of the page.
    if (!at.checksum) return report(at, loaded.error());
    // A flipped bit in the overflow count adds pages that are not part of this one.
    std::string first = storage.substr(0, view_.page_size);
    PageRef damaged;
    const std::string as_read = storage;
    for (std::string* bytes : {&storage, &first}) {
      if (restore_redundant_bytes(*bytes, *at.checksum) &&
          damaged.read_header(bytes->data(), bytes->size())) {
        if (!damaged.leaf && !children_confirm(damaged, as_read)) return report(at, loaded.error());
        return damaged.leaf ? leaf(damaged, at) : branch(damaged, at);
      }
    }
    if (damaged.read_header(storage.data(), storage.size()) &&
        differs_only_in_records(damaged, *at.checksum)) {
      return intact_records(damaged, at, loaded.error());
    }
    return report(at, loaded.error());
  }

  /// Whether each child whose checksum was corrected has that checksum. An outdated page can differ
  /// from the expected one by what looks like one flipped bit.
  bool children_confirm(const PageRef& parent, ByteView as_read) {
    if (checksum_bytes(parent.count) > parent.bytes) return false;
    const std::uint64_t table = parent.bytes - checksum_bytes(parent.count);
    for (std::uint32_t i = 0; i < parent.count; ++i) {
      const auto before = load_le<std::uint32_t>(as_read.data() + table + i * kChecksumBytes);
      std::string storage;
      if (before != parent.checksum(i) &&
          !source_.load(parent.child(i), parent.checksum(i), 1, storage)) {
        return false;
      }
    }
    return true;
  }

  /// Reports only the keys between the intact neighbors of corrupt records as affected.
  bool intact_records(const PageRef& pairs, const Place& at, const Error& error) {
    std::string first(at.first);
    bool in_hole = false;
    const auto hole_until = [&](std::optional<ByteView> end) {
      return report({at.id, at.checksum, first, end, at.depth}, error);
    };
    for (std::uint32_t i = only_last_ && pairs.count > 0 ? pairs.count - 1 : 0; i < pairs.count;
         ++i) {
      KeyValue pair;
      if (!pairs.pair(i, pair) || !pairs.record_matches(i, pair)) {
        in_hole = true;
        continue;
      }
      if (in_hole && pair.key > from_) return hole_until(pair.key);
      in_hole = false;
      if (pair.key >= from_ && !visit_(pair, true)) return false;
      first = std::string(pair.key) + '\0';
    }
    return !in_hole || hole_until(at.end);
  }

  bool branch(const PageRef& parent, const Place& at) {
    for (std::uint32_t i = only_last_ ? parent.count - 1 : 0; i < parent.count; ++i) {
      Place child{parent.child(i), std::nullopt, at.first, at.end, at.depth + 1};
      if (at.checksum) child.checksum = parent.checksum(i);
      if (i > 0 && !parent.key(i, child.first)) return malformed(at);
      if (i + 1 < parent.count && !parent.key(i + 1, child.end.emplace())) return malformed(at);
      if (child.end && *child.end <= from_) continue;
      if (!page(child)) return false;
    }
    return true;
  }

  bool leaf(const PageRef& pairs, const Place& at) {
    if (only_last_ && pairs.count == 0 && at.depth > 0) return malformed(at);
    const std::uint32_t first = only_last_ && pairs.count > 0 ? pairs.count - 1 : 0;
    for (std::uint32_t i = first; i < pairs.count; ++i) {
      KeyValue pair;
      if (!pairs.pair(i, pair)) return malformed(at);
      if (pair.key >= from_ && !visit_(pair, at.checksum.has_value())) return false;
    }
    return true;
  }

  bool malformed(const Place& at) {
    return report(at, view_.corrupt_page(at.id, "the page is malformed"));
  }

  bool report(const Place& at, const Error& error) {
    corruption_ = Corruption{
        *view_.path,  at.id, {}, std::string(at.first), std::optional<std::string>(at.end),
        error.message};
    return false;
  }

  const View& view_;
  PageSource source_;
  const ByteView from_;
  const bool only_last_;
  const Visitor visit_;
  std::uint64_t pages_ = 0;  ///< bounds the walk of a tree that refers to pages repeatedly
  std::optional<Corruption> corruption_;
};

std::optional<Corruption> walk_bucket(File& file, const std::string& path, const Meta& meta,
                                      ByteView name, ByteView from, bool only_last,
                                      const IntactReader::Visitor& visit) {
  View view;
  view.page_size = meta.page_size;
  view.page_limit = meta.high_water;
  view.path = &path;
  const auto pair = [&](const KeyValue& kv, bool) {
    return kv.is_bucket || visit(kv.key, kv.value);
  };
  std::optional<Corruption> inside;
  const auto enter = [&](const KeyValue& kv, bool checksums) {
    if (kv.key != name || !kv.is_bucket) return false;
    inside = IntactWalk(view, file, from, only_last, pair).bucket(kv.value, checksums);
    if (inside) inside->bucket = name;
    return false;
  };
  auto above = IntactWalk(view, file, name, false, enter).tree(meta.root, meta.root_checksum);
  return above ? above : inside;
}

}  // namespace

std::optional<Corruption> IntactReader::scan(ByteView bucket, ByteView from,
                                             const Visitor& visit) const {
  return walk_bucket(file_, path_, meta_, bucket, from, false, visit);
}

std::optional<std::string> IntactReader::last_key(ByteView bucket) const {
  std::string last;
  const auto note = [&](ByteView key, ByteView) {
    last = key;
    return false;
  };
  if (walk_bucket(file_, path_, meta_, bucket, {}, true, note)) return std::nullopt;
  return last;
}

}  // namespace truss::bolt
