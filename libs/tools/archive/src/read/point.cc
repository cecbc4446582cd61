#include <algorithm>

#include "truss/archive/catalog.h"

// Which bases lead to a moment of the past.
namespace truss::archive {
namespace {

bool is_before(const Head& head, const Point& point) {
  return point.time ? head.time < *point.time : head.revision < point.revision;
}
bool is_after(const Head& head, const Point& point) {
  return point.time ? head.time > *point.time : head.revision > point.revision;
}
bool is_meant(const ObjectId& id, const Point& point) {
  return point.timeline == 0 || id.timeline == point.timeline;
}

std::string point_text(const Point& point) {
  return point.time ? time_text(*point.time) : "revision " + std::to_string(point.revision);
}
std::string moment_text(const Head& head) {
  return "revision " + std::to_string(head.revision) + " of " + time_text(head.time);
}

/// \param spans  newest first, as in all below
Unexpected not_held(const Catalog& catalog, const std::vector<Span>& spans, const Point& point) {
  const auto before = std::find_if(spans.begin(), spans.end(),
                                   [&](const Span& span) { return is_before(span.end, point); });
  const auto after = std::find_if(spans.rbegin(), spans.rend(),
                                  [&](const Span& span) { return is_after(span.base, point); });
  std::string text = "the archive doesn't hold " + point_text(point);
  if (before != spans.end()) text += "; the last before it is " + moment_text(before->end);
  if (after != spans.rend()) text += "; the first after it is " + moment_text(after->base);
  for (const Damage& damage : catalog.damage) {
    const bool between = (before == spans.end() || damage.id > before->end.id) &&
                         (after == spans.rend() || damage.id < after->base.id);
    if (between) return fail(Code::kCorruption, damage.what + "; " + text);
  }
  return fail(Code::kOutOfRange, text);
}

/// An older state is never passed off as the last.
Result<std::vector<Span>> spans_with_end(const Catalog& catalog, std::vector<Span> spans,
                                         const Point& point) {
  const Head end = spans.front().end;
  for (const Damage& damage : catalog.damage) {
    if (damage.id < end.id || !is_meant(damage.id, point)) continue;
    return fail(Code::kCorruption,
                damage.what + "; what comes before it ends with " + moment_text(end));
  }
  std::erase_if(spans, [&](const Span& span) { return span.end.id != end.id; });
  return spans;
}

}  // namespace

Result<std::vector<Span>> spans_with(const Catalog& catalog, const Point& point) {
  std::vector<Span> spans(catalog.spans.rbegin(), catalog.spans.rend());
  std::erase_if(spans, [&](const Span& span) { return !is_meant(span.base.id, point); });
  if (spans.empty() && !catalog.damage.empty())
    return fail(Code::kCorruption, catalog.damage.front().what);
  if (spans.empty()) {
    return fail(Code::kOutOfRange,
                (point.timeline == 0 ? "the archive" : timeline_folder(point.timeline)) +
                    " has no base, so nothing can be restored from it");
  }
  if (!point.time && point.revision == 0) return spans_with_end(catalog, std::move(spans), point);
  std::vector<Span> holding = spans;
  std::erase_if(holding, [&](const Span& span) {
    return is_after(span.base, point) || is_before(span.end, point);
  });
  if (holding.empty()) return not_held(catalog, spans, point);
  const std::uint64_t newest = holding.front().base.id.timeline,
                      oldest = holding.back().base.id.timeline;
  if (newest == oldest) return holding;
  return fail(Code::kInvalidArgument, "timelines " + std::to_string(oldest) + " and " +
                                          std::to_string(newest) + " both hold " +
                                          point_text(point) + ": say which by --timeline N");
}

}  // namespace truss::archive
