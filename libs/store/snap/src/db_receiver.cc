#include "truss/snap/db_receiver.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/snap/snap_file.h"

namespace truss::snap {
namespace {

constexpr std::uint64_t kFirstReserved = 2u << 20;

constexpr const char* kResumableName = "db.tmp.received";
constexpr const char* kChecksumsName = "db.tmp.received.crc";

/// The checksum file begins with these little-endian words and their CRC-32C. The CRC-32C of each
/// block follows. Neither file is synced, because resume() verifies whatever has reached the disk.
struct TransferHeader {
  static constexpr std::size_t kWords = 6;
  static constexpr std::size_t kCrcBytes = 4;
  static constexpr std::size_t kBytes = 8 * kWords + kCrcBytes;

  static std::uint64_t crc_offset(std::uint64_t block) { return kBytes + block * kCrcBytes; }
  static std::string crc_of(ByteView bytes) {
    std::string out(kCrcBytes, '\0');
    store_le(out.data(), crc32c(bytes));
    return out;
  }
  static std::optional<TransferHeader> read(File& file) {
    std::string bytes(kBytes, '\0');
    if (file.pread(bytes, 0) != kBytes) return std::nullopt;
    const auto word = [&bytes](std::size_t i) {
      return load_le<std::uint64_t>(bytes.data() + 8 * i);
    };
    const TransferHeader header{{word(0), word(1), word(2), word(3)}, word(4), word(5)};
    const bool usable = header.block_bytes > 0 && header.block_bytes <= DbReceiver::kBlock &&
                        header.block_bytes % kDirectAlign == 0;
    return usable && header.encode() == bytes ? std::optional(header) : std::nullopt;
  }
  std::string encode() const {
    const std::array<std::uint64_t, kWords> words{tag[0], tag[1],     tag[2],
                                                  tag[3], size_bytes, block_bytes};
    std::string out(8 * kWords, '\0');
    for (std::size_t i = 0; i < kWords; ++i) store_le(out.data() + 8 * i, words[i]);
    return out + crc_of(out);
  }

  DbReceiver::Tag tag{};
  std::uint64_t size_bytes = 0;
  std::uint64_t block_bytes = 0;
};

}  // namespace

Result<std::unique_ptr<DbReceiver>> DbReceiver::create(FileSystem& fs, std::string dir,
                                                       std::optional<std::uint64_t> expected_bytes,
                                                       std::size_t block_bytes) {
  TRUSS_CHECK(block_bytes > 0 && block_bytes % kDirectAlign == 0);
  for (std::uint64_t n = 1;; ++n) {
    std::string path = join_path(dir, "tmp" + std::to_string(n));
    auto file = fs.open(path, {.write = true, .create = true, .exclusive = true, .direct = true});
    if (!file && file.error().code == Code::kAlreadyExists) continue;
    if (!file) return Unexpected(std::move(file).error());
    std::unique_ptr<DbReceiver> receiver(new DbReceiver(
        fs, std::move(dir), std::move(path), *std::move(file), expected_bytes, block_bytes));
    TRUSS_TRY(receiver->reserve(1));
    return receiver;
  }
}

std::unique_ptr<DbReceiver> DbReceiver::resume(FileSystem& fs, const std::string& dir) {
  const std::string path = join_path(dir, kResumableName);
  auto checksums = fs.open(join_path(dir, kChecksumsName), {.write = true}).value_or(nullptr);
  auto file = fs.open(path, {.write = true}).value_or(nullptr);
  const auto header = checksums && file ? TransferHeader::read(*checksums) : std::nullopt;
  if (!header) {
    (void)remove_own_files(fs, dir, OwnFile::kPartialSnapshot);
    return nullptr;
  }
  std::unique_ptr<DbReceiver> receiver(
      new DbReceiver(fs, dir, path, std::move(file), header->size_bytes, header->block_bytes));
  receiver->tag_ = header->tag;
  receiver->checksums_ = std::move(checksums);
  receiver->skip_intact_blocks();
  if (receiver->size_bytes() == 0) return nullptr;
  return receiver;
}

std::optional<raft::Index> DbReceiver::resumable_index(FileSystem& fs, const std::string& dir) {
  const auto checksums = fs.open(join_path(dir, kChecksumsName), {});
  const auto header = checksums ? TransferHeader::read(**checksums) : std::nullopt;
  return header ? std::optional(raft::Index(header->tag.back())) : std::nullopt;
}

/// The last block is always received again: a sender takes the full size for a finished transfer.
void DbReceiver::skip_intact_blocks() {
  std::string stored(TransferHeader::kCrcBytes, '\0');
  for (; written_ + block_bytes_ < *expected_bytes_; written_ += block_bytes_) {
    const std::uint64_t at = TransferHeader::crc_offset(written_ / block_bytes_);
    if (checksums_->pread(stored, at) != stored.size()) break;
    if (file_->pread({block_.get(), block_bytes_}, written_) != block_bytes_) break;
    if (stored != TransferHeader::crc_of({block_.get(), block_bytes_})) break;
  }
}

Result<> DbReceiver::record_block(ByteView block) {
  if (!tag_ || !expected_bytes_ || written_ + block.size() >= *expected_bytes_) return {};
  if (!checksums_) {
    TRUSS_ASSIGN(checksums_, create_anew(fs_, join_path(dir_, kChecksumsName)));
    TRUSS_TRY(
        checksums_->pwrite(TransferHeader{*tag_, *expected_bytes_, block_bytes_}.encode(), 0));
    TRUSS_TRY(rename_over(fs_, path_, join_path(dir_, kResumableName)));
    path_ = join_path(dir_, kResumableName);
  }
  return checksums_->pwrite(TransferHeader::crc_of(block),
                            TransferHeader::crc_offset(written_ / block_bytes_));
}

DbReceiver::DbReceiver(FileSystem& fs, std::string dir, std::string path,
                       std::unique_ptr<File> file, std::optional<std::uint64_t> expected_bytes,
                       std::size_t block_bytes)
    : fs_(fs),
      dir_(std::move(dir)),
      path_(std::move(path)),
      file_(std::move(file)),
      expected_bytes_(expected_bytes),
      block_bytes_(block_bytes),
      block_(make_block(block_bytes)) {}

DbReceiver::~DbReceiver() {
  await_block();
  file_.reset();
  if (checksums_ && suspended_ && !path_.empty()) return;
  if (!path_.empty()) (void)fs_.remove(path_);
  if (checksums_) (void)fs_.remove(join_path(dir_, kChecksumsName));
}

void DbReceiver::write_on(std::shared_ptr<Executor> writer) {
  writer_ = std::move(writer);
  spare_ = make_block(block_bytes_);
}

Result<> DbReceiver::use_page_cache() {
  TRUSS_ASSIGN(file_, fs_.open(path_, {.write = true}));
  return {};
}

Result<> DbReceiver::write(ByteView piece) {
  if (expected_bytes_ && piece.size() > *expected_bytes_ - size_bytes()) {
    return fail(Code::kCorruption, path_ + ": the sender announced " +
                                       std::to_string(*expected_bytes_) +
                                       " bytes but sent more; the transfer was rejected");
  }
  while (!piece.empty()) {
    const std::size_t part = std::min(piece.size(), block_bytes_ - filled_);
    std::memcpy(block_.get() + filled_, piece.data(), part);
    filled_ += part;
    piece.remove_prefix(part);
    if (filled_ == block_bytes_) TRUSS_TRY(write_block());
  }
  return {};
}

/// What of it is read as soon as the file is whole.
void DbReceiver::watch_block(ByteView block) {
  if (watcher_) {
    wanted_ = watcher_->block(written_, block);
  } else {
    wanted_ = {{written_, block.size()}};
  }
}

/// The last `padding` bytes of it are none of the database's.
Result<> DbReceiver::write_block(std::size_t padding) {
  TRUSS_TRY(settle());
  const ByteView block(block_.get(), filled_);
  TRUSS_TRY(record_block(block));
  if (writer_) {
    std::promise<Result<>> done;
    writing_ = done.get_future();
    writer_->post([this, block, offset = written_, done = std::move(done)]() mutable {
      done.set_value(put(block, offset));
    });
    std::swap(block_, spare_);
  } else {
    TRUSS_TRY(put(block, written_));
  }
  watch_block(block.substr(0, block.size() - padding));
  written_ += block.size();
  filled_ = 0;
  return writer_ ? Result<>() : settle();
}

/// Sees that there is room up to `end`, if the size is known.
Result<> DbReceiver::reserve(std::uint64_t end) {
  if (!expected_bytes_ || std::min(end, *expected_bytes_) <= reserved_) return {};
  reserved_ = std::min(*expected_bytes_, std::max(kFirstReserved, 2 * end));
  return file_->allocate(reserved_);
}

/// Thread: the writer's, if there is one.
Result<> DbReceiver::put(ByteView block, std::uint64_t offset) {
  TRUSS_TRY(reserve(offset + block.size()));
  TRUSS_TRY(file_->pwrite(block, offset));
  return file_->begin_write_back(offset, block.size());
}

void DbReceiver::await_block() {
  if (!writing_.valid()) return;
  const auto done = [this] {
    return writing_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  };
  writer_->wait(done, [this] { writing_.wait(); });
}

/// The block on its way is in the file.
Result<> DbReceiver::settle() {
  await_block();
  if (writing_.valid()) TRUSS_TRY(writing_.get());
  for (const auto& range : wanted_) file_->read_ahead(range.offset, range.length);
  wanted_.clear();
  return {};
}

/// The last block, as long as direct writes must be, then cut.
Result<> DbReceiver::write_tail() {
  if (filled_ == 0) return settle();
  const std::uint64_t size = size_bytes();
  const std::size_t whole = (filled_ + kDirectAlign - 1) / kDirectAlign * kDirectAlign;
  const std::size_t padding = whole - filled_;
  std::memset(block_.get() + filled_, 0, padding);
  filled_ = whole;
  TRUSS_TRY(write_block(padding));
  TRUSS_TRY(settle());
  return written_ == size ? Result<>() : cut(size);
}

Result<> DbReceiver::cut(std::uint64_t size) {
  TRUSS_TRY(file_->truncate(size));
  written_ = size;
  return {};
}

Result<std::string> DbReceiver::finish(raft::Index index) {
  TRUSS_CHECK(!path_.empty(), "finish() was called twice for a received database");
  const std::uint64_t size = size_bytes();
  if (size == 0 || (expected_bytes_ && size != *expected_bytes_)) {
    return fail(Code::kCorruption,
                path_ + ": the transfer ended after " + std::to_string(size) + " bytes" +
                    (expected_bytes_ ? " of " + std::to_string(*expected_bytes_) : "") +
                    "; the leader will send the snapshot again");
  }
  std::string name = join_path(dir_, snap_db_file_name(index));
  if (!exists(fs_, name)) {
    TRUSS_TRY(write_tail());
    TRUSS_TRY(file_->sync());
    TRUSS_TRY(fs_.rename(path_, name));
    path_.clear();
    if (watcher_) watcher_->whole(name);
  }
  // Also for a file that was there: whoever made it may not have come to this yet.
  TRUSS_TRY(fs_.sync_dir(dir_));
  if (!path_.empty()) (void)fs_.remove(std::exchange(path_, {}));
  return name;
}

}  // namespace truss::snap
