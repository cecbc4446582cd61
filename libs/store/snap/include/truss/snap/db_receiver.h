#pragma once

#include <array>
#include <cstdint>
#include <future>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"

namespace truss::snap {

/// Sees a database come in. Thread: the receiver's.
class DbWatcher {
 public:
  struct Range {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };
  virtual ~DbWatcher() = default;
  /// `bytes` go to `offset`, behind all before. Returns what of them is going to be read
  /// when the file is whole.
  virtual std::vector<Range> block(std::uint64_t offset, ByteView bytes) = 0;
  /// It is whole, and this is its file.
  virtual void whole(const std::string& path) = 0;
};

/// Takes in the database that a leader sends beside a raft snapshot: pieces go to `tmp*` in the
/// snapshot directory; finish() gives the file its name. Dropped before that (a broken-off or
/// half-received transfer), it removes the file; after a crash, the next start does. The bytes go
/// past the page cache where they can, and to the disk as they come where they can't, so that logs
/// on the same disk sync without delay.
///
/// Several may be at work in one directory. An error leaves nothing to go on with: drop it.
/// *Thread:* one at a time, one that may block on the disk. *Source:* etcd snap/db.go, SaveDBFrom.
class DbReceiver {
 public:
  static constexpr std::size_t kBlock = 1u << 20;
  /// Numbers with which the caller identifies a transfer. The last one is the snapshot's index.
  using Tag = std::array<std::uint64_t, 4>;

  /// Makes the file. `dir` must exist.
  /// \param expected_bytes  size of the database if the sender told it: room is reserved ahead,
  ///   but only as much again as has come (at first 2 MiB), since telling costs a sender nothing.
  /// *Errors:* I/O, kResourceExhausted for a full disk.
  /// \param block_bytes  gathered for one write, a multiple of kDirectAlign
  static Result<std::unique_ptr<DbReceiver>> create(
      FileSystem& fs, std::string dir, std::optional<std::uint64_t> expected_bytes = std::nullopt,
      std::size_t block_bytes = kBlock);
  /// Continues the transfer that an earlier process has left in `dir`; see make_resumable(). Every
  /// block is read and verified, and the transfer continues at the first one that is not intact.
  /// Returns null, and removes the files, if nothing can be resumed.
  static std::unique_ptr<DbReceiver> resume(FileSystem& fs, const std::string& dir);
  /// Returns the index of the snapshot whose resumable transfer is in `dir`, if there is one.
  static std::optional<raft::Index> resumable_index(FileSystem& fs, const std::string& dir);
  ~DbReceiver();
  DbReceiver(const DbReceiver&) = delete;
  DbReceiver& operator=(const DbReceiver&) = delete;

  /// Shows it to `watcher`, if not null. Before the first piece. Without one all of it is going to
  /// be read.
  void watch(std::shared_ptr<DbWatcher> watcher) { watcher_ = std::move(watcher); }
  /// Has `writer`, which may block on the disk, write each block while the next one comes in and is
  /// watched. Before the first piece.
  void write_on(std::shared_ptr<Executor> writer);
  /// Writes through the page cache, so that a block does not wait for the device to finish the
  /// previous one. A resumed transfer always does. Call it before the first piece. Errors: I/O.
  Result<> use_page_cache();
  /// Lets the transfer outlast a crash or suspend(), if its size is known. From its first block on,
  /// the file is called `db.tmp.received`, and `db.tmp.received.crc` holds `tag` and the CRC-32C of
  /// each block. Only one receiver in a directory may do this. Before the first piece.
  void make_resumable(const Tag& tag) { tag_ = tag; }
  /// Returns what was given to make_resumable().
  const Tag& tag() const { return *tag_; }
  std::optional<std::uint64_t> expected_bytes() const { return expected_bytes_; }
  /// Makes the destructor leave the files of a resumable transfer for the next process.
  void suspend() { suspended_ = true; }
  /// Takes the next piece, of any size. *Errors:* I/O, kResourceExhausted for a full disk.
  Result<> write(ByteView piece);
  /// Bytes taken so far.
  std::uint64_t size_bytes() const { return written_ + filled_; }

  /// All pieces are there: the file becomes `%016x.snap.db` of `index` (metadata.index of the
  /// MsgSnap). A file that already has that name is whole and stays; ours goes. Once. Returns the
  /// path.
  /// *Errors:* kCorruption if it is empty or its size isn't the one expected; I/O.
  /// *Durability:* bytes and name are on disk: the MsgSnap may be given to raft.
  Result<std::string> finish(raft::Index index);

 private:
  DbReceiver(FileSystem& fs, std::string dir, std::string path, std::unique_ptr<File> file,
             std::optional<std::uint64_t> expected_bytes, std::size_t block_bytes);

  Result<> reserve(std::uint64_t end);
  Result<> write_block(std::size_t padding = 0);
  Result<> put(ByteView block, std::uint64_t offset);
  Result<> record_block(ByteView block);
  void skip_intact_blocks();
  void watch_block(ByteView block);
  void await_block();
  Result<> settle();
  Result<> write_tail();
  Result<> cut(std::uint64_t size);

  struct FreeBlock {
    void operator()(char* block) const { ::operator delete(block, std::align_val_t(kDirectAlign)); }
  };
  using Block = std::unique_ptr<char, FreeBlock>;
  static Block make_block(std::size_t size) {
    return Block(static_cast<char*>(::operator new(size, std::align_val_t(kDirectAlign))));
  }

  FileSystem& fs_;
  const std::string dir_;
  std::string path_;  // of the unfinished file; empty when there is none
  std::unique_ptr<File> file_;
  const std::optional<std::uint64_t> expected_bytes_;
  const std::size_t block_bytes_;
  Block block_;                       // what isn't written yet, `filled_` of it
  Block spare_;                       // the one before, which writer_ may be writing
  std::shared_ptr<Executor> writer_;  // null: blocks are written as they get full
  std::future<Result<>> writing_;
  std::vector<DbWatcher::Range> wanted_;  // to be read ahead once written
  std::shared_ptr<DbWatcher> watcher_;
  std::optional<Tag> tag_;
  std::unique_ptr<File> checksums_;  // null unless the files of a resumable transfer exist
  bool suspended_ = false;
  std::size_t filled_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t reserved_ = 0;  // of who writes
};

}  // namespace truss::snap
