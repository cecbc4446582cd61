#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/archive/times.h"
#include "truss/common/bytes.h"

namespace truss::archive {

enum class ObjectKind : std::uint8_t {
  kBaseBackup = 1,  ///< A base backup: a full copy of the database.
  kSegment = 2,     ///< The revisions of a few seconds.
};

/// Identifies an object in an archive. A timeline is a series of segments with no missing revision.
struct ObjectId {
  std::uint64_t timeline = 0;  ///< Starts at 1.
  /// Starts at 1. A base backup has the number of the segment to read next.
  std::uint64_t number = 0;
  ObjectKind kind = ObjectKind::kSegment;

  /// Returns the name in the store, such as `timeline-000001/0000000042.seg`.
  std::string name() const;
  friend auto operator<=>(const ObjectId&, const ObjectId&) = default;
};

/// Returns the directory name of a timeline, such as `timeline-000001`.
std::string timeline_directory(std::uint64_t timeline);
/// The inverse of timeline_directory(). Returns nullopt for any other name.
std::optional<std::uint64_t> parse_timeline_directory(const std::string& name);
/// Parses a name inside a timeline's directory. Returns nullopt if it names no base backup or
/// segment.
std::optional<ObjectId> parse_object_name(std::uint64_t timeline, const std::string& name);

/// What the writer of a segment intends to do next. The values are stored.
enum class WriterState : std::uint8_t {
  kActive = 0,    ///< The writer will store more segments.
  kReleased = 1,  ///< The writer has stopped, so another archiver can take over immediately.
  kClosed = 2,    ///< The timeline ends with this segment.
};

/// The header of an object. It is never encrypted, because an archiver must be able to resume
/// without the private key. In an encrypted archive, no field depends on the bytes of a key or
/// value.
struct ObjectHeader {
  ObjectId id{};
  std::string timeline_uid{};  ///< Random. Distinguishes timelines that have the same number.
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;  ///< The last revision in the object.
  /// A base backup contains nothing newer than this time. For a segment, every write that was
  /// acknowledged before this time is in the segment or in an earlier one.
  Time time{};
  std::string key_id{};      ///< Empty if the object is not encrypted.
  std::string sealed_key{};  ///< The key of the object's blocks, encrypted to the public key.
  /// Changes with the authentication settings. The archiver reads them before it takes a base
  /// backup. For a segment, see `access_revision`.
  std::string access{};
  std::uint64_t changed_bytes = 0;  ///< The size of all revisions since the timeline began.
  /// The archive's own clock, which retention uses. It starts at the wall time and then advances
  /// only with the monotonic clocks of running archivers, so a clock jump does not affect it.
  Time steady_time{};
  /// The number of the first segment of this object's epoch, or 0 if release 0.3 wrote the object.
  /// An epoch is a series of segments that one process wrote while its wall clock did not jump.
  /// Wall times are comparable only within an epoch.
  std::uint64_t epoch = 0;
  std::string fingerprint{};  ///< An encoded Fingerprint, which identifies the cluster's history.
  /// No revision is lost between the previous timeline and this one: it begins at that timeline's
  /// last restorable revision, and the cluster still had the last archived revisions. A base backup
  /// has this flag only if it is its timeline's first one.
  bool adjoins = false;

  // Segments only.
  std::int64_t revision_before = 0;  ///< The segment holds (revision_before, revision].
  std::string previous{};            ///< The final checksum of the previous segment.
  std::string
      revision_digests{};  ///< Without encryption: digests of the last revisions, oldest first.
  /// With encryption: digests of those revisions' sizes and counters.
  std::string metadata_digests{};
  std::uint64_t raft_term = 0;
  std::uint64_t raft_index = 0;
  /// The time from which the epoch covers the cluster. Zero until the writer has caught up.
  Time epoch_start{};
  std::int64_t clock_step_ms = 0;  ///< The sum of the clock jumps that the writer has seen.
  std::string writer{};            ///< The archiver's name, for messages.
  std::uint64_t interval_ms = 0;   ///< The writer's --every, from which standbys derive timeouts.
  std::string site{};              ///< A digest of the writer's host name and --endpoints.
  WriterState writer_state = WriterState::kActive;
  bool unfenced = false;  ///< The writer found that the store ignores conditional writes.
  std::string alert{};    ///< Why the writer cannot continue. Empty in normal operation.
  /// The alert says that the archived cluster is gone, so the archive is not behind that cluster.
  bool cluster_replaced = false;
  /// Without encryption: a HashKV value and a digest of the later revisions (a StateCheckpoint).
  std::string state_checkpoint{};
  /// The timeline from which this one descends through automatically begun timelines, or 0 if none.
  std::uint64_t first_timeline = 0;
  /// The timeline began automatically, and no operator has confirmed it. Retention then keeps the
  /// last backup of the previous timeline.
  bool unconfirmed = false;
  std::string held{};  ///< More timelines whose last backup stays, as a repeated varint field 1.
  /// If not 0, the timeline has ended, and its revisions after this one may mix two histories.
  std::int64_t withdrawn_after = 0;
  std::uint64_t keep_ms = 0;  ///< The writer's --keep, or 0 if a release before 0.5 wrote this.
  std::uint64_t keep_base_backups = 0;  ///< The writer's --keep-bases.
  /// `access` was read after this revision had arrived. It is below `revision` if the connection
  /// failed before the next read, and 0 if a release before 0.10 wrote the segment.
  std::int64_t access_revision = 0;

  // Base backups only.
  std::int64_t compact_revision = 0;  ///< 0 if the cluster has never been compacted.
  std::uint64_t db_bytes = 0;         ///< The size of the member's database file.
  std::string reason{};               ///< Why the base backup was taken.
  std::string origin{};  ///< The timeline UID in the database's RestoreMarker, if it has one.
  /// The base backup was taken early because a timeline began, so it does not count for
  /// --keep-bases.
  bool surplus = false;
  /// The revisions before this one may have been written under other authentication settings than
  /// the base backup holds. It is 0 unless the base backup was rewound across a change of them.
  std::int64_t access_since = 0;
  std::string earlier_base_backups{};  ///< Encoded BaseBackupTimes, which date the base backups
                                       ///< that become unreadable.
};

/// When a base backup was taken. Every base backup with a lower ID was taken earlier.
struct BaseBackupTime {
  ObjectId id;
  Time time;
  Time steady_time;
};
using BaseBackupTimes = std::vector<BaseBackupTime>;
/// The number of entries in ObjectHeader::earlier_base_backups is limited, so that one small read
/// fetches a header.
inline constexpr std::size_t kMaxBaseBackupTimes = 96;

std::string encode_base_backup_times(const BaseBackupTimes& times);
/// Skips invalid entries, which can only make a base backup expire later.
BaseBackupTimes decode_base_backup_times(ByteView bytes);

/// Returns a line that says which revisions the segment `end` withdraws.
std::string withdrawal_text(const ObjectHeader& end);

std::string encode_header(const ObjectHeader& header);
/// *Errors:* kCorruption.
Result<ObjectHeader> decode_header(ByteView bytes);

}  // namespace truss::archive
