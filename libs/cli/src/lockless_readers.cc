#include "truss/tool/lockless_readers.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "truss/datadir/data_dir.h"
#include "truss/datadir/database_owner.h"
#include "truss/tool/lock_holder.h"

// Lets tools read a file without keeping a member from starting. A request for a shared lock takes
// no lock: it only fails if a writer holds the file.
namespace truss::tool {
namespace {

/// Whether any process holds a write lock from fcntl() on the file.
bool has_record_lock(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return false;
  struct flock lock {};
  lock.l_type = F_RDLCK;
  const bool locked = ::fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
  ::close(fd);
  return locked;
}

/// Whether a member that /proc/locks does not show is using `db`. That file omits the database lock
/// of a member in another container or on another NFS client, but the kernel still responds to
/// queries about the lock on the member's WAL.
bool has_hidden_member(FileSystem& fs, const std::string& db) {
  const datadir::DataDir dir = datadir::owner_of_database(fs, db);
  if (dir.wal.empty()) return false;
  auto names = fs.list(dir.wal).value_or(std::vector<std::string>());
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".wal"); });
  if (names.empty()) return false;
  const std::string newest = join_path(dir.wal, names.back());
  return has_record_lock(newest) &&
         std::ranges::all_of(lock_holders(newest),
                             [](const LockHolder& by) { return by.pid == 0; });  // 0: not visible
}

class LocklessReader final : public ForwardingFile {
 public:
  LocklessReader(std::unique_ptr<File> file, FileSystem& fs, std::string path)
      : ForwardingFile(std::move(file)), fs_(fs), path_(std::move(path)) {}

  Result<> try_lock(LockKind kind, bool exclusive) override {
    if (exclusive) return file_->try_lock(kind, true);
    // Reading /proc/locks takes about 10 ms, so it is skipped for a snapshot, which has no writer.
    // A snapshot ends with a hash, so its size is not a multiple of a sector.
    constexpr std::uint64_t kSectorBytes = 512;
    if (size().value_or(0) % kSectorBytes != 0) return {};
    if (std::ranges::any_of(lock_holders(path_), &LockHolder::exclusive) ||
        has_hidden_member(fs_, path_))
      return fail(Code::kUnavailable, path_ + ": locked by another process");
    return {};
  }

 private:
  FileSystem& fs_;
  const std::string path_;
};

}  // namespace

Result<std::unique_ptr<File>> LocklessReaders::open(const std::string& path, OpenOptions options) {
  TRUSS_ASSIGN(auto file, files_.open(path, options));
  if (options.write) return file;
  return std::make_unique<LocklessReader>(std::move(file), files_, path);
}

}  // namespace truss::tool
