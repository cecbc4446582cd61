#include "truss/recovery/wal_location.h"

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/own_files.h"
#include "truss/wal/segment.h"

/// A missing WAL may only be hidden by a wrong --wal-dir or an unmounted volume, and must then not
/// be replaced. `member/wal-location` therefore identifies the directory that contained the WAL
/// by its inode and creation time. If they still match, a missing WAL was really deleted, and the
/// recorded member and cluster IDs may be used to repair it.
namespace truss::recovery {
namespace {

constexpr std::uint64_t kMaxWalLocationBytes = 512;

/// Returns the parent of the WAL directory, or that directory if it is a mount point.
std::optional<FileIdentity> containing_directory(const std::string& wal,
                                                 const IdentifyFile& identify) {
  const auto own = identify(wal);
  const auto parent = identify(parent_path(wal));
  return own && parent && own->mount != parent->mount ? own : parent;
}

/// The record holds the member ID, the cluster ID, the inode and the creation time of the
/// containing directory, the name of the WAL directory, and a CRC-32C. Returns an empty string if
/// the directory cannot be identified.
std::string encode_wal_location(std::string wal, const wal::Identity& identity,
                                const IdentifyFile& identify) {
  while (wal.size() > 1 && wal.back() == '/') wal.pop_back();
  const auto directory = identify ? containing_directory(wal, identify) : std::nullopt;
  if (!directory) return {};
  std::string bytes;
  const auto append = [&bytes](std::uint64_t word) {
    bytes.append(sizeof word, '\0');
    store_le<std::uint64_t>(bytes.data() + bytes.size() - sizeof word, word);
  };
  append(identity.node_id.value());
  append(identity.cluster_id);
  append(directory->inode);
  append(directory->created_ns);
  bytes += wal.substr(wal.rfind('/') + 1);
  append(crc32c(bytes));
  return bytes;
}

}  // namespace

Result<> record_wal_location(const DataDir& dir, const wal::Identity& identity,
                             const Services& env) {
  if (!env.identify_file) return {};
  const std::string path = dir.wal_location();
  const std::string bytes = encode_wal_location(dir.wal, identity, env.identify_file);
  if (read_file(env.files, path, kMaxWalLocationBytes).value_or("") == bytes) return {};
  const auto write = [&]() -> Result<> {
    TRUSS_ASSIGN(const auto file, create_anew(env.files, path));
    TRUSS_TRY(file->pwrite(bytes, 0));
    return file->sync();
  };
  Result<> written = write();
  TRUSS_TRY(env.files.sync_dir(dir.member));
  return written;
}

bool has_wal_location(const DataDir& dir, FileSystem& files) {
  return exists(files, dir.wal_location());
}

std::optional<wal::Identity> recorded_identity(const DataDir& dir, const Services& env) {
  if (!env.identify_file) return std::nullopt;
  const auto bytes = read_file(env.files, dir.wal_location(), kMaxWalLocationBytes);
  if (!bytes || bytes->size() < 2 * sizeof(std::uint64_t)) return std::nullopt;
  const wal::Identity identity{raft::NodeId(load_le<std::uint64_t>(bytes->data())),
                               load_le<std::uint64_t>(bytes->data() + sizeof(std::uint64_t))};
  if (*bytes != encode_wal_location(dir.wal, identity, env.identify_file)) return std::nullopt;
  return identity;
}

std::optional<wal::Identity> identity_of_deleted_wal(const DataDir& dir, const Services& env) {
  const auto segments = wal::list_segments(env.files, dir.wal);
  if (segments || segments.error().code != Code::kNotFound) return std::nullopt;
  return recorded_identity(dir, env);
}

}  // namespace truss::recovery
