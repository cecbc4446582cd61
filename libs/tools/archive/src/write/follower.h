#pragma once

#include <deque>
#include <optional>
#include <string>

#include "write/base_backup_fetch.h"
#include "write/continuity.h"
#include "write/lease_follower.h"

namespace truss::archive {

/// A watch that is known to continue a timeline, which is a gapless history in the archive.
struct Stream {
  SegmentWriter writer;
  ContinuityCheck continuity{};
  std::unique_ptr<Feed> feed{};
  /// The endpoint is known not to filter or rename keys, as a proxy with --namespace does.
  bool key_space_checked = false;
};

/// Writes segments (files of changes) while one watch lasts. All arguments are borrowed.
/// *Thread:* the archiver's.
class Follower {
 public:
  Follower(Context& context, ArchiverState& state, Source& source, Stream& stream);

  /// The first base backup of a timeline.
  struct FirstBase {
    std::unique_ptr<Snapshot> snapshot;
    MonoTime complete;  ///< The snapshot has every write that was acknowledged before this time.
    Source::Access access;        ///< The authentication settings just before the snapshot.
    std::string previous_access;  ///< ObjectHeader::access at the end of the previous timeline.
    std::string reason;
    bool surplus = false;  ///< The base backup does not count for --keep-bases.
  };
  /// Prepares a new timeline.
  void begin_with(FirstBase base);
  /// Runs until the archiver is stopped or an error occurs. Stores the received revisions before
  /// it returns, unless they may belong to another history. *Errors:* those of Feed, Source and
  /// Appender.
  Result<> run();

 private:
  /// Every write that the cluster acknowledged before `asked` is at or below `revision`, and
  /// `revision` existed at `answered`.
  struct Barrier {
    std::int64_t revision = 0;
    MonoTime asked;
    MonoTime answered;
  };

  void update_retention();
  Result<> follow();
  Result<> tick(bool last);
  Result<> probe(bool with_raft_state, Duration timeout);
  Result<> check_observed();
  void pass_barriers();
  Result<> take_changes(MonoTime until, MonoTime cutoff = MonoTime::max());
  Result<> add_change(const Change& change);
  Result<> check_clock();
  void begin_epoch();
  Result<> poll_leases(Duration budget);
  Result<> poll_members();
  Result<> check_access();
  Result<> confirm_access();
  void record_access(const Source::Access& access);
  Result<> check_key_space();
  Result<> verify_and_store();
  Result<> store_segment();

  Context& context_;
  ArchiverState& state_;
  Source& source_;
  Stream& stream_;
  Feed& feed_;
  SegmentWriter& writer_;
  const Duration probe_interval_;
  LeaseFollower leases_;
  BaseBackupFetch fetch_;
  std::deque<Barrier> barriers_;  ///< The barriers that the watch has not reached yet.
  /// `asked` of the last barrier that the watch has reached.
  std::optional<MonoTime> complete_at_;
  MonoTime last_request_;  ///< When the last request to the member was sent.
  MonoTime last_probe_;    ///< When the last successful probe was sent.
  MonoTime last_stored_;
  Time last_stamp_;
  std::uint64_t ticks_ = 0;
  /// The last segment could not be stored, so run() must not try again.
  bool store_failed_ = false;
  /// The connection has failed, so no more requests are sent.
  bool flushing_ = false;
  bool access_in_doubt_ = false;       ///< That failure suggests a change of authentication.
  std::int64_t checked_revision_ = 0;  ///< The last revision at the last check_access().
  MonoTime next_access_check_;
};

}  // namespace truss::archive
