#include <array>

#include "read/replay.h"
#include "truss/common/executor.h"

namespace truss::archive {
namespace {

/// Enough blocks to justify starting a thread that reads them, and few enough to stay in the cache.
struct BlockBatch {
  std::array<std::string, 2> blocks;
  std::size_t count = 0;

  bool is_last() const { return count < blocks.size(); }
  Result<> fill(ObjectReader& reader, const Keys& keys) {
    for (count = 0; count < blocks.size(); ++count) {
      TRUSS_ASSIGN(const bool more, reader.next_block(keys, blocks[count]));
      if (!more) break;
    }
    return {};
  }
};

Result<> show_pairs(ByteView block, BaseBackupVisitor& visitor) {
  FieldReader in(block);
  for (ByteView key; in.next();) {
    const auto tag = static_cast<Tag>(in.field());
    if (tag == Tag::kBucket) TRUSS_TRY(visitor.on_bucket(in.bytes()));
    if (tag == Tag::kKey) key = in.bytes();
    if (tag == Tag::kValue) TRUSS_TRY(visitor.on_pair(key, in.bytes()));
  }
  if (in.ok()) return {};
  return fail(Code::kCorruption, "a record in the file cannot be decoded");
}

}  // namespace

/// Passes a base backup to `visitor` in batches, while another thread reads the next batch.
Result<> read_base_backup(Store& store, const Keys& keys, const ObjectId& id,
                          BaseBackupVisitor& visitor) {
  TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store, id));
  BlockBatch present, next;
  Result<> filled = next.fill(reader, keys);
  while (filled) {
    std::swap(present, next);
    Thread ahead;
    if (!present.is_last()) ahead = Thread("base", [&] { filled = next.fill(reader, keys); });
    Result<> shown;
    for (std::size_t i = 0; shown && i < present.count; ++i)
      shown = show_pairs(present.blocks[i], visitor);
    ahead.join();
    if (!shown && shown.error().code == Code::kCorruption) return fail(id.name(), shown.error());
    if (!shown || present.is_last()) return shown;
  }
  return filled;
}

Result<Event> event_of_pair(ByteView key, ByteView value) {
  TRUSS_ASSIGN(const schema::DecodedRevision when, schema::decode_revision(key));
  TRUSS_ASSIGN(const schema::KeyValueView kv, schema::decode_key_value(value));
  return Event{when.revision, when.tombstone, kv};
}

}  // namespace truss::archive
