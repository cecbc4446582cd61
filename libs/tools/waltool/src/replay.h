#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/waltool/entries.h"

namespace truss::waltool {

/// What the entries to be applied take for granted of the time before them.
struct Beforehand {
  std::vector<std::int64_t> leases;  ///< that some of them revoke or use, but none grants
  bool no_space = false;             ///< the alarm that refuses puts was on
};

/// Applies entries to a db as a member does: keys, leases and alarms. *Thread:* one.
class Replay {
 public:
  /// *Errors:* those of opening the db.
  static Result<Replay> begin(FileSystem& fs, const std::string& db, const Beforehand& before);
  Replay(Replay&&) noexcept;
  ~Replay();
  /// In the order of the log. *Errors:* kCorruption of the db.
  Result<> apply(const LogEntry& entry);
  /// *Durability:* all is on disk.
  void finish();

 private:
  struct Impl;
  explicit Replay(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::waltool
