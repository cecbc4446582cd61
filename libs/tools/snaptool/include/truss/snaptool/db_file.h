#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// What `snapctl` does with snapshots and db files, apart from its command line.
namespace truss::snaptool {

/// Told now and then how far a long piece of work has come: bytes done of bytes in all.
using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

/// Receives the bytes of a snapshot in order.
using ByteSink = std::function<Result<>(ByteView)>;

/// Applies WAL entries to the database at `path` in `files`.
using Replay = std::function<Result<>(FileSystem& files, const std::string& path)>;

/// The file that PATH means: a snapshot or db file itself, or the db of a data directory.
/// *Errors:* kNotFound.
Result<std::string> db_path_of(FileSystem& fs, const std::string& path);

/// True for the db of a member's directory: it never has a SHA-256.
bool is_members_own(FileSystem& fs, const std::string& path);

/// A snapshot or db file, open for reading only, with one transaction on it. Nothing is written.
/// The file is mapped, so the kernel can reclaim the pages that were read.
/// *Thread:* one.
class DbFile {
 public:
  enum class Lock {
    kShared,  ///< as every reader of bolt files
    kNone,    ///< Caution: whoever has the file may change it meanwhile (see cut.h)
  };
  /// *Errors:* kUnavailable if another process writes to it; kCorruption; kNotFound; I/O.
  static Result<DbFile> open(FileSystem& fs, const std::string& path, Lock lock = Lock::kShared);
  /// Like the other open(), but keeps `fs` alive until the file is closed.
  static Result<DbFile> open(std::shared_ptr<FileSystem> fs, const std::string& path);
  ~DbFile();
  DbFile(DbFile&&) noexcept;
  DbFile& operator=(DbFile&&) noexcept;

  const std::string& path() const;
  std::uint64_t file_bytes() const;
  Lock lock() const;
  bolt::DB& db();
  bolt::Tx& tx();

  /// Ask this after reading: a lock keeps no writer away that is on another machine, or takes none.
  /// *Errors:* kUnavailable if the file has moved on since open(); then neither what was read
  /// counts, nor any damage that was met.
  Result<> unchanged() const;
  /// `read`, or the error of unchanged().
  template <class T>
  Result<T> if_unchanged(Result<T> read) const {
    TRUSS_TRY(unchanged());
    return read;
  }

 private:
  struct Impl;
  explicit DbFile(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// True for a bolt file whose top level can be read, and has neither etcd's keys nor its members.
bool is_another_programs(DbFile& file);

/// Reads the whole file and compares its SHA-256 with the trailer.
/// *Errors:* kCorruption if they differ, or if there is none and `required`.
Result<> check_trailer(FileSystem& fs, const std::string& path, bool required,
                       const Progress& progress = {});

/// Checks that the file has the size of a database or snapshot, and verifies its SHA-256 trailer if
/// it has one. *Errors:* kCorruption; I/O.
Result<> check_size_and_trailer(FileSystem& fs, DbFile& file, const Progress& progress = {});

/// *Errors:* kFailedPrecondition if the file has no bucket `key`; kCorruption.
Result<> check_has_keys(DbFile& file);

/// Describes the damage if one of the two meta pages is corrupt, because the last commit may then
/// be lost. Returns an empty string otherwise.
std::string lost_meta_page(FileSystem& fs, const std::string& path);

/// Returns one line for each fault of the two meta pages, including those that lose no commit.
std::vector<std::string> meta_page_faults(FileSystem& fs, const std::string& path);

/// Counts the faults of the page structure. *Errors:* kCorruption naming the first of them.
Result<> check_pages(DbFile& file);

}  // namespace truss::snaptool
