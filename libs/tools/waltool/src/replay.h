#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/waltool/entries.h"

namespace truss::waltool {

/// The state that must exist before the first replayed entry.
struct ReplayPreconditions {
  std::vector<std::int64_t> leases{};  ///< leases that the entries use or revoke but do not grant
  bool keeps_alarms = false;  ///< the database's NOSPACE alarms, which reject puts, were active
};

/// Applies WAL entries to a database's keys and leases, as a member does. *Thread:* one.
class Replay {
 public:
  /// Opens the database at `db` for replay. *Errors:* those of opening the database.
  static Result<Replay> begin(FileSystem& fs, const std::string& db,
                              const ReplayPreconditions& before);
  Replay(Replay&&) noexcept;
  ~Replay();
  /// Applies one entry. Call it in WAL order. *Errors:* kCorruption if the database is corrupt.
  Result<> apply(const LogEntry& entry);
  /// Closes the database. *Durability:* all applied entries are on disk when it returns.
  void finish();

 private:
  struct Impl;
  explicit Replay(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::waltool
