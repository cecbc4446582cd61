#include "space/space_plan.h"

#include <algorithm>

/// The space of a volume is divided as follows (see docs/decisions/0016-full-disk.md):
/// - Held bytes are allocated past the end of the database or the WAL. The database holds a reserve
///   for deletions and compactions, and a burst allowance for puts between two measurements.
/// - Unnamed files hold space for small files, such as `.snap` files (see SmallFileReserve).
/// - The margin is free space that the member leaves unused.
///
/// Most sizes are the smaller of a fixed limit and a fraction of the volume.
namespace truss::server {
namespace {

constexpr std::uint64_t kMebibyte = 1 << 20;
/// In the worst case, half of each database page stays empty.
constexpr std::int64_t kDatabaseGrowthPerByte = 2;
/// Below this size, a member's files and reserve fit into the space of etcd's two WAL segments.
constexpr std::uint64_t kSmallDatabaseBytes = 32 * kMebibyte;

/// A deletion first adds a tombstone for each key, and a compaction rewrites pages before it frees
/// any. The fixed part covers the last leaf, which each commit rewrites with its large values.
std::uint64_t default_database_reserve(std::uint64_t volume_bytes, const DatabaseFigures& figures) {
  constexpr std::uint64_t kTombstoneBytes = 128;
  const std::uint64_t tombstones =
      std::min(figures.live_keys * kTombstoneBytes, figures.in_use_bytes);
  return std::min(16 * kMebibyte, volume_bytes / 6) +
         std::min(std::max(figures.in_use_bytes / 10, tombstones), volume_bytes / 3);
}

/// With less free space than this, a volume is full. The member's own data leaves twice as much.
std::uint64_t margin_of(const DiskUsage& usage) {
  return std::min(4 * kMebibyte, usage.size_bytes / 64);
}

std::uint64_t usable_free_bytes(const DiskUsage& usage) {
  return usage.over_quota ? 0 : usage.free_bytes;
}

std::int64_t free_for_puts(const DiskUsage& usage) {
  const std::uint64_t free = usable_free_bytes(usage);
  return static_cast<std::int64_t>(free - std::min(free, 2 * margin_of(usage)));
}

/// Returns the held bytes in excess of `kept_bytes`. The result is negative if some are missing.
std::int64_t held_beyond(const DiskUsage& usage, std::uint64_t kept_bytes) {
  return static_cast<std::int64_t>(usage.held_bytes) - static_cast<std::int64_t>(kept_bytes);
}

}  // namespace

SpacePlan::SpacePlan(const Config& config, const DiskUsage& database, const DiskUsage& wal,
                     const DatabaseFigures& figures)
    : database_(database),
      wal_(wal),
      unstored_bytes_(figures.unstored_bytes),
      segment_bytes_(config.wal_segment_bytes),
      database_reserve_bytes_(default_database_reserve(database.size_bytes, figures)),
      burst_bytes_(std::min(64 * kMebibyte, database.size_bytes / 16)),
      wal_reserve_bytes_(std::min(4 * kMebibyte, wal.size_bytes / 32)) {
  if (config.disk_reserve_bytes > 0) {
    database_reserve_bytes_ = static_cast<std::uint64_t>(config.disk_reserve_bytes);
    burst_bytes_ = std::min(burst_bytes_, database_reserve_bytes_);
  } else if (figures.in_use_bytes < kSmallDatabaseBytes &&
             std::min(database.size_bytes, wal.size_bytes) >= kAmpleFreeBytes) {
    // A small database on a large volume does not allocate (waives) half of its burst allowance.
    waived_bytes_ = burst_bytes_ / 2;
  }
  // Without a second volume, a quota that denies one file denies the other.
  if (database.volume == wal.volume && (database.over_quota || wal.over_quota)) {
    database_.over_quota = wal_.over_quota = true;
  }
}

std::uint64_t SpacePlan::segment_bytes(std::uint64_t configured, std::uint64_t volume_bytes) {
  return std::min(configured, std::max(volume_bytes / 8 / kMebibyte, std::uint64_t{1}) * kMebibyte);
}

const DiskUsage& SpacePlan::usage(GrowingFile file) const {
  return file == GrowingFile::kWal ? wal_ : database_;
}

/// After a snapshot of the volume, the unnamed files are the only reserve that is left.
std::uint64_t SpacePlan::unnamed_bytes(GrowingFile file) const {
  const bool wal = file == GrowingFile::kWal;
  if (usage(file).supports_snapshots)
    return wal ? wal_reserve_bytes_ : std::min(64 * kMebibyte, database_.size_bytes / 12);
  return wal && wal_.volume == database_.volume ? 0 : margin_of(usage(file)) / 2;
}

/// Returns the bytes to hold, to put in unnamed files, and to leave free. For the WAL, the last
/// field says whether the next segment is allocated only when it is needed.
ReserveTarget SpacePlan::target(GrowingFile file) const {
  const std::uint64_t margin = margin_of(usage(file));
  if (file == GrowingFile::kWal) {
    return {wal_reserve_bytes_ + wal_reserve_bytes_ / 2, unnamed_bytes(file), 2 * margin,
            waived_bytes_ > 0 && usable_free_bytes(wal_) >= kAmpleFreeBytes};
  }
  return {database_reserve_bytes_ + burst_bytes_ - waived_bytes_ +
              kDatabaseGrowthPerByte * unstored_bytes_,
          unnamed_bytes(file), 2 * margin};
}

/// Returns how many bytes of puts fit while `quarters` quarters of each reserve stay unused.
///
/// Each file first uses its held bytes, and then the free space. If both files share a volume, each
/// byte of a put needs space in both, and space for one WAL segment must remain. Otherwise each new
/// segment would change the member's state. The waived bytes come out of that space, so that they
/// do not reduce the budget when another program has filled the volume.
std::int64_t SpacePlan::put_budget(std::int64_t quarters) const {
  const auto part = static_cast<std::uint64_t>(quarters);
  const std::int64_t database = held_beyond(database_, database_reserve_bytes_ / 4 * part);
  const std::int64_t wal = held_beyond(wal_, wal_reserve_bytes_ / 4 * part);
  const std::int64_t separate = std::min(
      (database + free_for_puts(database_)) / kDatabaseGrowthPerByte, wal + free_for_puts(wal_));
  if (database_.volume != wal_.volume) return separate;
  const auto segment = static_cast<std::int64_t>(wal_.over_quota ? 0 : segment_bytes_);
  const auto waived = std::min(segment, static_cast<std::int64_t>(waived_bytes_));
  const std::int64_t shared = database + wal + std::max(free_for_puts(wal_), waived) - segment;
  return std::min(separate, shared / (kDatabaseGrowthPerByte + 1));
}

/// Local puts leave the whole reserve unused, and replicated puts leave three quarters or half of
/// it. Deletions depend only on the WAL, because a database commit that does not fit can wait. The
/// last eighth of the WAL's reserve is kept for votes and restarts.
SpaceBudget SpacePlan::budget(bool needed_for_quorum) const {
  const auto free = static_cast<std::int64_t>(usable_free_bytes(wal_));
  return {put_budget(4), put_budget(needed_for_quorum ? 2 : 3),
          held_beyond(wal_, wal_reserve_bytes_ / 8) + free};
}

/// Leaving the full state takes more space than entering it, so that the state does not flap.
bool SpacePlan::is_full(bool was_full) const {
  for (const DiskUsage* usage : {&database_, &wal_}) {
    const std::uint64_t margin = margin_of(*usage);
    if (usage->lacks_inodes || usage->write_waits) return true;
    if (usage->free_bytes < (was_full ? margin : margin / 2)) return true;
  }
  const std::uint64_t to_resume = unstored_bytes_ + std::min(burst_bytes_, wal_reserve_bytes_) / 4;
  return put_budget(4) <= (was_full ? static_cast<std::int64_t>(to_resume) : 0);
}

std::uint64_t SpacePlan::warning_bytes(const DiskUsage& usage) const {
  return std::min(usage.size_bytes / 5, 2 * (database_reserve_bytes_ + burst_bytes_));
}

bool SpacePlan::is_low(bool was_low) const {
  const auto low = [&](const DiskUsage& usage) {
    const std::uint64_t limit = warning_bytes(usage);
    return usable_free_bytes(usage) < (was_low ? limit + limit / 2 : limit);
  };
  return low(database_) || low(wal_);
}

bool SpacePlan::is_settled() const {
  const auto settled = [this](GrowingFile file) {
    const std::uint64_t wanted = target(file).held_bytes;
    return usable_free_bytes(usage(file)) >= kAmpleFreeBytes &&
           usage(file).held_bytes >= wanted - wanted / 16;
  };
  return settled(GrowingFile::kDatabase) && settled(GrowingFile::kWal);
}

bool SpacePlan::wants_purge() const {
  return wal_.lacks_inodes || usable_free_bytes(wal_) < warning_bytes(wal_) + 2 * segment_bytes_;
}

GrowingFile SpacePlan::tighter_file() const {
  if (wal_.write_waits) return GrowingFile::kWal;
  if (database_.write_waits) return GrowingFile::kDatabase;
  const bool wal = wal_.volume != database_.volume && !database_.lacks_inodes &&
                   (wal_.lacks_inodes || usable_free_bytes(wal_) < usable_free_bytes(database_));
  return wal ? GrowingFile::kWal : GrowingFile::kDatabase;
}

/// Returns the largest database that could replace the present one and leave space for puts.
std::uint64_t SpacePlan::largest_replacement(std::uint64_t present_bytes) const {
  std::uint64_t all = present_bytes + database_.held_bytes + usable_free_bytes(database_);
  std::uint64_t needed = database_reserve_bytes_ + burst_bytes_ + 2 * margin_of(database_);
  if (database_.volume == wal_.volume) {
    all += wal_.held_bytes;
    needed += segment_bytes_ + wal_reserve_bytes_;
  }
  return std::min(all - std::min(all, needed), present_bytes);
}

}  // namespace truss::server
