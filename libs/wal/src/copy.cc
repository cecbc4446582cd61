#include "truss/wal/copy.h"

#include "sync_record_format.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

/// The sync record is a file that says how far the WAL was synced. That file also stores its own
/// identity (inode and creation time), which a copy of the directory does not share. It further
/// stores the "takeover mark": no entry that another program, such as etcd, wrote comes after it.
namespace truss::wal {
namespace {

/// The identity of the file and the takeover mark have the same format: two words and their CRC.
std::string encode_word_pair(std::uint64_t first, std::uint64_t second) {
  std::string bytes(kSyncFileIdentityBytes, '\0');
  store_le<std::uint64_t>(bytes.data(), first);
  store_le<std::uint64_t>(bytes.data() + kWordBytes, second);
  store_le<std::uint64_t>(bytes.data() + 2 * kWordBytes,
                          crc32c(ByteView(bytes).substr(0, 2 * kWordBytes)));
  return bytes;
}

/// Returns an empty string if the file has no intact pair at `offset`.
std::string stored_word_pair(FileSystem& fs, const std::string& path, std::size_t offset) {
  const std::string file = read_sync_sector(fs, path);
  if (file.size() < offset + kSyncFileIdentityBytes) return {};
  const char* const words = file.data() + offset;
  const std::string intact =
      encode_word_pair(load_le<std::uint64_t>(words), load_le<std::uint64_t>(words + kWordBytes));
  return ByteView(words, kSyncFileIdentityBytes) == intact ? intact : "";
}

/// Returns an empty string if the identity is unknown.
std::string actual_file_identity(const std::string& path, const IdentifyFile& identify) {
  const auto identity = identify ? identify(path) : std::nullopt;
  return identity ? encode_word_pair(identity->inode, identity->created_ns) : "";
}

}  // namespace

Result<> mark_as_original(FileSystem& fs, const std::string& dir, const IdentifyFile& identify) {
  const std::string path = join_path(dir, kSyncRecordName);
  const std::string actual = actual_file_identity(path, identify);
  if (actual.empty() || actual == stored_word_pair(fs, path, kSyncRecordBytes)) return {};
  TRUSS_ASSIGN(const auto file, fs.open(path, {.write = true}));
  TRUSS_TRY(file->pwrite(actual, kSyncRecordBytes));
  return file->sync_data();
}

bool is_copy(FileSystem& fs, const std::string& dir, const IdentifyFile& identify) {
  const std::string path = join_path(dir, kSyncRecordName);
  const std::string actual = actual_file_identity(path, identify);
  if (actual.empty()) return false;
  const std::string stored = stored_word_pair(fs, path, kSyncRecordBytes);
  return !stored.empty() && stored != actual;
}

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

bool may_result_from_copying(const inspect::Fault& fault, std::size_t segments) {
  using enum inspect::FaultKind;
  // The last record of a segment extends the file, and can lack both its end and the new file size.
  const bool beyond_end = fault.kind == kCutShort || (fault.kind == kBadLength && !fault.resumed);
  return fault.segment + 1 == segments && fault.begin > 0 &&
         (fault.kind == kTornTail || fault.kind == kZeroFill || beyond_end);
}

}  // namespace truss::wal
