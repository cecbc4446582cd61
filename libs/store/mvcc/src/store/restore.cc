#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "checkpoint/loaded_index.h"
#include "index/index_builder.h"
#include "index/received_index_impl.h"
#include "store/store_impl.h"
#include "truss/bolt/meta.h"
#include "truss/mvcc/lease_attachment.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"

/// The key index, rebuilt from the db at start and when another db takes its place.
/// Format: a restore with a bumped revision leaves an empty record. As in etcd it is a put of the
/// key
/// "", which no client can name: it outlives every compaction and counts in every HashKV.
namespace truss::mvcc {
namespace {

Unexpected out_of_order(Revision revision, bool tombstone) {
  return fail(Code::kCorruption, "bucket key: revisions are out of order at " +
                                     to_hex(RevisionKey(revision, tombstone).view()));
}

/// Asks after each few records whether the index may grow further.
class RoomCheck {
 public:
  explicit RoomCheck(const ReceivedIndex::HasRoom& has_room) : has_room_(has_room) {}

  Result<> add(const RecordFacts& record) {
    constexpr std::uint64_t kBytesPerCheck = 256 << 10;
    bytes_ += sizeof(KeyEntry) + record.key.size();
    if (bytes_ < kBytesPerCheck || !has_room_ || has_room_(std::exchange(bytes_, 0))) return {};
    return fail(Code::kResourceExhausted, "the key index needs more memory than is spare");
  }

 private:
  const ReceivedIndex::HasRoom& has_room_;
  std::uint64_t bytes_ = 0;
};

/// Builds the index from the pages themselves; several, each of a part, do so side by side, so none
/// shares a cache line with the next.
class alignas(64) PartReader final : public bolt::LeafReader {
 public:
  PartReader(IndexBuilder::Part& part, const ReceivedIndex::HasRoom& has_room)
      : part_(part), room_(has_room) {}
  Result<bool> known(std::uint64_t) override { return false; }
  Result<> pair(const bolt::KeyValue& pair) override;
  void finish() override { part_.finish(); }

  /// The revisions of its first and last record; none if it saw none.
  const std::optional<Revision>& first() const { return first_; }
  Revision last() const { return last_; }

 private:
  IndexBuilder::Part& part_;
  RoomCheck room_;
  std::optional<Revision> first_;
  Revision last_{-1, 0};
};

Result<> PartReader::pair(const bolt::KeyValue& pair) {
  TRUSS_ASSIGN(const RecordFacts record, read_facts(pair.key, pair.value));
  if (record.revision <= last_) return out_of_order(record.revision, record.tombstone);
  last_ = record.revision;
  if (!first_) first_ = last_;
  part_.add(record);
  return room_.add(record);
}

/// Builds it from what was noted of most pages.
class ReceivedIndexReader final : public bolt::LeafReader {
 public:
  ReceivedIndexReader(ReceivedIndex& noted, const ReceivedIndex::HasRoom& has_room)
      : noted_(noted.impl()), room_(has_room) {}
  Result<bool> known(std::uint64_t page) override {
    return noted_.visit(
        page, [this](KeyEntry* entry, const RecordFacts& facts) { return add(entry, facts); });
  }
  Result<> pair(const bolt::KeyValue& pair) override {
    TRUSS_ASSIGN(const RecordFacts facts, read_facts(pair.key, pair.value));
    return add(noted_.entry_of(facts), facts);
  }
  std::int64_t newest() const { return last_.main; }
  std::vector<LeasedKey> leases() const {
    std::vector<LeasedKey> out;
    for (const auto& [entry, lease] : leases_) out.push_back({IndexedKey(*entry), lease});
    return out;
  }

 private:
  /// `entry` is that of the record's key.
  Result<> add(KeyEntry* entry, const RecordFacts& record);

  ReceivedIndex::Impl& noted_;
  RoomCheck room_;
  absl::flat_hash_map<const KeyEntry*, LeaseId> leases_;
  Revision last_{-1, 0};
};

Result<> ReceivedIndexReader::add(KeyEntry* entry, const RecordFacts& record) {
  if (record.revision <= last_) return out_of_order(record.revision, record.tombstone);
  last_ = record.revision;
  entry->restore(record.revision, record.tombstone, record.created, record.version,
                 {record.lease, record.size});
  if (record.lease != 0)
    leases_.insert_or_assign(entry, LeaseId{record.lease});
  else if (!leases_.empty())
    leases_.erase(entry);
  return room_.add(record);
}

Store::Impl::Restored take_loaded(LoadedIndex& loaded, const schema::Meta& meta) {
  return {KeyIndex(std::move(loaded.keys), loaded.newest), std::move(loaded.leases), loaded.newest,
          meta.scheduled_compact.value_or(-1), meta.finished_compact.value_or(-1)};
}

}  // namespace

/// From the pages themselves, by several threads if they are many.
Result<Store::Impl::Restored> Store::Impl::read_records(
    ReadView& records, std::int64_t finished, const ReceivedIndex::HasRoom& has_room) const {
  IndexBuilder builder(finished);
  std::vector<PartReader> parts;
  while (parts.size() < std::max(1U, options.restore_threads))
    parts.emplace_back(builder.add_part(), has_room);
  std::vector<bolt::LeafReader*> all;
  for (PartReader& part : parts) all.push_back(&part);
  TRUSS_TRY(records.read_leaves(all));
  Revision last{-1, 0};
  for (PartReader& part : parts) {
    if (!part.first()) continue;
    if (*part.first() <= last) return out_of_order(*part.first(), false);
    last = part.last();
  }
  Restored out;
  out.newest = std::max<std::int64_t>(last.main, 1);
  out.index = KeyIndex(builder.take(out.leases), out.newest);
  return out;
}

Result<Store::Impl::Restored> Store::Impl::read_received(ReadView& records, ReceivedIndex& noted,
                                                         const ReceivedIndex::HasRoom& has_room) {
  ReceivedIndexReader reader(noted, has_room);
  TRUSS_TRY(records.read_leaves(reader));
  Restored out;
  out.leases = reader.leases();
  out.newest = std::max<std::int64_t>(reader.newest(), 1);
  out.index = KeyIndex(noted.impl().take_keys(), out.newest);
  return out;
}

Result<Store::Impl::Restored> Store::Impl::read_index(
    ReadView& records, const schema::Meta& meta, ReceivedIndex* noted,
    const ReceivedIndex::HasRoom& has_room) const {
  const std::int64_t finished = meta.finished_compact.value_or(-1);
  const bool has_notes = noted != nullptr && noted->size() > 0;
  TRUSS_ASSIGN(Restored out, has_notes ? read_received(records, *noted, has_room)
                                       : read_records(records, finished, has_room));
  out.finished = finished;
  out.scheduled = meta.scheduled_compact.value_or(-1);
  return out;
}

/// Needs the lock.
void Store::Impl::take(Restored& restored) {
  replaced_indexes.push_back(std::exchange(index, std::move(restored.index)));
  for (const auto& [key, lease] : restored.leases) {
    index.note_lease(key.entry(), static_cast<std::int64_t>(lease));
  }
  restored_leases = std::move(restored.leases);
  compacted = std::max(restored.finished, restored.scheduled);
  current = std::max(restored.newest, compacted);
  ++generation;
  kept_slots.clear();
  recent_counts.clear();
  creation_orders.clear();
  if (restored.scheduled <= restored.finished) return;
  logger.info("resuming an unfinished compaction", {{"revision", restored.scheduled}});
  enqueue_compaction({restored.scheduled, restored.finished, true});
}

Result<> Store::Impl::restore() {
  TRUSS_ASSIGN(auto state, backend->committed());
  TRUSS_ASSIGN(const auto meta, schema::read_meta(state.tx()));
  TRUSS_ASSIGN(ReadView records, backend->view());
  LoadedIndex* const loaded = options.loaded_index;
  TRUSS_ASSIGN(Restored restored, loaded != nullptr && loaded->belongs_to(bolt::meta_of(state.tx()))
                                      ? take_loaded(*loaded, meta)
                                      : read_index(records, meta, nullptr));
  std::unique_lock lock(mutex);
  take(restored);
  return {};
}

Result<> Store::Impl::switch_to(ReadView records, const schema::Meta& meta, ReceivedIndex* noted,
                                const std::function<void()>& adopt) {
  Result<Restored> restored =
      read_index(records, meta, noted, noted != nullptr ? noted->impl().has_room : nullptr);
  const bool lacks_room =
      noted != nullptr && !restored && restored.error().code == Code::kResourceExhausted;
  if (!restored && !lacks_room) return Unexpected(std::move(restored).error());
  if (noted != nullptr) noted->impl().clear();
  link_changes |= 1;  // The lessor will also drop its keys when it reloads the leases.
  if (lacks_room) {
    logger.info(
        "freeing the key index to make room for that of the snapshot; reads wait meanwhile");
    if (links != nullptr) links->replace_keys({});
  }
  hub->start_over([&] {
    std::unique_lock lock(mutex);
    if (lacks_room) {
      index = KeyIndex();
      restored_leases.reset();
      // The callback also returns freed memory to the system, when that is needed.
      const auto note = [noted](std::uint64_t bytes) {
        return noted->impl().has_room(bytes) || true;
      };
      restored = read_index(records, meta, nullptr, note);
      // Readers must never see the empty index.
      TRUSS_CHECK(restored.has_value(), restored.error().message);
    }
    adopt();
    take(*restored);
  });
  return {};
}

void Store::Impl::attach_restored_leases() {
  const auto keys = std::exchange(restored_leases, {});
  if (links && keys) {
    for (const auto& [key, lease] : links->replace_keys(*keys)) {
      logger.warn("key is attached to a lease that does not exist",
                  {{"lease", static_cast<std::int64_t>(lease)}, {"key", key.view()}});
    }
  }
  link_changes += link_changes % 2;
  replaced_indexes.clear();
}

std::optional<std::uint64_t> lease_attachment(const Store& store) {
  const std::uint64_t changes = Store::Impl::of(store).link_changes;
  return changes % 2 == 0 ? std::optional(changes) : std::nullopt;
}

}  // namespace truss::mvcc
