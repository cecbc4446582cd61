#include "truss/bolt/intact_reader.h"

#include "page_checksum.h"
#include "truss/bolt/tree_walk.h"
#include "truss/common/crc32c.h"

// Reads what is intact in a corrupt file. A page's checksum is stored in its parent. A page also
// ends with a table of checksums, one for each record or child, and a trailer (see
// page_checksum.h). A leaf with a wrong checksum can therefore still have records that are provably
// intact.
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

/// Visits the pairs of one top-level bucket in order, and stops at the first corrupt page or
/// record.
class IntactWalk : public TreeWalk<IntactWalk> {
 public:
  /// \param only_last  visit only the last pair
  IntactWalk(const View& view, File& file, ByteView bucket, ByteView from, bool only_last,
             const IntactReader::Visitor& visit)
      : TreeWalk(view, &file, nullptr),
        bucket_(bucket),
        from_(from),
        only_last_(only_last),
        visit_(visit) {}

  std::optional<Corruption> run(const Meta& meta) {
    visit_subtree(PageWalk::whole(meta));
    return std::move(corruption_);
  }

  /// Loads a page. If its checksum is wrong, first tries to restore the page in memory. Failing
  /// that, accepts a leaf in which only records are corrupt, and sets `record_error_` for
  /// visit_leaf().
  Result<PageRef> load(const Subtree& at, std::string& storage) {
    auto loaded = TreeWalk::load(at, storage);
    if (loaded || !at.checksum) return loaded;
    // `storage` holds whatever could be read. Try to restore all of it, and then only its first
    // page, because a flipped bit in the overflow count adds pages that are not part of this one.
    const std::string as_read = storage;
    std::string first = storage.substr(0, view_.page_size);
    PageRef page;
    for (std::string* bytes : {&storage, &first}) {
      if (!restore_redundant_bytes(*bytes, *at.checksum)) continue;
      storage.swap(*bytes);
      if (!page.read_header(storage.data(), storage.size())) return loaded;
      return page.leaf || children_confirm(page, as_read) ? page : loaded;
    }
    if (!page.read_header(storage.data(), storage.size()) ||
        !differs_only_in_records(page, *at.checksum))
      return loaded;
    record_error_ = loaded.error();
    return page;
  }

  void visit_branch(const PageRef& page, const Subtree& at) {
    TreeWalk::visit_branch(page, at, first_element(page));
    // The last pair stops the walk, so a walk that is still running has found none.
    if (only_last_ && in_bucket_ && !stopped())
      on_fault(at, view_.corrupt_page(at.root, "the last leaf is empty"));
  }
  void visit_child(const PageRef&, std::uint32_t, const Subtree& at) {
    if (!at.bounds.has_high || at.bounds.high > start_key()) visit_subtree(at);
  }
  void visit_leaf(const PageRef& page, const Subtree& at) {
    const auto error = std::exchange(record_error_, std::nullopt);
    error ? visit_intact_records(page, at, *error)
          : TreeWalk::visit_leaf(page, at, first_element(page));
  }

  /// At the top level, looks for the bucket and enters it. Inside it, passes the pairs to the
  /// visitor. The walk stops after that bucket, when the visitor returns false, or after the
  /// `only_last_` pair.
  void visit_pair(const PageRef&, std::uint32_t, const KeyValue& pair, const Subtree& at) {
    if (pair.key < start_key()) return;
    if (in_bucket_) {
      if ((pair.is_bucket || visit_(pair.key, pair.value)) && !only_last_) return;
    } else if (pair.key == bucket_ && pair.is_bucket) {
      in_bucket_ = true;
      visit_bucket(pair, {at.root, {}, at.depth, 0, at.checksum});
    }
    stop();
  }

  void on_fault(const Subtree& at, const Error& error) {
    corruption_ = Corruption{*view_.path,
                             at.root,
                             std::string(in_bucket_ ? bucket_ : ""),
                             std::string(at.bounds.low),
                             at.bounds.end(),
                             error.message};
    stop();
  }

 private:
  /// Returns the first key of interest at the current level of the walk.
  ByteView start_key() const { return in_bucket_ ? from_ : bucket_; }
  std::uint32_t first_element(const PageRef& page) const {
    return only_last_ && in_bucket_ && page.count > 0 ? page.count - 1 : 0;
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
          !TreeWalk::load({parent.child(i), {}, 0, 0, parent.checksum(i)}, storage)) {
        return false;
      }
    }
    return true;
  }

  /// Visits the intact records of a corrupt leaf. At a corrupt record, reports only the keys
  /// between its intact neighbors as affected.
  void visit_intact_records(const PageRef& pairs, const Subtree& at, const Error& error) {
    std::string first(at.bounds.low);
    bool after_corrupt_record = false;
    for (std::uint32_t i = first_element(pairs); i < pairs.count && !stopped(); ++i) {
      KeyValue pair;
      if (!pairs.pair(i, pair) || !pairs.record_matches(i, pair)) {
        after_corrupt_record = true;
        continue;
      }
      if (after_corrupt_record && pair.key > start_key())
        return on_fault({at.root, {first, pair.key, true, true}}, error);
      after_corrupt_record = false;
      visit_pair(pairs, i, pair, at);
      first = std::string(pair.key) + '\0';
    }
    if (after_corrupt_record)
      on_fault({at.root, {first, at.bounds.high, true, at.bounds.has_high}}, error);
  }

  const ByteView bucket_;
  const ByteView from_;
  const bool only_last_;
  const IntactReader::Visitor& visit_;
  bool in_bucket_ = false;
  std::optional<Error> record_error_;  ///< The leaf that was just loaded has corrupt records.
  std::optional<Corruption> corruption_;
};

std::optional<Corruption> walk_bucket(File& file, const std::string& path, const Meta& meta,
                                      ByteView name, ByteView from, bool only_last,
                                      const IntactReader::Visitor& visit) {
  View view;
  view.page_size = meta.page_size;
  view.page_limit = meta.high_water;
  view.path = &path;
  return IntactWalk(view, file, name, from, only_last, visit).run(meta);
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
