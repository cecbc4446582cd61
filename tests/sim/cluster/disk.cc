#include "disk.h"

#include <algorithm>
#include <utility>

#include "truss/wal/segment.h"
#include "truss/wal/sync_record.h"

namespace truss::simulator {
namespace {

constexpr std::uint64_t kBlockBytes = 4096;

class ScopedFlag {
 public:
  explicit ScopedFlag(bool& flag) : flag_(flag), before_(std::exchange(flag, true)) {}
  ~ScopedFlag() { flag_ = before_; }

 private:
  bool& flag_;
  const bool before_;
};

}  // namespace

Disk::Disk(std::uint64_t capacity_bytes, const Clock& clock, DiskSpeed speed)
    : SimVolume(capacity_bytes), queue_(clock, speed) {
  wipe();
}

void Disk::attach(std::unique_ptr<testing::SimFileSystem> files) {
  const ScopedFlag own(own_access_);
  files_ = std::move(files);
  files_->inject([this](const testing::SimOp& op) { return intercept(op); });
  recount(*files_);
}

std::optional<testing::SimFault> Disk::intercept(const testing::SimOp& op) {
  if (own_access_) return std::nullopt;
  if (trap && op.path.starts_with("/data")) {
    if (auto fault = trap(op)) return fault;
  }
  const ScopedFlag own(own_access_);
  queue_.observe(op);
  return account(*files_, op);
}

void Disk::fill(bool greedy) {
  ++fillers_;
  has_greedy_filler_ = greedy;
  SimVolume::fill(greedy);
}

void Disk::unfill() {
  if (--fillers_ == 0) SimVolume::unfill();
}

void Disk::lose_power(Random& random) { attach(files_->crashed(random)); }

void Disk::wipe() {
  attach(std::make_unique<testing::SimFileSystem>(testing::SimDiskOptions{.log_lines = 0}));
}

void Disk::restore(const testing::SimFileSystem& copy) { attach(copy.clone()); }

std::string Disk::read(const std::string& path, std::uint64_t offset, std::uint64_t length) {
  const ScopedFlag own(own_access_);
  std::string bytes(length, '\0');
  if (const auto file = files_->open(path, {})) (void)(*file)->pread(bytes, offset);
  return bytes;
}

std::vector<std::string> Disk::list(const std::string& directory) {
  const ScopedFlag own(own_access_);
  return files_->list(directory).value_or(std::vector<std::string>());
}

void Disk::overwrite(const std::string& path, std::uint64_t offset, ByteView bytes) {
  const ScopedFlag own(own_access_);
  const auto file = files_->open(path, {.write = true});
  if (file && (*file)->pwrite(bytes, offset)) (void)(*file)->sync_data();
}

std::string Disk::pick_file(Part part, Dice& dice) {
  if (part == Part::kDatabase) return "/data/member/snap/db";
  const std::string dir = "/data/member/wal";
  auto names = files_->list(dir).value_or(std::vector<std::string>());
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".wal"); });
  if (names.empty()) return {};
  return join_path(dir, dice.one_in(3) ? dice.pick(names) : names.back());
}

/// Writes the sync record back, as the kernel does within half a minute. Returns whether the record
/// covers everything in the segment at `path`, whose last non-zero byte is at `last`.
bool Disk::is_sync_recorded(const std::string& path, std::size_t last) {
  const std::string dir = parent_path(path);
  const auto file = files_->open(join_path(dir, wal::kSyncRecordName), {.write = true});
  if (!file || !(*file)->sync_data() || !files_->sync_dir(dir)) return false;
  const auto record = wal::read_sync_record(*files_, dir);
  const auto name = wal::parse_segment_name(path.substr(dir.size() + 1));
  return record && wal::Position{name->sequence, last} < record->end;
}

std::string Disk::corrupt(Part part, Dice& dice) {
  const ScopedFlag own(own_access_);
  const std::string path = pick_file(part, dice);
  const std::string bytes = read_file(*files_, path).value_or("");
  const std::size_t last = bytes.find_last_not_of('\0');
  if (last == std::string::npos) return {};
  if (part == Part::kWal && !is_sync_recorded(path, last)) return {};
  // Files are mostly unused space, so the choice moves to the next byte that holds data.
  const std::size_t at =
      dice.one_in(4) ? last : bytes.find_first_not_of('\0', dice.below(last + 1));
  if (dice.one_in(2)) {
    overwrite(path, at, std::string(1, static_cast<char>(bytes[at] ^ (1 << dice.below(8)))));
    return "flipped a bit of " + path + " at offset " + std::to_string(at);
  }
  const std::size_t block = at - at % kBlockBytes;
  overwrite(path, block, std::string(std::min<std::size_t>(kBlockBytes, bytes.size() - block), 0));
  return "zeroed the block of " + path + " at offset " + std::to_string(block);
}

std::uint64_t Disk::misplace(const testing::SimOp& write, const std::string& old_bytes,
                             Dice& dice) {
  const std::string bytes = read(write.path, write.offset, write.length);
  std::uint64_t offset = dice.below(write.offset / kBlockBytes + 1) * kBlockBytes;
  if (offset == write.offset) offset += kBlockBytes;
  overwrite(write.path, write.offset, old_bytes);
  overwrite(write.path, offset, bytes);
  return offset;
}

}  // namespace truss::simulator
