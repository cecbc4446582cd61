#include "truss/wal/copy.h"

#include "sync_record_format.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

namespace truss::wal {
namespace {

std::string encode_file_identity(std::uint64_t inode, std::uint64_t created_ns) {
  std::string bytes(kSyncFileIdentityBytes, '\0');
  store_le<std::uint64_t>(bytes.data(), inode);
  store_le<std::uint64_t>(bytes.data() + kWordBytes, created_ns);
  store_le<std::uint64_t>(bytes.data() + 2 * kWordBytes,
                          crc32c(ByteView(bytes).substr(0, 2 * kWordBytes)));
  return bytes;
}

/// Returns an empty string if the file has no intact identity.
std::string stored_file_identity(FileSystem& fs, const std::string& path) {
  const std::string file = read_sync_sector(fs, path);
  if (file.size() < kSyncRecordBytes + kSyncFileIdentityBytes) return {};
  const char* const words = file.data() + kSyncRecordBytes;
  const std::string intact = encode_file_identity(load_le<std::uint64_t>(words),
                                                  load_le<std::uint64_t>(words + kWordBytes));
  return ByteView(words, kSyncFileIdentityBytes) == intact ? intact : "";
}

/// Returns an empty string if the identity is unknown.
std::string actual_file_identity(const std::string& path, const IdentifyFile& identify) {
  const auto identity = identify ? identify(path) : std::nullopt;
  return identity ? encode_file_identity(identity->inode, identity->created_ns) : "";
}

}  // namespace

Result<> mark_as_original(FileSystem& fs, const std::string& dir, const IdentifyFile& identify) {
  const std::string path = join_path(dir, kSyncRecordName);
  const std::string actual = actual_file_identity(path, identify);
  if (actual.empty() || actual == stored_file_identity(fs, path)) return {};
  TRUSS_ASSIGN(const auto file, fs.open(path, {.write = true}));
  TRUSS_TRY(file->pwrite(actual, kSyncRecordBytes));
  return file->sync_data();
}

bool is_copy(FileSystem& fs, const std::string& dir, const IdentifyFile& identify) {
  const std::string path = join_path(dir, kSyncRecordName);
  const std::string actual = actual_file_identity(path, identify);
  if (actual.empty()) return false;
  const std::string stored = stored_file_identity(fs, path);
  return !stored.empty() && stored != actual;
}

bool may_result_from_copying(const inspect::Fault& fault, std::size_t segments) {
  using enum inspect::FaultKind;
  // The last record of a segment extends the file, and can lack both its end and the new file size.
  const bool beyond_end = fault.kind == kCutShort || (fault.kind == kBadLength && !fault.resumed);
  return fault.segment + 1 == segments && fault.begin > 0 &&
         (fault.kind == kTornTail || fault.kind == kZeroFill || beyond_end);
}

}  // namespace truss::wal
