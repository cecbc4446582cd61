#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "dice.h"
#include "disk_queue.h"
#include "libs/node/disk/sim_volume.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::simulator {

/// The volume of one host, which holds the data directory and outlives the member's processes.
class Disk final : public testing::SimVolume {
 public:
  enum class Part : std::uint8_t { kWal, kDatabase };

  Disk(std::uint64_t capacity_bytes, const Clock& clock, DiskSpeed speed);

  testing::SimFileSystem& files() { return *files_; }
  /// See DiskQueue::backlog().
  Duration backlog() const { return queue_.backlog(); }

  /// Another program takes all free space. A greedy one also takes what becomes free later.
  void fill(bool greedy);
  void unfill();
  bool is_full() const { return fillers_ > 0; }
  /// Whether the other program also takes every byte that is freed.
  bool loses_freed_space() const { return is_full() && has_greedy_filler_; }

  // These three functions must be called while the member is stopped.
  void lose_power(Random& random);
  void wipe();
  void restore(const testing::SimFileSystem& copy);

  /// Flips a bit or zeroes a block. Returns what it did, or an empty string if there is no file.
  std::string corrupt(Part part, Dice& dice);
  /// Moves the bytes of a completed write to an earlier block of the file, and puts `old_bytes`
  /// back in their place. Returns the new offset.
  std::uint64_t misplace(const testing::SimOp& write, const std::string& old_bytes, Dice& dice);
  std::vector<std::string> list(const std::string& directory);
  std::string read(const std::string& path, std::uint64_t offset, std::uint64_t length);

  /// If set, decides about each operation of the member on its data directory.
  testing::SimInjector trap;

 private:
  void attach(std::unique_ptr<testing::SimFileSystem> files);
  std::optional<testing::SimFault> intercept(const testing::SimOp& op);
  void overwrite(const std::string& path, std::uint64_t offset, ByteView bytes);
  std::string pick_file(Part part, Dice& dice);
  bool is_sync_recorded(const std::string& path, std::size_t last);

  std::unique_ptr<testing::SimFileSystem> files_;
  DiskQueue queue_;
  int fillers_ = 0;
  bool has_greedy_filler_ = false;
  bool own_access_ = false;  ///< whether the current operation comes from this class
};

}  // namespace truss::simulator
