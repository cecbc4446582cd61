#include "truss/snap/db_receiver.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "truss/common/check.h"
#include "truss/snap/snap_file.h"

namespace truss::snap {
namespace {

/// Where they have to go through the page cache, so much may be on its way to the device: what a
/// sync of another file has to wait for.
constexpr std::uint64_t kWindow = 16u << 20;
constexpr std::uint64_t kFirstReserved = 2u << 20;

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
  if (!path_.empty()) (void)fs_.remove(path_);
}

void DbReceiver::write_on(std::shared_ptr<Executor> writer) {
  writer_ = std::move(writer);
  spare_ = make_block(block_bytes_);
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
  TRUSS_TRY(file_->begin_write_back(offset, block.size()));
  const std::uint64_t end = offset + block.size();
  if (end - arrived_ <= kWindow) return {};
  TRUSS_TRY(file_->await_write_back(arrived_, end - kWindow - arrived_));
  arrived_ = end - kWindow;
  return {};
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
