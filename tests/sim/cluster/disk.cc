#include "disk.h"

#include <algorithm>
#include <utility>

namespace truss::simulator {
namespace {

constexpr const char* kReservePath = "/reserve";
constexpr const char* kFillerPath = "/filler";
constexpr std::uint64_t kBlockBytes = 4096;

class SimReserveFile final : public recovery::ReserveFile {
 public:
  explicit SimReserveFile(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Result<> allocate(std::uint64_t offset, std::uint64_t bytes) override {
    TRUSS_TRY(file_->allocate(offset + bytes));
    size_ = std::max(size_, offset + bytes);
    return {};
  }
  Result<> truncate(std::uint64_t bytes) override {
    TRUSS_TRY(file_->truncate(bytes));
    size_ = bytes;
    return {};
  }
  Result<std::uint64_t> allocated_bytes() override { return size_; }

 private:
  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
};

class ScopedFlag {
 public:
  explicit ScopedFlag(bool& flag) : flag_(flag), before_(std::exchange(flag, true)) {}
  ~ScopedFlag() { flag_ = before_; }

 private:
  bool& flag_;
  const bool before_;
};

}  // namespace

Disk::Disk(std::uint64_t capacity_bytes) : capacity_bytes_(capacity_bytes) { wipe(); }

void Disk::attach(std::unique_ptr<testing::SimFileSystem> files) {
  files_ = std::move(files);
  files_->inject([this](const testing::SimOp& op) { return intercept(op); });
  sizes_.clear();
  (void)files_->remove(kFillerPath);
  release_reserve();
  if (is_full()) take_free_space();
}

std::optional<testing::SimFault> Disk::intercept(const testing::SimOp& op) {
  if (op.kind == testing::OpKind::kWrite) {
    const auto known = sizes_.find(op.path);
    if (known == sizes_.end() || op.offset + op.length > known->second) sizes_.clear();
  } else if (is_point(op.kind) && !is_sync(op.kind)) {
    sizes_.clear();
  }
  if (!trap || own_access_ || !op.path.starts_with("/data")) return std::nullopt;
  auto fault = trap(op);
  if (is_point(op.kind)) sizes_.clear();  // The trap may have measured before the operation.
  return fault;
}

void Disk::measure(const std::string& dir) {
  for (const std::string& name : files_->list(dir).value_or(std::vector<std::string>())) {
    const std::string path = join_path(dir, name);
    const FileInfo info = files_->stat(path).value();
    sizes_[path] = info.size;
    if (info.directory) measure(path);
  }
}

std::uint64_t Disk::free_bytes() {
  const ScopedFlag own(own_access_);
  if (sizes_.empty()) measure("/");
  std::uint64_t used = 0;
  for (const auto& [path, size] : sizes_) used += size;
  return capacity_bytes_ - std::min(used, capacity_bytes_);
}

Result<recovery::VolumeSpace> Disk::space(const std::string&) {
  if (is_full() && greedy_) take_free_space();
  return recovery::VolumeSpace{capacity_bytes_, free_bytes()};
}

Result<std::unique_ptr<recovery::ReserveFile>> Disk::create_reserve_file(const std::string&) {
  TRUSS_ASSIGN(auto file, files_->open(kReservePath, {.write = true, .create = true}));
  return std::make_unique<SimReserveFile>(std::move(file));
}

void Disk::release_reserve() {
  (void)files_->remove(kReservePath);
  if (is_full() && greedy_) take_free_space();
}

void Disk::take_free_space() {
  const std::uint64_t bytes = free_bytes();
  if (bytes == 0) return;
  const auto filler = files_->open(kFillerPath, {.write = true, .create = true}).value();
  (void)filler->allocate(filler->size().value() + bytes);
}

void Disk::fill(bool greedy) {
  ++fillers_;
  greedy_ = greedy;
  take_free_space();
}

void Disk::unfill() {
  if (--fillers_ == 0) (void)files_->remove(kFillerPath);
}

void Disk::lose_power(Random& random) { attach(files_->crashed(random)); }

void Disk::wipe() {
  attach(std::make_unique<testing::SimFileSystem>(
      testing::SimDiskOptions{.capacity_bytes = capacity_bytes_, .log_lines = 0}));
}

void Disk::restore(const testing::SimFileSystem& copy) { attach(copy.clone()); }

std::string Disk::read(const std::string& path, std::uint64_t offset, std::uint64_t length) {
  const ScopedFlag own(own_access_);
  std::string bytes(length, '\0');
  if (const auto file = files_->open(path, {})) (void)(*file)->pread(bytes, offset);
  return bytes;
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

std::string Disk::corrupt(Part part, Dice& dice) {
  const ScopedFlag own(own_access_);
  const std::string path = pick_file(part, dice);
  const std::string bytes = read_file(*files_, path).value_or("");
  const std::size_t last = bytes.find_last_not_of('\0');
  if (last == std::string::npos) return {};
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
  const std::uint64_t offset = dice.below(write.offset / kBlockBytes + 1) * kBlockBytes;
  overwrite(write.path, write.offset, old_bytes);
  overwrite(write.path, offset, bytes);
  return offset;
}

}  // namespace truss::simulator
