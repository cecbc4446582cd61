#include "truss/archive/history.h"

#include <algorithm>

#include "read/replay.h"
#include "read/segment_cache.h"
#include "truss/schema/buckets.h"
#include "truss/snaptool/records.h"

namespace truss::archive {
namespace {

class HistoryFilter final : public BaseBackupVisitor, public SegmentVisitor {
 public:
  HistoryFilter(const HistoryOptions& options, std::uint64_t timeline, const KeyChangeSink& sink)
      : options_(options), timeline_(timeline), sink_(sink) {}

  Result<> on_bucket(ByteView name) override {
    in_keys_ = name == schema::bucket_name(schema::BucketId::kKey);
    return {};
  }
  Result<> on_pair(ByteView key, ByteView value) override {
    if (!in_keys_ || value.empty()) return {};  // An empty record only bumps the revision.
    TRUSS_ASSIGN(const Event event, event_of_pair(key, value));
    return show(event, std::nullopt);
  }
  Result<> on_event(const Event& event) override {
    return options_.since && event.seen < *options_.since ? Result<>() : show(event, event.seen);
  }

 private:
  Result<> show(const Event& event, std::optional<Time> seen) {
    if (!options_.range.contains(event.kv.key)) return {};
    return sink_({timeline_, event.revision.main, seen, event.deleted, event.kv});
  }

  const HistoryOptions& options_;
  const std::uint64_t timeline_;
  const KeyChangeSink& sink_;
  bool in_keys_ = true;
};

/// Returns each gapless part of the archive, as a base backup and the segments of changes after it.
/// A part begins at its first base backup, or at the last base backup before `since`.
std::vector<Span> spans_to_read(const Catalog& catalog, const HistoryOptions& options) {
  std::vector<Span> out;
  for (const Span& span : catalog.spans) {
    if (options.timeline != 0 && span.base_backup.id.timeline != options.timeline) continue;
    // After a clock jump, a base backup can carry an earlier time than the changes before it.
    const bool ordered = out.empty() || out.back().base_backup.time <= span.base_backup.time;
    if (options.since && span.base_backup.time < *options.since && ordered) out.clear();
    if (out.empty() || out.back().end.id != span.end.id) out.push_back(span);
  }
  return out;
}

}  // namespace

Result<> history(const Archive& archive, const HistoryOptions& options, const KeyChangeSink& sink) {
  if (options.timeline != 0 &&
      std::ranges::count(archive.catalog.timelines, options.timeline, &Timeline::number) == 0)
    return fail(Code::kOutOfRange, "the archive has no timeline " +
                                       std::to_string(options.timeline) +
                                       "; `snapctl status` lists the timelines");
  for (const Problem& problem : archive.catalog.problems) archive.warn(problem.what);
  for (const ObjectHeader& end : archive.catalog.withdrawals()) archive.warn(withdrawal_text(end));
  for (const Span& span : spans_to_read(archive.catalog, options)) {
    HistoryFilter filter(options, span.base_backup.id.timeline, sink);
    // A base backup after `since` may hold changes that were made during a gap.
    if (!options.since || span.base_backup.time >= *options.since)
      TRUSS_TRY(read_base_backup(*archive.store, archive.keys, span.base_backup.id, filter));
    SegmentCache segments(archive.host, *archive.store, span, SegmentCache::Reading::kOnce);
    const std::int64_t withdrawn = span.end.withdrawn_after;
    const Point last{.revision =
                         withdrawn == 0 ? 0 : std::max(withdrawn, span.base_backup.revision)};
    TRUSS_TRY(replay(segments, archive.keys, span, last, filter));
  }
  return {};
}

Result<> history(snaptool::DbFile& file, const snaptool::KeySet& range, const KeyChangeSink& sink) {
  const HistoryOptions options{range};
  HistoryFilter filter(options, 0, sink);
  return snaptool::for_each_record(file.tx(), {},
                                   [&](const snaptool::Record& record) -> Result<bool> {
                                     TRUSS_TRY(filter.on_pair(record.key, record.value));
                                     return true;
                                   });
}

}  // namespace truss::archive
