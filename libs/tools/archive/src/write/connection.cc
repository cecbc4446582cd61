#include "write/connection.h"

#include <utility>

#include "write/proof.h"
#include "write/schedule.h"

// connect() reads the cluster's position, and resume() tries to continue the archive's last segment
// (file of changes):
// 1. The cluster must not be behind the last segment.
// 2. Feed::resume() fetches the last revisions again and compares them with their archived digests.
// 3. A Proof compares the cluster's whole state with the archived StateCheckpoint.
//
// kDataLoss means that the histories differ, and kOutOfRange that they cannot be compared. Neither
// is an error of connect(), which returns a Connection with an `obstacle` instead of a `stream`. A
// `new_timeline_reason` of the archive is an obstacle for every cluster.
namespace truss::archive {

Result<Connection> Connector::connect(const std::string& address) {
  snaptool::Endpoint endpoint = context_.options.from;
  endpoint.address = address;
  TRUSS_ASSIGN(auto member, snaptool::connect(context_.host.files, context_.host.clock, endpoint));
  Connection out{
      address,
      std::make_unique<Source>(context_.host.clock, std::move(member), endpoint.command_timeout),
      {}};
  const auto position = out.source->position();
  if (!position) return fail(address, position.error());
  out.position = *position;
  out.obstacle =
      end_.new_timeline_reason.empty() ? "the archive was empty" : end_.new_timeline_reason;
  if (!appender_.last_segment()) return out;
  const auto resumed = resume(out);
  if (resumed && end_.new_timeline_reason.empty()) return out;
  out.stream.reset();
  if (resumed) return out;
  out.diverged = resumed.error().code == Code::kDataLoss;
  out.reproduces_end &= !out.diverged;
  if (!out.diverged && resumed.error().code != Code::kOutOfRange)
    return fail(address, resumed.error());
  if (out.diverged || end_.new_timeline_reason.empty()) out.obstacle = resumed.error().message;
  return out;
}

Result<> Connector::resume(Connection& connection) {
  const ResumePoint& last_segment = *appender_.last_segment();
  TRUSS_TRY(check_not_behind(last_segment.header, connection.position));
  if (last_segment.header.withdrawn_after != 0)
    return fail(Code::kDataLoss, withdrawal_text(last_segment.header));
  if (repeated_break_) return Unexpected(*std::exchange(repeated_break_, std::nullopt));
  auto stream = std::make_unique<Stream>(
      Stream{SegmentWriter(context_.options.key, last_segment.header, last_segment.digest)});
  auto feed = Feed::resume(context_.host.clock, *connection.source, last_segment,
                           context_.options.key, [&](const Change& change) {
                             stream->writer.add_revision_digest(change.records);
                             stream->continuity.add(change);
                             stream->key_space_checked = true;
                           });
  // The proof makes the member read its whole database, so a standby waits until it takes over.
  const bool proves = end_.new_timeline_reason.empty() &&
                      (appender_.is_writer() || standby_.may_write_after(last_segment.header));
  if (feed) {
    stream->feed = *std::move(feed);
    if (!last_segment.header.key_id.empty())
      stream->writer.note(Tag::kOverlap, ByteView(stream->writer.revision_digests()));
    connection.reproduces_end = true;
    if (proves) TRUSS_TRY(prove(connection, *stream));
  } else {
    // An idle cluster may be compacted at the last archived revision. No revision can then be
    // fetched again, but a hash of that revision covers the whole state.
    if (!proves || feed.error().code != Code::kOutOfRange || !last_segment.state_checkpoint ||
        last_segment.state_checkpoint->hash.compact_revision != last_segment.header.revision)
      return Unexpected(feed.error());
    const auto proven = prove(connection, *stream);
    if (!proven)
      return Unexpected(proven.error().code == Code::kOutOfRange ? feed.error() : proven.error());
    stream->writer.keep_revision_digests(last_segment.header.key_id.empty()
                                             ? last_segment.header.revision_digests
                                             : last_segment.revision_digests);
  }
  connection.stream = std::move(stream);
  return {};
}

Result<> Connector::prove(Connection& connection, Stream& stream) {
  const ResumePoint& last_segment = *appender_.last_segment();
  FailedProof& failed = failed_proofs_[connection.address];
  if (failed.timeline_uid == end_.timeline_uid() && context_.now() < failed.until)
    return Unexpected(failed.error);
  stream.feed.reset();
  auto feed = Proof::run(context_, *connection.source, last_segment);
  if (!feed && feed.error().code == Code::kDataLoss)
    failed = {end_.timeline_uid(), feed.error(),
              context_.now() + silence_timeout(context_.options.every)};
  TRUSS_ASSIGN(stream.feed, std::move(feed));
  if (last_segment.state_checkpoint)
    stream.writer.set_state_checkpoint(*last_segment.state_checkpoint);
  return {};
}

void Connector::record_break(const Error& error) {
  if (error.code != Code::kDataLoss && error.code != Code::kOutOfRange) return;
  // The next round normally detects the discontinuity automatically. If the same error recurs
  // although the archive's end passes its checks, the watch cannot get past that point.
  if (std::exchange(last_break_, error.message) == error.message) repeated_break_ = error;
}

}  // namespace truss::archive
