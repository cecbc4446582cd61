#include "truss/archive/catalog.h"

#include <algorithm>

#include "format/object.h"
#include "read/problems.h"
#include "truss/common/field_reader.h"
#include "truss/tool/json_writer.h"

namespace truss::archive {
namespace {

/// When the last segments of a span are unreadable, at most this many are tried.
constexpr std::uint64_t kMaxEndAttempts = 64;

void add_name(Timeline& timeline, const std::string& name) {
  const bool extra = name.ends_with(kUnfinishedSuffix) || name.ends_with(kRequestSuffix);
  const std::size_t extension = name.find('.', name.find('.') + 1);
  const auto id = parse_object_name(timeline.number, extra ? name.substr(0, extension) : name);
  if (!id) return;
  if (extra) {
    timeline.extras.push_back({*id, timeline_directory(timeline.number) + "/" + name});
  } else if (id->kind == ObjectKind::kBase) {
    timeline.bases.push_back(id->number);
  } else if (!timeline.segments.empty() && timeline.segments.back().last + 1 == id->number) {
    ++timeline.segments.back().last;
  } else {
    timeline.segments.push_back({id->number, id->number});
  }
}

/// Some servers, such as S3's directory buckets, do not list in order.
void sort_names(Timeline& timeline) {
  std::ranges::sort(timeline.bases);
  timeline.bases.erase(std::unique(timeline.bases.begin(), timeline.bases.end()),
                       timeline.bases.end());
  std::ranges::sort(timeline.segments, {}, &Timeline::Run::first);
  std::vector<Timeline::Run> merged;
  for (const Timeline::Run& run : timeline.segments) {
    if (merged.empty() || merged.back().last + 1 < run.first) merged.push_back(run);
    merged.back().last = std::max(merged.back().last, run.last);
  }
  timeline.segments = std::move(merged);
}

class CatalogReader {
 public:
  explicit CatalogReader(Store& store) : store_(store) {}

  Result<Catalog> read() {
    std::vector<std::uint64_t> numbers;
    TRUSS_TRY(store_.list("", [&](const std::string& name) {
      if (const auto number = parse_timeline_directory(name)) numbers.push_back(*number);
    }));
    std::ranges::sort(numbers);
    numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
    for (const std::uint64_t number : numbers) TRUSS_TRY(read_timeline(number));
    for (auto timeline = catalog_.timelines.rbegin();
         timeline != catalog_.timelines.rend() && !catalog_.last_segment; ++timeline) {
      if (timeline->segments.empty()) continue;
      TRUSS_ASSIGN(catalog_.last_segment, last_head(timeline->number, timeline->segments.back()));
    }
    return std::move(catalog_);
  }

 private:
  Result<Timeline> list(std::uint64_t number) {
    Timeline timeline{.number = number};
    TRUSS_TRY(store_.list(timeline_directory(number),
                          [&](const std::string& name) { add_name(timeline, name); }));
    sort_names(timeline);
    return timeline;
  }

  Result<> read_timeline(std::uint64_t number) {
    TRUSS_ASSIGN(Timeline timeline, list(number));
    if (timeline.segments.size() > 1) {  // A listing can miss an object that is created meanwhile.
      TRUSS_ASSIGN(timeline, list(number));
    }
    find_gaps(timeline);
    for (const std::uint64_t base : timeline.bases) TRUSS_TRY(read_span(timeline, base));
    catalog_.timelines.push_back(std::move(timeline));
    return {};
  }

  /// Segments before the first base are ignored, because pruning may have removed some of them.
  void find_gaps(const Timeline& timeline) {
    if (timeline.bases.empty()) return;
    std::uint64_t next = timeline.bases.front();
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first > next) add_missing({timeline.number, next}, run.first - next);
      next = std::max(next, run.last + 1);
    }
    if (next <= timeline.bases.back())
      add_missing({timeline.number, next}, timeline.bases.back() - next + 1);
  }
  void add_missing(const ObjectId& first, std::uint64_t count) {
    const std::string more =
        count > 1 ? ", and so are the " + std::to_string(count - 1) + " segments after it" : "";
    catalog_.problems.push_back(
        {first, join_path(store_.address(), first.name()) + " is missing" + more});
  }

  Result<> read_span(const Timeline& timeline, std::uint64_t number) {
    TRUSS_ASSIGN(const auto base, readable_head({timeline.number, number, ObjectKind::kBase}));
    if (!base) return {};
    std::optional<Head> end;
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first > number || number > run.last) continue;
      TRUSS_ASSIGN(end, last_head(timeline.number, {number, run.last}));
    }
    Span span{*base, end && end->revision >= base->revision ? *end : *base};
    if (span.end.epoch == base->epoch) span.end.time = std::max(span.end.time, base->time);
    catalog_.spans.push_back(std::move(span));
    return {};
  }

  /// Returns the head of the last readable segment in `run`.
  Result<std::optional<Head>> last_head(std::uint64_t timeline, const Timeline::Run& run) {
    for (std::uint64_t n = run.last; n >= run.first && run.last - n < kMaxEndAttempts; --n) {
      TRUSS_ASSIGN(auto head, readable_head({timeline, n}));
      if (head) return head;
    }
    return std::nullopt;
  }

  /// Returns nullopt, and records a Problem once, if the head cannot be read.
  Result<std::optional<Head>> readable_head(const ObjectId& id) {
    if (cached_ && cached_->id == id) return cached_;
    for (const Problem& known : catalog_.problems) {
      if (known.id == id) return std::nullopt;
    }
    auto head = read_head(store_, id);
    if (head && id.kind == ObjectKind::kSegment) cached_ = *head;
    if (head) return *std::move(head);
    if (!concerns_one_object(head.error())) return Unexpected(head.error());
    catalog_.problems.push_back({id, head.error().message, head.error().code});
    return std::nullopt;
  }

  Store& store_;
  Catalog catalog_;
  std::optional<Head> cached_;  ///< The segment that was read last. Most spans share their end.
};

}  // namespace

std::vector<Span> Catalog::longest_spans() const {
  std::vector<Span> out;
  for (const Span& span : spans) {
    if (out.empty() || out.back().end.id != span.end.id) out.push_back(span);
  }
  return out;
}

std::vector<Span> Catalog::held_spans() const {
  std::vector<Span> out;
  if (!last_segment || !last_segment->unconfirmed) return out;
  const auto hold = [&](std::uint64_t timeline) {
    auto last = std::find_if(spans.rbegin(), spans.rend(),
                             [&](const Span& span) { return span.base.id.timeline <= timeline; });
    // The backup that is kept must lead to the last revision that was not withdrawn.
    while (last != spans.rend() && last->end.withdrawn_after != 0 &&
           last->base.revision > last->end.withdrawn_after && last + 1 != spans.rend() &&
           last[1].end.id == last->end.id)
      ++last;
    if (last != spans.rend() && (out.empty() || out.back().base.id != last->base.id))
      out.push_back(*last);
  };
  for (FieldReader in(last_segment->held); in.next();) hold(in.uint64());
  hold(last_segment->id.timeline - 1);
  return out;
}

std::vector<Head> Catalog::withdrawals() const {
  std::vector<Head> out;
  for (const Span& span : longest_spans()) {
    if (span.end.withdrawn_after != 0) out.push_back(span.end);
  }
  return out;
}

std::string Catalog::alert() const {
  if (!last_segment || last_segment->alert.empty()) return "";
  return "the archiver cannot continue this archive after revision " +
         std::to_string(last_segment->revision) + ": " + tool::printable(last_segment->alert);
}

Result<Catalog> read_catalog(Store& store) { return CatalogReader(store).read(); }

}  // namespace truss::archive
