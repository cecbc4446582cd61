#include "truss/wal/sync_record.h"

#include "sync_record_format.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

/// The record is a sequence of little-endian 64-bit words, in the order of encode_sync_record().
/// Unused term slots are zero, and the last word is the CRC-32C of all others.
namespace truss::wal {
namespace {

constexpr std::uint64_t kSyncRecordMagic = 0x3163'6e79'7373'7274;  // "trssync1"

std::uint64_t sync_record_crc(ByteView bytes) {
  return crc32c(bytes.substr(0, kSyncRecordBytes - kWordBytes));
}

}  // namespace

void LogTerms::append(raft::SnapshotMark entry) {
  while (!starts.empty() && starts.back().index >= entry.index) starts.pop_back();
  last_index = entry.index;
  if (!starts.empty() && starts.back().term == entry.term) return;
  if (starts.size() == kMaxTerms) starts.erase(starts.begin());
  starts.push_back(entry);
}

std::optional<raft::Term> LogTerms::term_at(raft::Index index) const {
  if (index > last_index) return std::nullopt;
  for (auto start = starts.rbegin(); start != starts.rend(); ++start) {
    if (start->index <= index) return start->term;
  }
  return std::nullopt;
}

Identity sync_identity(ByteView metadata) {
  return decode_identity(metadata).value_or(Identity{raft::kNoNode, crc32c(metadata)});
}

void encode_sync_record(const SyncRecord& record, std::string& out) {
  out.assign(kSyncRecordBytes, '\0');
  char* next = out.data();
  const auto put = [&next](std::uint64_t word) {
    store_le<std::uint64_t>(next, word);
    next += kWordBytes;
  };
  put(kSyncRecordMagic);
  put(record.identity.node_id.value());
  put(record.identity.cluster_id);
  put(record.end.sequence);
  put(record.end.offset);
  put(record.state.term.value());
  put(record.state.vote.value());
  put(record.state.commit.value());
  put(record.log.last_index.value());
  put(record.log.starts.size());
  for (const raft::SnapshotMark& start : record.log.starts) {
    put(start.index.value());
    put(start.term.value());
  }
  next = out.data() + kSyncRecordBytes - kWordBytes;
  put(sync_record_crc(out));
}

std::optional<SyncRecord> decode_sync_record(ByteView bytes) {
  if (bytes.size() < kSyncRecordBytes) return std::nullopt;
  const auto crc = load_le<std::uint64_t>(bytes.data() + kSyncRecordBytes - kWordBytes);
  if (crc != sync_record_crc(bytes)) return std::nullopt;
  const auto take = [&bytes] {
    const auto word = load_le<std::uint64_t>(bytes.data());
    bytes.remove_prefix(kWordBytes);
    return word;
  };
  if (take() != kSyncRecordMagic) return std::nullopt;
  SyncRecord record;
  record.identity = {raft::NodeId(take()), take()};
  record.end = {take(), take()};
  record.state = {raft::Term(take()), raft::NodeId(take()), raft::Index(take())};
  record.log.last_index = raft::Index(take());
  const std::uint64_t terms = take();
  if (terms > LogTerms::kMaxTerms) return std::nullopt;
  for (std::uint64_t i = 0; i < terms; ++i) {
    record.log.starts.push_back({raft::Index(take()), raft::Term(take())});
  }
  return record;
}

std::string read_sync_sector(FileSystem& fs, const std::string& path) {
  const auto file = fs.open(path, {});
  if (!file) return {};
  std::string bytes(kSectorBytes, '\0');
  bytes.resize((*file)->pread(bytes, 0).value_or(0));
  return bytes;
}

std::optional<SyncRecord> read_sync_record(FileSystem& fs, const std::string& dir) {
  return decode_sync_record(read_sync_sector(fs, join_path(dir, kSyncRecordName)));
}

}  // namespace truss::wal
