#include "write/standby.h"

#include "format/object.h"
#include "truss/common/json_writer.h"
#include "write/appender.h"
#include "write/schedule.h"

// An archive stores a cluster's revisions as numbered segments, in gapless series called timelines.
// Its "end" is the header of the last segment. This archiver may try to write after it if
// the current writer has released the archive, has stored no segment for silence_timeout(), or has
// lagged behind the cluster for lag_timeout(). A wrong decision is safe, because Appender admits
// only one writer.
namespace truss::archive {

void Standby::observe(const ObjectHeader& end) {
  if (seen_ && seen_->id == end.id && seen_->timeline_uid == end.timeline_uid) return;
  // The wall clock only shortens the wait at startup. If that clock is wrong, the only effect is
  // one unnecessary takeover.
  const auto silence = std::chrono::ceil<Time::duration>(silence_timeout(writer_interval(end)));
  const bool abandoned = !seen_ && (end.writer == context_.options.name ||
                                    time_now(context_.host.clock) - end.time > silence);
  // Release 0.3 recorded no interval. Its archiver has normally been stopped for the upgrade.
  writer_is_gone_ = abandoned || end.writer_state == WriterState::kReleased || end.interval_ms == 0;
  seen_ = end;
  seen_at_ = context_.now();
  behind_since_.reset();
  context_.set_steady_now(end.steady_time);
}

bool Standby::may_write_after(const ObjectHeader& end) {
  observe(end);
  return writer_is_gone_;
}

/// Moves `end` to the last segment of its timeline. Returns: whether it moved.
Result<bool> Standby::advance(ObjectHeader& end) {
  for (bool moved = false;; moved = true) {
    auto next = read_header(context_.store, {end.id.timeline, end.id.number + 1});
    if (!next && next.error().code != Code::kCorruption) return Unexpected(next.error());
    if (!next) return moved;
    end = *std::move(next);
    if (context_.options.stop()) return true;
  }
}

Result<Standby::Outcome> Standby::wait(ObjectHeader end, Source& source, bool diverged) {
  // Two clusters can share a history at first, so the caller compares them again at intervals.
  const MonoTime recheck_at = context_.now() + 10 * silence_timeout(context_.options.every);
  for (;;) {
    if (end.unfenced) context_.warn(unfenced_warning(context_.store));
    if (std::exchange(announced_, end.writer) != end.writer)
      context_.log("standing by: another archiver, " + printable(end.writer) +
                   ", is following the cluster");
    const Duration every = writer_interval(end);
    context_.pause(
        std::clamp<Duration>(every / 4, std::chrono::milliseconds(20), std::chrono::seconds(1)));
    if (context_.options.stop()) return Outcome::kReread;
    const ObjectHeader before = end;
    TRUSS_ASSIGN(const bool moved, advance(end));
    observe(end);
    if (writer_is_gone_ || end.timeline_uid != before.timeline_uid) return Outcome::kReread;
    if (moved && (end.writer_state == WriterState::kClosed || !end.alert.empty()))
      return Outcome::kReread;
    if (moved && diverged) return Outcome::kWriterIsAlive;
    if (moved)
      context_.monitor.on_segment(end,
                                  end.time != before.time ? std::optional(seen_at_) : std::nullopt);
    const MonoTime asked = context_.now();
    TRUSS_ASSIGN(const Position now, source.revision());
    if (!diverged &&
        !check_not_behind({.cluster_id = end.cluster_id, .revision = end.revision}, now))
      return Outcome::kReread;
    if (!diverged && now.revision > end.revision && !behind_since_) behind_since_ = context_.now();
    writer_is_gone_ = asked - seen_at_ > silence_timeout(every) ||
                      (behind_since_ && asked - *behind_since_ > lag_timeout(every));
    if (writer_is_gone_) announced_.clear();
    if (writer_is_gone_ || asked >= recheck_at) return Outcome::kReread;
  }
}

}  // namespace truss::archive
