#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "dice.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/recovery/volumes.h"

namespace truss::simulator {

/// The volume of one host, which holds the data directory and outlives the member's processes.
class Disk final : public recovery::Volumes {
 public:
  enum class Part : std::uint8_t { kWal, kDatabase };

  explicit Disk(std::uint64_t capacity_bytes);

  testing::SimFileSystem& files() { return *files_; }

  recovery::VolumeId volume_of(const std::string&) override { return 1; }
  Result<recovery::VolumeSpace> space(const std::string&) override;
  Result<std::unique_ptr<recovery::ReserveFile>> create_reserve_file(const std::string&) override;
  /// Frees the disk reserve, as the kernel does when the member's process ends.
  void release_reserve();

  /// Another program takes all free space. A greedy one also takes what becomes free later.
  void fill(bool greedy);
  void unfill();
  bool is_full() const { return fillers_ > 0; }

  // These three functions must be called while the member is stopped.
  void lose_power(Random& random);
  void wipe();
  void restore(const testing::SimFileSystem& copy);

  /// Flips a bit or zeroes a block. Returns what it did, or an empty string if there is no file.
  std::string corrupt(Part part, Dice& dice);
  /// Moves the bytes of a completed write to an earlier block of the file, and puts `old_bytes`
  /// back in their place. Returns the new offset.
  std::uint64_t misplace(const testing::SimOp& write, const std::string& old_bytes, Dice& dice);
  std::string read(const std::string& path, std::uint64_t offset, std::uint64_t length);

  /// If set, decides about each operation of the member on its data directory.
  testing::SimInjector trap;

 private:
  void attach(std::unique_ptr<testing::SimFileSystem> files);
  std::optional<testing::SimFault> intercept(const testing::SimOp& op);
  void measure(const std::string& dir);
  std::uint64_t free_bytes();
  void take_free_space();
  void overwrite(const std::string& path, std::uint64_t offset, ByteView bytes);
  std::string pick_file(Part part, Dice& dice);

  const std::uint64_t capacity_bytes_;
  std::unique_ptr<testing::SimFileSystem> files_;
  std::map<std::string, std::uint64_t> sizes_;  ///< of all files; empty if it is outdated
  int fillers_ = 0;
  bool greedy_ = false;
  bool own_access_ = false;  ///< whether the current operation comes from this class
};

}  // namespace truss::simulator
