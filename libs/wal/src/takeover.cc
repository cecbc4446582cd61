#include "truss/wal/takeover.h"

#include "sync_record_format.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

namespace truss::wal {
namespace {

/// The takeover mark consists of two words and their CRC.
std::string encode_word_pair(std::uint64_t first, std::uint64_t second) {
  std::string bytes(kWordPairBytes, '\0');
  store_le<std::uint64_t>(bytes.data(), first);
  store_le<std::uint64_t>(bytes.data() + kWordBytes, second);
  store_le<std::uint64_t>(bytes.data() + 2 * kWordBytes,
                          crc32c(ByteView(bytes).substr(0, 2 * kWordBytes)));
  return bytes;
}

/// Returns an empty string if the file has no intact pair at `offset`.
std::string stored_word_pair(FileSystem& fs, const std::string& path, std::size_t offset) {
  const std::string file = read_sync_sector(fs, path);
  if (file.size() < offset + kWordPairBytes) return {};
  const char* const words = file.data() + offset;
  const std::string intact =
      encode_word_pair(load_le<std::uint64_t>(words), load_le<std::uint64_t>(words + kWordBytes));
  return ByteView(words, kWordPairBytes) == intact ? intact : "";
}

}  // namespace

Result<> mark_takeover(FileSystem& fs, const std::string& dir, bool foreign) {
  const auto record = read_sync_record(fs, dir);
  if (!record) return {};
  const raft::SnapshotMark end = record->log.last();
  // An existing mark moves only forward, and only if another program has run (`foreign`).
  if (const auto old = read_takeover(fs, dir); old && !(foreign && is_behind(*old, end))) return {};
  TRUSS_ASSIGN(const auto file, fs.open(join_path(dir, kSyncRecordName), {.write = true}));
  TRUSS_TRY(file->pwrite(encode_word_pair(end.index.value(), end.term.value()), kTakeoverOffset));
  return file->sync_data();
}

std::optional<raft::SnapshotMark> read_takeover(FileSystem& fs, const std::string& dir) {
  const std::string words = stored_word_pair(fs, join_path(dir, kSyncRecordName), kTakeoverOffset);
  if (words.empty()) return std::nullopt;
  return raft::SnapshotMark{raft::Index(load_le<std::uint64_t>(words.data())),
                            raft::Term(load_le<std::uint64_t>(words.data() + kWordBytes))};
}

}  // namespace truss::wal
