#include <algorithm>

#include "checkpoint/loaded_index.h"
#include "truss/mvcc/checkpoint.h"

/// The checkpoint is a saved copy of the key index. It consists of segment files. Each segment
/// describes some leaf pages of the bucket `key`, by storing their records without the values.
/// Loading has three steps:
/// 1. Verify the segments, and read their lists of leaves.
/// 2. Walk the database's tree. recognize() selects each leaf that a segment still describes, so
/// that the walk skips it. read() gets the other leaves, and builds segments in memory for them.
/// 3. Merge the sorted records of all selected leaves into the key index.
namespace truss::mvcc {
namespace {

/// Orders the heap of the merge, so that the segment with the first record is on top.
bool has_later_record(const SegmentReader* a, const SegmentReader* b) {
  const int order = a->record().key.compare(b->record().key);
  return order != 0 ? order > 0 : a->record().revision > b->record().revision;
}

/// Turns records, sorted by key and revision, into the entries of a LoadedIndex.
class EntryCollector {
 public:
  explicit EntryCollector(LoadedIndex& index) : index_(index) {}

  /// Returns false if the record is out of order.
  bool add(const RecordFacts& record) {
    const int order = entry_ ? record.key.compare(entry_->key()) : 1;
    if (order < 0 || (order == 0 && record.revision <= entry_->last())) return false;
    if (order > 0) {
      end_entry();
      entry_ = KeyEntry::make(record.key, record.lease != 0);
    }
    entry_->restore(record.revision, record.tombstone, record.created, record.version,
                    {record.lease, record.size});
    lease_ = record.lease;
    index_.newest = std::max(index_.newest, record.revision.main);
    return true;
  }

  void finish() {
    end_entry();
    index_.keys = keys_.take();
  }

 private:
  void end_entry() {
    if (!entry_) return;
    if (lease_ != 0) index_.leases.push_back({IndexedKey(*entry_), LeaseId{lease_}});
    keys_.add(std::move(entry_));
  }

  LoadedIndex& index_;
  KeyTree::Builder keys_;
  KeyEntry::Ptr entry_;
  std::int64_t lease_ = 0;  ///< the lease of the last record of `entry_`
};

class CheckpointLoader final : public bolt::LeafVisitor {
 public:
  Result<LoadedCheckpoint> load(FileSystem& fs, const std::string& dir, const std::string& db) {
    TRUSS_ASSIGN(const FileInfo database, fs.stat(db));
    TRUSS_TRY(read_segments(fs, dir, database.size));
    if (segments_.empty()) return fail(Code::kCorruption, dir + ": there is no intact segment");
    TRUSS_ASSIGN(bolt::SoundRoot root,
                 bolt::survey_file(fs, db, schema::bucket_name(schema::BucketId::kKey), *this));
    // Reject a checkpoint that matches no leaf, or that is from a later commit than the database.
    const auto is_newer = [&](const auto& segment) { return segment->txid() > root.meta.txid; };
    if (skipped_pages_ == 0 || std::ranges::any_of(segments_, is_newer))
      return fail(Code::kFailedPrecondition, dir + ": the database was replaced or is outdated");
    TRUSS_TRY(end_segment());
    TRUSS_TRY(index_->merge(segments_));
    const std::uint64_t page_size = root.meta.page_size;
    index_->meta = root.meta;
    index_->undescribed_bytes = read_pages_ * page_size;
    return LoadedCheckpoint{std::move(root), index_, skipped_pages_ * page_size,
                            index_->undescribed_bytes};
  }

  std::uint64_t recognize(const bolt::LeafName& name) override {
    const SegmentCatalog::Place* place = index_->catalog.use(name);
    if (place == nullptr) return 0;
    by_number_.at(place->segment)->select(place->leaf);
    skipped_pages_ += place->pages;
    return place->pages;
  }

  Result<> read(const bolt::LeafName& name, const bolt::PageRef& leaf) override {
    read_pages_ += std::uint64_t{leaf.overflow()} + 1;
    TRUSS_TRY(builder_.add(name, leaf));
    return builder_.is_full() ? end_segment() : Result<>();
  }

 private:
  /// Reads at most `max_bytes`. The leaves of a segment that is left out come from the database.
  Result<> read_segments(FileSystem& fs, const std::string& dir, std::uint64_t max_bytes) {
    TRUSS_ASSIGN(const auto numbers, list_checkpoint_segments(fs, dir));
    for (const std::uint64_t number : numbers) {
      if (const auto file = fs.open(checkpoint_segment_path(dir, number), {}))
        (*file)->read_ahead(0, kMaxSegmentBytes);
    }
    for (const std::uint64_t number : numbers) {
      auto bytes = read_file(fs, checkpoint_segment_path(dir, number),
                             std::min(max_bytes, kMaxSegmentBytes));
      if (!bytes) continue;
      const std::uint64_t size = bytes->size();
      auto segment = SegmentReader::open(*std::move(bytes));
      if (!segment) continue;
      (*segment)->stream_from(fs, checkpoint_segment_path(dir, number));
      max_bytes -= std::min(max_bytes, size);
      index_->catalog.add(number, size, (*segment)->leaves());
      by_number_[number] = segment->get();
      segments_.push_back(*std::move(segment));
    }
    return {};
  }

  /// The leaves that were read from the database take part in the merge as further segments.
  Result<> end_segment() {
    if (builder_.leaves().empty()) return {};
    TRUSS_ASSIGN(auto segment, SegmentReader::open(std::exchange(builder_, {}).encode(0)));
    for (std::size_t leaf = 0; leaf < segment->leaves().size(); ++leaf) segment->select(leaf);
    segments_.push_back(std::move(segment));
    return {};
  }

  const std::shared_ptr<LoadedIndex> index_ = std::make_shared<LoadedIndex>();
  std::vector<std::unique_ptr<SegmentReader>> segments_;
  std::map<std::uint64_t, SegmentReader*> by_number_;
  SegmentBuilder builder_;
  std::uint64_t skipped_pages_ = 0;
  std::uint64_t read_pages_ = 0;
};

}  // namespace

Result<> LoadedIndex::merge(std::span<const std::unique_ptr<SegmentReader>> segments) {
  std::vector<SegmentReader*> heap;
  for (const auto& segment : segments) {
    if (segment->next()) heap.push_back(segment.get());
  }
  const auto later = [](const auto* a, const auto* b) { return has_later_record(a, b); };
  std::ranges::make_heap(heap, later);
  EntryCollector entries(*this);
  while (!heap.empty()) {
    std::ranges::pop_heap(heap, later);
    SegmentReader* const first = heap.back();
    bool more = false;
    // Stay with this segment for as long as its records come first.
    do {
      if (!entries.add(first->record()))
        return fail(Code::kCorruption, "the records of the checkpoint are out of order");
      more = first->next();
    } while (more && !later(first, heap.front()));
    if (more) {
      std::ranges::push_heap(heap, later);
    } else {
      heap.pop_back();
    }
  }
  if (std::ranges::any_of(segments, &SegmentReader::is_malformed))
    return fail(Code::kCorruption, "a record of the checkpoint is malformed");
  entries.finish();
  return {};
}

Result<LoadedCheckpoint> load_checkpoint(FileSystem& fs, const std::string& dir,
                                         const std::string& db) {
  TRUSS_TRY(fs.stat(checkpoint_marker(dir)));
  return CheckpointLoader().load(fs, dir, db);
}

}  // namespace truss::mvcc
