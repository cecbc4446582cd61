#pragma once

#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/testing/sim_file_system.h"
#include "truss/disk/volumes.h"

namespace truss::testing {

/// Counts the disk blocks of a simulated file system as a real volume does: a file occupies blocks
/// where it was written or preallocated, whatever its size. Holes within a file are not modelled.
class SimVolume : public disk::Volumes {
 public:
  explicit SimVolume(std::uint64_t capacity_bytes) : capacity_bytes_(capacity_bytes) {}

  disk::VolumeId volume_of(const std::string&) override { return 1; }
  std::size_t sector_bytes(const std::string&) override { return 512; }
  Result<disk::VolumeSpace> space(const std::string&) override {
    return disk::VolumeSpace{capacity_bytes_, free_bytes(), free_inodes, copy_on_write};
  }
  Result<std::unique_ptr<disk::FileBlocks>> open_blocks(const std::string& path) override {
    return std::make_unique<Blocks>(*this, path, false);
  }
  Result<std::unique_ptr<disk::FileBlocks>> create_unnamed(const std::string&) override {
    return std::make_unique<Blocks>(*this, "unnamed " + std::to_string(++unnamed_files_), true);
  }

  /// Must see every operation on `files` before it takes effect. Fails those that do not fit.
  std::optional<SimFault> account(SimFileSystem& files, const SimOp& op) {
    if (op.kind == OpKind::kWrite && op.offset < shared_bytes(op.path)) {
      if (op.length > free_bytes()) return SimFault::error(ENOSPC);
      filler_bytes_ += op.length;  // The copy keeps the old blocks.
    }
    if (op.kind == OpKind::kWrite || op.kind == OpKind::kAllocate) {
      if (const int error = extend(op.path, op.offset + op.length)) return SimFault::error(error);
    } else if (op.kind == OpKind::kTruncate) {
      if (op.length <= files.stat(op.path).value_or(FileInfo()).size) shrink(op.path, op.length);
    } else if (op.kind == OpKind::kRemove) {
      shrink(op.path, 0);
    } else if (op.kind == OpKind::kRename) {
      shrink(op.to, 0);
      move(op.path, op.to);
      renamed_[op.path] = op.to;
    }
    return std::nullopt;
  }
  /// Counts the blocks again, after a crash or a restore has replaced the files.
  void recount(SimFileSystem& files) {
    auto before = std::exchange(blocks_, {});
    // A file keeps its blocks if the crash has undone its renaming.
    for (const auto& [from, to] : std::exchange(renamed_, {})) {
      if (before.contains(to) && !files.stat(to)) before.emplace(from, before.at(to));
    }
    recount(files, "/", before);
    if (greedy_) fill(true);
  }

  /// Another program takes all free space. A greedy one also takes every byte that is freed later.
  void fill(bool greedy) {
    filler_bytes_ += free_bytes();
    greedy_ = greedy;
  }
  /// A copy shares the first `bytes` of the file. Each write there needs free blocks, and releasing
  /// them frees nothing.
  void share(const std::string& path, std::uint64_t bytes) { shared_[path] = bytes; }
  void unfill() {
    filler_bytes_ = 0;
    greedy_ = false;
  }
  std::uint64_t used_bytes() const {
    std::uint64_t used = 0;
    for (const auto& [path, bytes] : blocks_) used += bytes;
    return used;
  }
  std::uint64_t free_bytes() const {
    return capacity_bytes_ - std::min(used_bytes() + filler_bytes_, capacity_bytes_);
  }

  std::uint64_t free_inodes = UINT64_MAX;                       ///< is only reported
  std::uint64_t quota_bytes = UINT64_MAX;                       ///< is enforced, but not reported
  disk::CopyOnWrite copy_on_write = disk::CopyOnWrite::kNever;  ///< is only reported

 private:
  using BlocksByPath = std::map<std::string, std::uint64_t>;

  class Blocks final : public disk::FileBlocks {
   public:
    Blocks(SimVolume& volume, std::string path, bool unnamed)
        : volume_(volume), path_(std::move(path)), unnamed_(unnamed) {}
    ~Blocks() override {
      if (unnamed_) volume_.shrink(path_, 0);
    }
    Result<> allocate(std::uint64_t offset, std::uint64_t bytes) override {
      const int error = volume_.extend(path_, offset + bytes);
      if (error != 0) return fail_errno("allocate " + path_, error);
      return {};
    }
    Result<std::uint64_t> allocated_bytes() override { return volume_.blocks_[path_]; }
    Result<> release(std::uint64_t offset, std::uint64_t) override {
      const std::uint64_t shared = std::min(volume_.blocks_[path_], volume_.shared_bytes(path_));
      volume_.filler_bytes_ += shared - std::min(shared, offset);
      volume_.shrink(path_, offset);
      return {};
    }
    bool is_shared() override { return volume_.shared_bytes(path_) > 0; }

   private:
    SimVolume& volume_;
    const std::string path_;
    const bool unnamed_;
  };

  std::uint64_t shared_bytes(const std::string& path) const {
    return shared_.contains(path) ? shared_.at(path) : 0;
  }
  /// Returns an errno value, or 0.
  int extend(const std::string& path, std::uint64_t end) {
    std::uint64_t& bytes = blocks_[path];
    if (end <= bytes) return 0;
    if (end - bytes > free_bytes()) return ENOSPC;
    if (used_bytes() + (end - bytes) > quota_bytes) return EDQUOT;
    bytes = end;
    return 0;
  }
  void shrink(const std::string& path, std::uint64_t end) {
    if (end == 0) {
      blocks_.erase(path);
    } else {
      blocks_[path] = std::min(blocks_[path], end);
    }
    if (greedy_) fill(true);
  }
  /// `from` is a file or a directory.
  void move(const std::string& from, const std::string& to) {
    for (const auto& [path, bytes] : std::exchange(blocks_, {})) {
      const bool moves = path == from || path.starts_with(from + "/");
      blocks_[moves ? to + path.substr(from.size()) : path] = bytes;
    }
  }
  void recount(SimFileSystem& files, const std::string& dir, const BlocksByPath& before) {
    for (const std::string& name : files.list(dir).value_or(std::vector<std::string>())) {
      const std::string path = join_path(dir, name);
      const FileInfo info = files.stat(path).value();
      if (info.directory) {
        recount(files, path, before);
      } else {
        blocks_[path] = std::max(before.contains(path) ? before.at(path) : 0, info.size);
      }
    }
  }

  const std::uint64_t capacity_bytes_;
  BlocksByPath blocks_;
  BlocksByPath shared_;
  std::map<std::string, std::string> renamed_;  ///< the latest new name of each old one
  std::uint64_t filler_bytes_ = 0;
  bool greedy_ = false;
  int unnamed_files_ = 0;
};

}  // namespace truss::testing
