#include "write/succession.h"

#include <algorithm>
#include <utility>

#include "format/crypto.h"
#include "write/lineage.h"

// Starts a new timeline, which is a gapless series of archived revisions with its own base backups.
// admit() checks that the cluster belongs to the archive, open_stream() opens the watch, and
// close_timeline() ends the old timeline. A "span" is a restorable range of revisions.
namespace truss::archive {

Unexpected Succession::not_this_cluster(const Connection& connection,
                                        const std::string& reason) const {
  return fail(Code::kFailedPrecondition,
              "the cluster at " + connection.address + " does not belong to the archive " +
                  context_.store.address() + ": " + reason + " (" + connection.obstacle +
                  "); check --endpoints and --to, or pass --new-timeline " +
                  std::to_string(end_.next_timeline()) +
                  " to store this cluster's backups in that archive anyway",
              kOtherClusterErrno);
}

Result<> Succession::admit(const Connection& connection, Snapshot& snapshot) {
  if (appender_.is_writer()) {
    TRUSS_ASSIGN(end_.catalog, context_.read_catalog());
    if (end_.catalog.timelines.empty()) return vanished_archive(context_.store);
  }
  if (end_.catalog.timelines.empty() || context_.options.new_timeline == end_.next_timeline())
    return {};
  std::string reason = "no segment can be read, so the archived cluster is unknown";
  if (appender_.last_segment()) {
    // A snapshot restore restarts the raft log, but keeps the revision. A log that is long enough
    // for all revisions therefore suggests that clients have refilled an empty cluster.
    const bool may_be_rebuilt =
        seen_empty && connection.diverged &&
        std::cmp_greater_equal(connection.position.committed_index, connection.position.revision);
    TRUSS_ASSIGN(reason, check_lineage(end_.catalog, appender_.last_segment()->header,
                                       {snapshot.db(), connection.position.cluster_id,
                                        snapshot.revision(), snapshot.marker(), connection.diverged,
                                        at_known_endpoints, context_.options.key, context_.site(),
                                        connection.reproduces_end, may_be_rebuilt}));
  }
  if (reason.empty()) return {};
  return not_this_cluster(connection, reason);
}

/// Makes the new timeline begin where the archive ends, and returns whether that was possible. A
/// snapshot holds the cluster's history back to its last compaction, so the timeline still takes
/// all of its data from one cluster.
Result<bool> Succession::rewind(Connection& connection, Snapshot& snapshot) const {
  if (connection.diverged || end_.catalog.spans.empty()) return false;
  const std::int64_t restorable = end_.catalog.spans.back().end.revision;
  if (restorable > snapshot.revision()) return false;
  TRUSS_ASSIGN(const bool retained, connection.source->has(restorable));
  if (retained) snapshot.rewind(restorable);
  return retained;
}

Result<bool> Succession::open_stream(Connection& connection, Snapshot& snapshot) {
  Source& source = *connection.source;
  TRUSS_ASSIGN(const Position now, source.position());
  TRUSS_TRY(check_not_behind(
      {.cluster_id = connection.position.cluster_id, .revision = snapshot.revision()}, now));
  TRUSS_ASSIGN(const bool retained, source.has(snapshot.revision()));
  const bool usable = retained && snapshot.revision() >= connection.position.revision;
  TRUSS_ASSIGN(const bool rewound, usable ? rewind(connection, snapshot) : Result<bool>(false));
  std::int64_t start = usable ? snapshot.base_backup_revision() : now.revision;
  // Starting one revision earlier provides a revision digest, by which a later archiver recognizes
  // the cluster, before the next change arrives.
  TRUSS_ASSIGN(const bool has_previous, start > 1 ? source.has(start - 1) : Result<bool>(false));
  start -= has_previous ? 1 : 0;
  ObjectHeader header{.id = {end_.next_timeline(), 0},
                      .timeline_uid = random_bytes(8),
                      .cluster_id = now.cluster_id,
                      .revision = start,
                      .fingerprint = encode_fingerprint({{.from = start + 1}, {.from = start + 1}}),
                      .adjoins = rewound && connection.reproduces_end};
  if (appender_.last_segment() && context_.options.new_timeline != header.id.timeline)
    succeed(header, appender_.last_segment()->header, connection.reproduces_end);
  connection.stream =
      std::make_unique<Stream>(Stream{SegmentWriter(context_.options.key, header, "")});
  TRUSS_ASSIGN(connection.stream->feed, Feed::begin(context_.host.clock, source, start + 1));
  // Checking again shows that the watch was opened on the history of the snapshot.
  TRUSS_ASSIGN(connection.stream->key_space_checked, snapshot.check_key_space(source));
  TRUSS_TRY(connection.stream->feed->check_unbroken());
  return usable;
}

Result<> Succession::close_timeline(const std::string& reason) {
  if (!appender_.last_segment()) return {};
  const ObjectHeader end = appender_.last_segment()->header;
  context_.warn("timeline " + std::to_string(end.id.timeline) + " ends: " + reason);
  if (end.writer_state == WriterState::kClosed) return {};
  std::uint64_t last = end.id.number;
  for (const Timeline& timeline : end_.catalog.timelines) {
    if (timeline.number != end.id.timeline || appender_.is_writer()) continue;
    last = std::max(last, timeline.segments.back().last);  // Later segments may be unreadable.
  }
  return appender_.append_marker(last + 1, WriterState::kClosed, "");
}

/// A surplus base backup does not count toward --keep-bases. Only one base backup per --base-every
/// counts.
bool Succession::base_backup_is_surplus() const {
  if (context_.options.new_timeline == end_.next_timeline()) return false;
  const auto period = std::chrono::ceil<Time::duration>(context_.options.base_backup_every);
  return std::ranges::any_of(end_.catalog.spans, [&](const Span& span) {
    return !span.base_backup.surplus &&
           context_.steady_now() - span.base_backup.steady_time < period;
  });
}

}  // namespace truss::archive
