#include <algorithm>

#include "format/object.h"
#include "read/problems.h"
#include "truss/archive/catalog.h"

// Finds the spans that lead to a past state. A span is a base backup and the segments of changes
// that follow it. It belongs to a timeline, which is one history of the cluster. An epoch is the
// segments that one process wrote while its wall clock did not jump. It is identified by its first
// segment's number, or by 0 in files of release 0.3. All lists of spans are newest first.
namespace truss::archive {
namespace {

bool is_before(const ObjectHeader& header, const Point& point) {
  return point.time ? header.time < *point.time : header.revision < point.revision;
}
bool is_after(const ObjectHeader& header, const Point& point) {
  return point.time ? header.time > *point.time : header.revision > point.revision;
}
bool in_timeline(const ObjectId& id, const Point& point) {
  return point.timeline == 0 || id.timeline == point.timeline;
}

std::string point_text(const Point& point) {
  return point.time ? time_text(*point.time) : "revision " + std::to_string(point.revision);
}
std::string state_text(const ObjectHeader& header) {
  return "revision " + std::to_string(header.revision) + " at " + time_text(header.time);
}

Unexpected not_held(const Catalog& catalog, const std::vector<Span>& spans, const Point& point) {
  const auto before = std::find_if(spans.begin(), spans.end(),
                                   [&](const Span& span) { return is_before(span.end, point); });
  const auto after = std::find_if(spans.rbegin(), spans.rend(), [&](const Span& span) {
    return is_after(span.base_backup, point);
  });
  std::string text = "the archive does not hold " + point_text(point);
  if (before != spans.end())
    text += "; the nearest earlier restorable state is " + state_text(before->end);
  if (after != spans.rend())
    text += "; the nearest later restorable state is " + state_text(after->base_backup);
  if (point.time && (before != spans.end() || after != spans.rend()))
    text += "; select a state with --rev";
  for (const Problem& problem : catalog.problems) {
    const bool between = (before == spans.end() || problem.id > before->end.id) &&
                         (after == spans.rend() || problem.id < after->base_backup.id);
    if (between) return fail(problem.code, problem.what + "; " + text);
  }
  return fail(Code::kOutOfRange, text);
}

Unexpected in_two_timelines(const ObjectHeader& older, const ObjectHeader& newer,
                            const Point& point) {
  return fail(Code::kInvalidArgument, "timelines " + std::to_string(older.id.timeline) + " and " +
                                          std::to_string(newer.id.timeline) +
                                          " (separate histories in this archive) both hold " +
                                          point_text(point) + "; choose one with --timeline N");
}

/// Returns why the cluster probably had later states than `end`, which is the last restorable one,
/// or "" if nothing suggests that.
std::string why_stale(const Catalog& catalog, const ObjectHeader& end) {
  // Release 0.3 did not fence writers, so an older timeline may have outlived a newer one.
  for (const Span& span : catalog.spans) {
    if (end.epoch == 0 && span.end.id.timeline != end.id.timeline && span.end.time > end.time)
      return "two archivers have forked this archive, and timeline " +
             std::to_string(span.end.id.timeline) + " ends later, with " + state_text(span.end);
  }
  if (end.withdrawn_after != 0) return "";  // No flag restores withdrawn revisions.
  if (const std::uint64_t newest = catalog.timelines.back().number; newest != end.id.timeline)
    return timeline_directory(newest) + " has no base backup yet";
  if (end.writer_state == WriterState::kClosed)
    return "the archiver has closed the last timeline and has not begun a new one yet";
  return end.cluster_replaced ? "" : catalog.alert();
}

/// Fails if a problem hides newer states, so that an older state is never presented as the latest.
Result<Location> locate_end(const Catalog& catalog, std::vector<Span> spans, const Point& point) {
  const ObjectHeader end = spans.front().end;
  for (const Problem& problem : catalog.problems) {
    if (problem.id < end.id || !in_timeline(problem.id, point)) continue;
    return fail(problem.code,
                problem.what + "; the nearest earlier restorable state is " + state_text(end));
  }
  if (const std::string why = point.timeline == 0 ? why_stale(catalog, end) : ""; !why.empty()) {
    return fail(Code::kFailedPrecondition,
                "the archive may lack the cluster's latest state: " + why + "; to use " +
                    state_text(end) + " anyway, pass --timeline " +
                    std::to_string(end.id.timeline));
  }
  std::erase_if(spans, [&](const Span& span) { return span.end.id != end.id; });
  return Location{std::move(spans)};
}

Result<Location> locate_revision(const Catalog& catalog, const std::vector<Span>& spans,
                                 const Point& point) {
  std::vector<Span> holding = spans;
  std::erase_if(holding, [&](const Span& span) {
    return is_after(span.base_backup, point) || is_before(span.end, point);
  });
  if (holding.empty()) return not_held(catalog, spans, point);
  Location found;
  // Two timelines may hold the revision only if the newer one `adjoins` the older one there, which
  // means that it begins with the older one's last revision. `older[-1]` is its first span.
  while (holding.front().base_backup.id.timeline != holding.back().base_backup.id.timeline) {
    const std::uint64_t newest = holding.front().base_backup.id.timeline;
    const auto in_newest = [&](const Span& span) { return span.base_backup.id.timeline == newest; };
    const auto older = std::ranges::find_if_not(holding, in_newest);
    if (!older[-1].base_backup.adjoins || older[-1].base_backup.revision != point.revision)
      return in_two_timelines(holding.back().base_backup, holding.front().base_backup, point);
    holding.erase(holding.begin(), older);
    found.warnings = {"timeline " + std::to_string(newest) + " begins with " + point_text(point) +
                      " too; using the earliest timeline that holds that revision"};
  }
  found.spans = std::move(holding);
  return found;
}

/// Returns how far the wall clock of the segment's writer is known to have been set back. An
/// archiver that starts with a wrong clock sees no jump, but its times trail the archive's own
/// clock.
Time::duration clock_set_back(const ObjectHeader& segment) {
  const Time::duration jump(-segment.clock_step_ms), trail = segment.steady_time - segment.time;
  return trail > std::chrono::minutes(1) ? std::max(jump, trail) : jump;
}

/// The point at which archiving continued after a gap.
struct Resumption {
  Time time;
  ObjectId first_segment;
};

/// The part of a span that one epoch covers: the wall times [start, last.time].
struct Epoch {
  Time start;
  ObjectHeader last;
  ObjectId span_end;
  /// The nearest start of a later epoch that is after the requested time.
  std::optional<Resumption> resumed;
};

/// Finds a time among the epochs (see ObjectHeader::epoch), because wall times are ordered only
/// within an epoch. If exactly one epoch holds the time, it is selected. If several do, the time is
/// ambiguous. If the time is in a gap between epochs, the last state before the gap is selected,
/// provided that the cluster wrote nothing during the gap.
class TimeLocator {
 public:
  TimeLocator(Store& store, const Catalog& catalog, const std::vector<Span>& spans,
              const Point& point)
      : store_(store), catalog_(catalog), spans_(spans), point_(point), time_(*point.time) {}

  Result<Location> run() {
    for (const Span& span : catalog_.longest_spans()) {
      if (!in_timeline(span.base_backup.id, point_)) continue;
      // A gap also ends where a timeline begins with the last revision before the gap.
      if (span.base_backup.adjoins && preceding_ && !preceding_->resumed &&
          span.base_backup.time > time_ && preceding_->last.revision == span.base_backup.revision)
        preceding_->resumed = {span.base_backup.time,
                               {span.base_backup.id.timeline, span.base_backup.id.number}};
      TRUSS_TRY(visit_epochs(span));
    }
    if (holding_.size() > 1) return ambiguous();
    if (holding_.size() == 1) return select(holding_.front());
    if (unreadable_) return Unexpected(*unreadable_);
    if (!preceding_ || !preceding_->resumed) return not_held(catalog_, spans_, point_);
    const Time gap_start = preceding_->last.time, gap_end = preceding_->resumed->time;
    // If the clock had been set back before the gap, the gap may be its return to the right time.
    // The states before the gap can then be later than the requested time.
    const Time::duration set_back = clock_set_back(preceding_->last);
    if (set_back >= std::chrono::seconds(1) && gap_end - gap_start > set_back / 2) {
      return fail(Code::kOutOfRange,
                  "the archive has no reliable state for " + time_text(time_) +
                      ", because the archiver's clock had been set back by " + age_text(set_back) +
                      "; find the revision with `snapctl history` and use --revision");
    }
    // A segment with an `epoch_start` has every revision that was written before the gap ended.
    TRUSS_ASSIGN(const ObjectHeader first, read_header(store_, preceding_->resumed->first_segment));
    if (first.epoch_start != Time() && first.revision == preceding_->last.revision)
      return select(*preceding_);
    return unobserved_time(gap_start, gap_end, preceding_->last.revision);
  }

 private:
  /// Calls visit() for each epoch of the span, newest first. Each header names the first segment of
  /// its epoch, and the segment before that one ends the previous epoch.
  Result<> visit_epochs(const Span& span) {
    std::optional<Resumption> resumed;
    for (ObjectHeader last = span.end;;) {
      const bool oldest =
          last.epoch <= std::max(span.base_backup.epoch, span.base_backup.id.number);
      const bool has_base_backup = last.epoch == 0 || last.epoch == span.base_backup.epoch;
      const Time start = has_base_backup ? span.base_backup.time : last.epoch_start;
      if (start != Time()) visit({start, last, span.end.id, resumed});
      if (start > time_) resumed = {start, {last.id.timeline, last.epoch}};
      if (oldest) return {};
      auto previous = read_header(store_, {last.id.timeline, last.epoch - 1});
      if (!previous && !concerns_one_object(previous.error())) return Unexpected(previous.error());
      if (!previous) {
        unreadable_ = previous.error();
        return {};
      }
      last = *std::move(previous);
      if (last.epoch == span.base_backup.epoch)
        last.time = std::max(last.time, span.base_backup.time);
    }
  }

  void visit(const Epoch& epoch) {
    if (epoch.start > time_) return;
    if (time_ <= epoch.last.time) {
      holding_.push_back(epoch);
    } else if (!preceding_ || preceding_->last.time < epoch.last.time) {
      preceding_ = epoch;
    }
  }

  Unexpected ambiguous() const {
    const auto [older, newer] =
        std::ranges::minmax(holding_, {}, [](const Epoch& e) { return e.last.id; });
    if (older.last.id.timeline != newer.last.id.timeline)
      return in_two_timelines(older.last, newer.last, point_);
    return fail(Code::kInvalidArgument,
                time_text(time_) +
                    " occurs twice in the archive, because the archiver's clock was "
                    "set back. It matches one point at or before revision " +
                    std::to_string(older.last.revision) +
                    " and another point after that revision. Find the revision with `snapctl "
                    "history` and use --revision");
  }

  Result<Location> select(const Epoch& epoch) const {
    Location found;
    for (const Span& span : spans_) {
      const ObjectHeader& base_backup = span.base_backup;
      const bool same_clock = epoch.last.epoch == 0 || base_backup.epoch == epoch.last.epoch;
      const bool earlier =
          same_clock ? base_backup.time <= time_ : base_backup.epoch < epoch.last.epoch;
      if (span.end.id == epoch.span_end && base_backup.id <= epoch.last.id && earlier)
        found.spans.push_back({base_backup, epoch.last});
    }
    if (found.spans.empty()) return not_held(catalog_, spans_, point_);
    const Time::duration step(epoch.last.clock_step_ms);
    if (std::chrono::abs(step) >= std::chrono::seconds(1) &&
        time_ - epoch.start < std::chrono::hours(24)) {
      found.warnings.push_back("the archiver's clock had jumped " +
                               age_text(std::chrono::abs(step)) +
                               (step.count() > 0 ? " forward" : " back") +
                               " before the requested time; if the clock was wrong, select the "
                               "state with --revision instead");
    }
    return found;
  }

  Store& store_;
  const Catalog& catalog_;
  const std::vector<Span>& spans_;
  const Point& point_;
  const Time time_;
  std::vector<Epoch> holding_;      ///< The epochs that include the time.
  std::optional<Epoch> preceding_;  ///< The epoch that ends closest before the time.
  std::optional<Error> unreadable_;
};

}  // namespace

Result<Location> locate(Store& store, const Catalog& catalog, const Point& point) {
  std::vector<Span> spans(catalog.spans.rbegin(), catalog.spans.rend());
  std::erase_if(spans, [&](const Span& span) { return !in_timeline(span.base_backup.id, point); });
  if (spans.empty() && !catalog.problems.empty())
    return fail(catalog.problems.front().code, catalog.problems.front().what);
  if (spans.empty()) {
    return fail(Code::kOutOfRange,
                (point.timeline == 0 ? "the archive" : timeline_directory(point.timeline)) +
                    " has no base backup, so nothing can be restored from it");
  }
  if (point.time) return TimeLocator(store, catalog, spans, point).run();
  if (point.revision != 0) return locate_revision(catalog, spans, point);
  return locate_end(catalog, std::move(spans), point);
}

}  // namespace truss::archive
