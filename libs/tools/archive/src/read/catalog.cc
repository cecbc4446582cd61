#include "truss/archive/catalog.h"

#include <algorithm>
#include <map>

#include "format/object.h"
#include "read/problems.h"
#include "truss/common/field_reader.h"
#include "truss/common/json_writer.h"

// A timeline is a gapless history of base backups and numbered segments (later changes). A base
// backup has the number of the segment to read after it. read_catalog() lists each timeline and
// reports missing segments. It reads the headers of each base backup and of the last
// segment that the base backup leads to, which form a Span.
//
// The rest of this file answers queries, such as which backups are "held": retention keeps the last
// backup of a timeline until an operator confirms the timeline that automatically succeeded it.
// Revisions are "withdrawn" if the archiver later found that they may mix two histories.
namespace truss::archive {
namespace {

/// When the last segments of a span are unreadable, at most this many are tried.
constexpr std::uint64_t kMaxEndAttempts = 64;
/// A timeout includes the store's own retries and is slow, so fewer timeouts are tolerated.
constexpr int kMaxSlowEndAttempts = 3;

bool remove_suffix(std::string& name, ByteView suffix) {
  if (!name.ends_with(suffix)) return false;
  name.resize(name.size() - suffix.size());
  return true;
}

/// Ignores every name that an archiver would not have chosen, so that pruning leaves it alone.
void add_name(Timeline& timeline, const std::string& name) {
  std::string stem = name;
  const bool unfinished = remove_suffix(stem, kUnfinishedSuffix);
  const bool request = remove_suffix(stem, kRequestSuffix);
  const bool extra = unfinished || request;
  const auto id = parse_object_name(timeline.number, stem);
  if (!id || (request && id->kind != ObjectKind::kBaseBackup)) return;
  if (extra) {
    timeline.extras.push_back({*id, timeline_directory(timeline.number) + "/" + name});
  } else if (id->kind == ObjectKind::kBaseBackup) {
    timeline.base_backups.push_back(id->number);
  } else if (!timeline.segments.empty() && timeline.segments.back().last + 1 == id->number) {
    ++timeline.segments.back().last;
  } else {
    timeline.segments.push_back({id->number, id->number});
  }
}

/// Some servers, such as S3's directory buckets, do not list in order.
void sort_names(Timeline& timeline) {
  std::ranges::sort(timeline.base_backups);
  timeline.base_backups.erase(
      std::unique(timeline.base_backups.begin(), timeline.base_backups.end()),
      timeline.base_backups.end());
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
  CatalogReader(Store& store, const std::function<bool()>& stop) : store_(store), stop_(stop) {}

  Result<Catalog> read() {
    TRUSS_TRY(store_.list("", [&](const std::string& name) {
      if (const auto number = parse_timeline_directory(name)) numbers_.push_back(*number);
    }));
    std::ranges::sort(numbers_);
    numbers_.erase(std::unique(numbers_.begin(), numbers_.end()), numbers_.end());
    for (const std::uint64_t number : numbers_) TRUSS_TRY(read_timeline(number));
    for (auto timeline = catalog_.timelines.rbegin();
         timeline != catalog_.timelines.rend() && !catalog_.last_segment; ++timeline) {
      if (timeline->segments.empty()) continue;
      TRUSS_ASSIGN(catalog_.last_segment, last_header(timeline->number, timeline->segments.back()));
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
    for (const std::uint64_t base_backup : timeline.base_backups)
      TRUSS_TRY(read_span(timeline, base_backup));
    catalog_.timelines.push_back(std::move(timeline));
    return {};
  }

  /// Segments before the first base backup are ignored, because pruning may have removed some of
  /// them.
  void find_gaps(const Timeline& timeline) {
    if (timeline.base_backups.empty()) return;
    std::uint64_t next = timeline.base_backups.front();
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first > next) add_missing({timeline.number, next}, run.first - next);
      next = std::max(next, run.last + 1);
    }
    if (next <= timeline.base_backups.back())
      add_missing({timeline.number, next}, timeline.base_backups.back() - next + 1);
  }
  void add_missing(const ObjectId& first, std::uint64_t count) {
    const std::string more =
        count > 1 ? ", and so are the " + std::to_string(count - 1) + " segments after it" : "";
    catalog_.problems.push_back(
        {first, join_path(store_.address(), first.name()) + " is missing" + more});
  }

  Result<> read_span(const Timeline& timeline, std::uint64_t number) {
    TRUSS_ASSIGN(const auto base_backup,
                 readable_header({timeline.number, number, ObjectKind::kBaseBackup}));
    if (!base_backup) return {};
    std::optional<ObjectHeader> end;
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first > number || number > run.last) continue;
      TRUSS_ASSIGN(end, last_header(timeline.number, {number, run.last}));
    }
    Span span{*base_backup, end && end->revision >= base_backup->revision ? *end : *base_backup};
    // Wall times are comparable only within an epoch, a period without a clock jump.
    if (span.end.epoch == base_backup->epoch)
      span.end.time = std::max(span.end.time, base_backup->time);
    catalog_.spans.push_back(std::move(span));
    return {};
  }

  /// Returns the header of the last readable segment in `run`.
  Result<std::optional<ObjectHeader>> last_header(std::uint64_t timeline,
                                                  const Timeline::Run& run) {
    int slow = 0;
    for (std::uint64_t n = run.last; n >= run.first && run.last - n < kMaxEndAttempts; --n) {
      TRUSS_ASSIGN(auto header, readable_header({timeline, n}));
      if (header) return header;
      if (may_be_outage(problem_of({timeline, n})->code) && ++slow == kMaxSlowEndAttempts) break;
    }
    return std::nullopt;
  }

  /// Returns nullopt, and records a Problem once, if the header cannot be read.
  Result<std::optional<ObjectHeader>> readable_header(const ObjectId& id) {
    if (cached_ && cached_->id == id) return cached_;
    if (problem_of(id)) return std::nullopt;
    if (stop_ && stop_()) return fail(Code::kCanceled, "the archiver was stopped");
    auto header = read_header(store_, id);
    if (header && id.kind == ObjectKind::kSegment) cached_ = *header;
    if (header) return *std::move(header);
    if (!concerns_one_object(header.error()) &&
        !(may_be_outage(header.error().code) && is_store_up(id)))
      return Unexpected(header.error());
    catalog_.problems.push_back({id, header.error().message, header.error().code});
    return std::nullopt;
  }

  const Problem* problem_of(const ObjectId& id) const {
    const auto found = std::ranges::find(catalog_.problems, id, &Problem::id);
    return found == catalog_.problems.end() ? nullptr : &*found;
  }

  /// Distinguishes a broken object from an outage, by reading the newest segment.
  bool is_store_up(const ObjectId& failed) {
    if (stop_ && stop_()) return false;
    for (auto number = numbers_.rbegin(); number != numbers_.rend() && !newest_; ++number) {
      const auto timeline = list(*number);
      if (!timeline) return false;
      if (!timeline->segments.empty()) newest_ = ObjectId{*number, timeline->segments.back().last};
    }
    return newest_ && serves_other_objects(store_, failed, *newest_);
  }

  Store& store_;
  const std::function<bool()>& stop_;
  Catalog catalog_;
  std::vector<std::uint64_t> numbers_;  ///< The listed timelines, in ascending order.
  std::optional<ObjectId> newest_;      ///< The newest segment, once is_store_up() has needed it.
  std::optional<ObjectHeader>
      cached_;  ///< The segment that was read last. Most spans share their end.
};

/// Returns the timelines whose last backup must stay.
std::vector<std::uint64_t> held_timelines(const Catalog& catalog) {
  std::vector<std::uint64_t> all, held;
  for (const Timeline& timeline : catalog.timelines) {
    if (!timeline.segments.empty()) all.push_back(timeline.number);
  }
  if (all.empty()) return held;
  const auto& last = catalog.last_segment;
  // Only the segments of the newest timeline say what is held.
  if (!last || last->id.timeline != all.back()) return {all.begin(), all.end() - 1};
  if (!last->unconfirmed) return held;
  for (FieldReader in(last->held); in.next();) held.push_back(in.uint64());
  held.push_back(last->id.timeline - 1);
  return held;
}

/// Returns whether a span's last segment was read, and so whether its withdrawals are known.
bool has_known_end(const Catalog& catalog, const Span& span) {
  return std::ranges::none_of(catalog.problems, [&](const Problem& problem) {
    return problem.id.timeline == span.end.id.timeline && problem.id > span.end.id &&
           problem.id.kind == ObjectKind::kSegment;
  });
}

/// Adds to `held` the last base backup of the timelines up to `timeline`. That base backup may be
/// unreadable, or may not lead to the last revision that was not withdrawn. In that case, this
/// function also adds the base backup before it, and the newest readable base backup that does lead
/// there.
void hold_last_backup(const Catalog& catalog, std::uint64_t timeline, std::vector<ObjectId>& held) {
  std::vector<ObjectId> base_backups = catalog.base_backups();
  std::erase_if(base_backups, [&](const ObjectId& id) { return id.timeline > timeline; });
  for (auto base_backup = base_backups.rbegin(); base_backup != base_backups.rend();
       ++base_backup) {
    const bool is_last = base_backup == base_backups.rbegin();
    const bool is_spare = base_backup - base_backups.rbegin() == 1 &&
                          base_backup->timeline == base_backups.back().timeline;
    const Span* span = catalog.span_of(*base_backup);
    if (span || is_last || is_spare) held.push_back(*base_backup);
    if (!span) continue;
    const ObjectHeader& end = span->end;
    const bool withdrawn =
        end.withdrawn_after != 0 && span->base_backup.revision > end.withdrawn_after;
    const bool in_doubt = withdrawn || (is_last && !has_known_end(catalog, *span));
    if (!in_doubt || base_backup + 1 == base_backups.rend() ||
        base_backup[1].timeline != base_backup->timeline)
      return;
  }
}

}  // namespace

std::vector<Span> Catalog::longest_spans() const {
  std::vector<Span> out;
  for (const Span& span : spans) {
    if (out.empty() || out.back().end.id != span.end.id) out.push_back(span);
  }
  return out;
}

std::vector<ObjectId> Catalog::base_backups() const {
  std::vector<ObjectId> out;
  for (const Timeline& timeline : timelines) {
    for (const std::uint64_t number : timeline.base_backups)
      out.push_back({timeline.number, number, ObjectKind::kBaseBackup});
  }
  return out;
}

const Span* Catalog::span_of(const ObjectId& base_backup) const {
  const auto found = std::ranges::lower_bound(spans, base_backup, {},
                                              [](const Span& span) { return span.base_backup.id; });
  return found != spans.end() && found->base_backup.id == base_backup ? &*found : nullptr;
}

BaseBackupTimes Catalog::base_backup_times() const {
  std::map<ObjectId, BaseBackupTime> known;
  for (const Span& span : spans) {
    const ObjectHeader& base_backup = span.base_backup;
    known.emplace(base_backup.id,
                  BaseBackupTime{base_backup.id, base_backup.time, base_backup.steady_time});
    for (const BaseBackupTime& earlier :
         decode_base_backup_times(base_backup.earlier_base_backups)) {
      if (earlier.id < base_backup.id) known.emplace(earlier.id, earlier);
    }
  }
  BaseBackupTimes out;
  for (const auto& entry : known) out.push_back(entry.second);
  return out;
}

std::vector<ObjectId> Catalog::held_base_backups() const {
  std::vector<ObjectId> held;
  for (const std::uint64_t timeline : held_timelines(*this))
    hold_last_backup(*this, timeline, held);
  std::ranges::sort(held);
  held.erase(std::unique(held.begin(), held.end()), held.end());
  return held;
}

std::vector<ObjectHeader> Catalog::withdrawals() const {
  std::vector<ObjectHeader> out;
  for (const Span& span : longest_spans()) {
    if (span.end.withdrawn_after != 0) out.push_back(span.end);
  }
  return out;
}

std::string Catalog::alert() const {
  if (!last_segment || last_segment->alert.empty()) return "";
  return "the archiver cannot continue this archive after revision " +
         std::to_string(last_segment->revision) + ": " + printable(last_segment->alert);
}

Result<Catalog> read_catalog(Store& store, const std::function<bool()>& stop) {
  return CatalogReader(store, stop).read();
}

}  // namespace truss::archive
