#pragma once

#include <optional>
#include <string>

#include "write/base_fetch.h"
#include "write/lease_follower.h"

namespace truss::archive {

/// What an archiver knows from one connection to the next.
struct ArchiverState {
  explicit ArchiverState(Context& context) : bases(context) {}

  std::optional<SegmentWriter> writer;  ///< nullopt: a timeline has to be begun
  BaseKeeper bases;
  MonoTime next_hash;
  bool has_stored = false;  ///< since the start: the settings work
};

/// Writes segments for as long as one watch lasts. All arguments are borrowed.
/// *Thread:* the archiver's.
class Follower {
 public:
  Follower(Context& context, ArchiverState& state, Source& source, Feed& feed);

  /// Returns at a stop or with an error, and stores first what it has seen.
  /// *Errors:* those of Feed and Source; of the store only if out_of_step().
  Result<> run();
  /// A segment wasn't stored: the writer is ahead of the archive, and of no further use.
  bool out_of_step() const { return out_of_step_; }

 private:
  /// All that the cluster acknowledged before `time` is at or below `revision`.
  struct Barrier {
    std::int64_t revision = 0;
    Time time;
    MonoTime set;
  };

  Result<> follow();
  Result<> take_changes(MonoTime until);
  Result<> tick(bool last);
  /// Both return whether a barrier was passed, which moves the time of the archive's end.
  Result<bool> catch_up(Duration patience);
  Result<bool> reach(const Barrier& newest, Duration patience);
  Result<> look_at_leases();
  Result<> look_at_settings();
  Result<> store_segment();

  Context& context_;
  ArchiverState& state_;
  Source& source_;
  Feed& feed_;
  SegmentWriter& writer_;
  LeaseFollower leases_;
  BaseFetch fetch_;
  std::optional<Barrier> barrier_;  ///< of an earlier tick, not reached then
  std::uint64_t ticks_ = 0;
  bool out_of_step_ = false;
};

}  // namespace truss::archive
