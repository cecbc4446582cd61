#include "checkpoint/segment.h"

#include <algorithm>
#include <array>

#include "truss/common/crc32c.h"

/// A segment is one file of the key index's checkpoint. It stores the records of some leaf pages of
/// the bucket `key`, without their values (RecordFacts). Its parts are a header, a table of the
/// leaves, the records sorted by key and revision, and a CRC-32C. Numbers are varints. A key omits
/// the prefix that it shares with the previous key, and a main revision is relative to the first
/// one in its leaf (`first_main`).
namespace truss::mvcc {
namespace {

constexpr ByteView kSegmentMagic = "TRUSSIX1";
/// Three varints of at least one byte, and two checksums.
constexpr std::size_t kMinLeafBytes = 11;
/// A record has at most nine varints in addition to its key.
constexpr std::size_t kMaxRecordNumberBytes = 9 * 10;
constexpr std::uint64_t kSegmentChunkBytes = 64 << 10;

constexpr std::uint64_t kTombstoneFlag = 1;
constexpr std::uint64_t kLeaseFlag = 2;
constexpr std::uint64_t kVersionFlag = 4;  ///< absent if the record has created its key
constexpr int kFlagBits = 3;

void append_number(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

void append_checksum(std::string& out, std::uint32_t value) {
  std::array<char, sizeof value> bytes{};
  store_le(bytes.data(), value);
  out.append(bytes.data(), bytes.size());
}

std::size_t shared_prefix(ByteView a, ByteView b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

}  // namespace

Result<> SegmentBuilder::add(const bolt::LeafName& name, const bolt::PageRef& leaf) {
  SegmentLeaf added{name, std::uint64_t{leaf.overflow()} + 1};
  for (std::uint32_t i = 0; i < leaf.count; ++i) {
    bolt::KeyValue pair;
    if (!leaf.pair(i, pair) || pair.is_bucket)
      return fail(Code::kCorruption, "bucket key: malformed page " + std::to_string(name.page));
    TRUSS_ASSIGN(RecordFacts facts, read_facts(pair.key, pair.value));
    if (!records_.empty() && facts.revision <= records_.back().facts.revision)
      return fail(Code::kCorruption, "bucket key: revisions are out of order");
    if (i == 0) added.first_main = static_cast<std::uint64_t>(facts.revision.main);
    const ByteView key = std::exchange(facts.key, {});
    records_.push_back({facts, keys_.size(), key.size(), leaves_.size()});
    keys_ += key;
  }
  leaves_.push_back(added);
  return {};
}

/// Sorts by key, and then by position, which is revision order. Most comparisons need only a key's
/// head: the eight bytes after the prefix that all keys share.
std::vector<const SegmentBuilder::Record*> SegmentBuilder::sorted() const {
  ByteView common = records_.empty() ? ByteView() : key_of(records_.front());
  for (const Record& record : records_) {
    if (!key_of(record).starts_with(common))
      common = common.substr(0, shared_prefix(common, key_of(record)));
  }
  std::vector<std::pair<std::uint64_t, const Record*>> heads;
  heads.reserve(records_.size());
  for (const Record& record : records_) {
    std::array<char, sizeof(std::uint64_t)> head{};
    key_of(record).copy(head.data(), head.size(), common.size());
    heads.emplace_back(load_be64(head.data()), &record);
  }
  std::ranges::sort(heads, [this](const auto& a, const auto& b) {
    if (a.first != b.first) return a.first < b.first;
    const int order = key_of(*a.second).compare(key_of(*b.second));
    return order != 0 ? order < 0 : a.second < b.second;
  });
  std::vector<const Record*> out(heads.size());
  std::ranges::transform(heads, out.begin(), [](const auto& head) { return head.second; });
  return out;
}

void SegmentBuilder::encode(const Record& record, ByteView previous_key, std::string& out) const {
  const RecordFacts& facts = record.facts;
  const auto main = static_cast<std::uint64_t>(facts.revision.main);
  const bool creates = facts.created == facts.revision.main && facts.version == 1;
  const std::uint64_t flags = (facts.tombstone ? kTombstoneFlag : 0) |
                              (facts.lease != 0 ? kLeaseFlag : 0) |
                              (creates || facts.tombstone ? 0 : kVersionFlag);
  const std::size_t shared = shared_prefix(key_of(record), previous_key);
  append_number(out, shared);
  append_number(out, (record.key_size - shared) << kFlagBits | flags);
  out += key_of(record).substr(shared);
  append_number(out, record.leaf);
  append_number(out, main - leaves_[record.leaf].first_main);
  append_number(out, static_cast<std::uint64_t>(facts.revision.sub));
  append_number(out, facts.size.bytes());
  if ((flags & kVersionFlag) != 0) {
    append_number(out, main - static_cast<std::uint64_t>(facts.created));
    append_number(out, static_cast<std::uint64_t>(facts.version));
  }
  if ((flags & kLeaseFlag) != 0) append_number(out, static_cast<std::uint64_t>(facts.lease));
}

std::string SegmentBuilder::encode(std::uint64_t txid) const {
  std::string out(kSegmentMagic);
  append_number(out, txid);
  append_number(out, leaves_.size());
  for (const SegmentLeaf& leaf : leaves_) {
    append_number(out, leaf.name.page);
    append_number(out, leaf.pages);
    append_number(out, leaf.first_main);
    append_checksum(out, leaf.name.checksum);
    append_checksum(out, leaf.name.key_checksum);
  }
  ByteView previous_key;
  for (const Record* record : sorted()) {
    encode(*record, previous_key, out);
    previous_key = key_of(*record);
  }
  append_checksum(out, crc32c(out));
  return out;
}

Result<std::unique_ptr<SegmentReader>> SegmentReader::open(std::string bytes) {
  std::unique_ptr<SegmentReader> reader(new SegmentReader(std::move(bytes)));
  const ByteView all = reader->bytes_;
  const ByteView body = all.substr(0, all.size() - std::min(all.size(), sizeof(std::uint32_t)));
  if (!body.starts_with(kSegmentMagic) ||
      crc32c(body) != load_le<std::uint32_t>(all.data() + body.size())) {
    return fail(Code::kCorruption, "the checkpoint segment is corrupt or has an unknown format");
  }
  reader->rest_ = body.substr(kSegmentMagic.size());
  reader->txid_ = reader->number();
  reader->read_leaves();
  if (reader->malformed_) return fail(Code::kCorruption, "the checkpoint segment is malformed");
  return reader;
}

void SegmentReader::read_leaves() {
  leaves_.resize(number(rest_.size() / kMinLeafBytes));
  selected_.resize(leaves_.size());
  for (SegmentLeaf& leaf : leaves_) {
    leaf.name.page = number();
    leaf.pages = number(UINT32_MAX);
    leaf.first_main = number(INT64_MAX);
    leaf.name.checksum = checksum();
    leaf.name.key_checksum = checksum();
    malformed_ = malformed_ || leaf.pages == 0;
  }
  malformed_ = malformed_ || leaves_.empty();
}

void SegmentReader::stream_from(FileSystem& fs, std::string path) {
  if (bytes_.size() <= kSegmentChunkBytes) return;
  const std::size_t end = bytes_.size() - sizeof(std::uint32_t);
  const std::size_t offset = end - rest_.size();
  stream_ = {.fs = &fs,
             .path = std::move(path),
             .offset = offset,
             .end = end,
             .checksum = crc32c({bytes_.data(), offset}),
             .final_checksum = load_le<std::uint32_t>(bytes_.data() + end)};
  rest_ = {};
  std::string().swap(bytes_);
}

/// The file is not kept open, because a large checkpoint has many segments.
void SegmentReader::read_chunk(std::uint64_t min_size) {
  const std::size_t size =
      std::min(std::max(min_size, kSegmentChunkBytes), stream_.end - stream_.offset);
  std::string bytes(rest_.size() + size, '\0');
  char* const chunk = std::ranges::copy(rest_, bytes.data()).out;
  const auto file = stream_.fs->open(stream_.path, {});
  if (!file || (*file)->pread({chunk, size}, stream_.offset).value_or(0) != size) malformed_ = true;
  stream_.offset += size;
  stream_.checksum = crc32c({chunk, size}, stream_.checksum);
  if (stream_.offset == stream_.end && stream_.checksum != stream_.final_checksum)
    malformed_ = true;
  bytes_ = std::move(bytes);
  rest_ = bytes_;
}

/// Moves to the next record of a leaf that the caller has selected. Returns false if none is left.
bool SegmentReader::next() {
  while ((!rest_.empty() || stream_.offset < stream_.end) && !malformed_) {
    if (selected_[read_record()]) return !malformed_;
  }
  return false;
}

/// Decodes the next record into `record_`, and returns the position of its leaf in `leaves_`.
std::size_t SegmentReader::read_record() {
  buffer(kMaxRecordNumberBytes);
  // The key starts with a prefix of the previous key. See segment.h for the fields.
  key_.resize(number(key_.size()));
  const std::uint64_t flags = number();
  buffer((flags >> kFlagBits) + kMaxRecordNumberBytes);
  key_ += take(flags >> kFlagBits);
  key_bytes_ += key_.size();
  malformed_ = malformed_ || key_bytes_ > kMaxSegmentBytes;
  const std::size_t leaf = number(leaves_.size() - 1);
  const std::uint64_t first_main = leaves_[leaf].first_main;
  const std::uint64_t main = first_main + number(INT64_MAX - first_main);
  const bool has_version = (flags & kVersionFlag) != 0;
  record_.key = key_;
  record_.tombstone = (flags & kTombstoneFlag) != 0;
  record_.revision.main = static_cast<std::int64_t>(main);
  record_.revision.sub = static_cast<std::int64_t>(number(UINT32_MAX));
  record_.size = SizeClass(number());
  record_.created = static_cast<std::int64_t>(main - (has_version ? number() : 0));
  record_.version = static_cast<std::int64_t>(has_version ? number() : 1);
  record_.lease = static_cast<std::int64_t>((flags & kLeaseFlag) != 0 ? number() : 0);
  return leaf;
}

/// Reads a varint. If it is truncated or exceeds `max`, sets `malformed_` and returns 0.
std::uint64_t SegmentReader::number(std::uint64_t max) {
  std::uint64_t value = 0;
  for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
    const auto byte = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80 && value <= max) return value;
    if (byte < 0x80) break;
  }
  malformed_ = true;
  return 0;
}

std::uint32_t SegmentReader::checksum() {
  const ByteView bytes = take(sizeof(std::uint32_t));
  return bytes.empty() ? 0 : load_le<std::uint32_t>(bytes.data());
}

ByteView SegmentReader::take(std::uint64_t size) {
  malformed_ = malformed_ || size > rest_.size();
  const ByteView bytes = rest_.substr(0, malformed_ ? 0 : size);
  rest_.remove_prefix(bytes.size());
  return bytes;
}

}  // namespace truss::mvcc
