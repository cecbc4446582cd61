#pragma once

#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// The directory `member/quarantine`, which keeps the corrupt bytes that repairs have replaced.
/// Each repair adds one file, named `<sequence>-<Unix time>-<label>`. The names also count the
/// recent repairs across restarts, so that a failing disk is not repaired forever.
/// Thread: one that may block.
class Quarantine {
 public:
  static constexpr Duration kPeriod = std::chrono::hours(24);
  static constexpr std::uint64_t kMaxBytes = std::uint64_t{256} << 20;

  Quarantine(FileSystem& files, Clock& clock, const Settings& config);

  /// Errors: kResourceExhausted, with advice, if Settings::max_repairs repairs were made in
  /// kPeriod.
  Result<> admit() const;
  /// Records one repair, and returns the path of the file that holds `bytes`. Older files are
  /// emptied or removed so that at most kMaxBytes are kept.
  /// `label` is `wal` or `db-pages`. Errors: I/O. Durability: the file and its name are on disk.
  Result<std::string> keep(const std::string& label, ByteView bytes);
  /// Records the time at which a corrupt database transaction was rolled back, in the name of an
  /// empty file. A rollback does not count toward Settings::max_repairs. Errors are ignored.
  void record_rollback();
  /// Returns the Unix time of the last recorded repair or rollback, or 0 if there is none.
  std::int64_t last_repair_seconds() const;

 private:
  struct Kept {
    std::string path;
    std::uint64_t sequence = 0;
    std::int64_t seconds = 0;
  };
  /// Oldest first.
  std::vector<Kept> list() const;
  Result<> make_room(const std::vector<Kept>& kept, std::uint64_t bytes);
  std::int64_t now_seconds() const;

  FileSystem& files_;
  Clock& clock_;
  const std::string dir_;
  const std::uint32_t max_repairs_;
};

}  // namespace truss::recovery
