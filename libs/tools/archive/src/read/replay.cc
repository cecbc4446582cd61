#include "read/replay.h"

#include <algorithm>

#include "read/problems.h"

namespace truss::archive {
namespace {

/// Reads the segments (files of changes) that follow a base backup, up to `point`, which is a time,
/// a revision or the end. Times are comparable only within an epoch, the segments that one process
/// wrote without a clock jump. A header's `epoch` is the number of the first such segment.
class Replay {
 public:
  Replay(Store& store, const Keys& keys, const Span& span, const Point& point,
         SegmentVisitor& visitor)
      : store_(store),
        keys_(keys),
        span_(span),
        point_(point),
        visitor_(visitor),
        before_(span.base_backup),
        reached_{span.base_backup.revision, span.base_backup.time} {}

  Result<Replayed> run() {
    for (ObjectId id{span_.base_backup.id.timeline, span_.base_backup.id.number};
         id <= span_.end.id && !is_done(); ++id.number) {
      const std::int64_t intact = reached_.revision;
      auto read = read_segment(id);
      if (read) continue;
      if (read.error().code == Code::kCorruption)
        read.error().message += "; the last intact revision before it is " + std::to_string(intact);
      return Unexpected(read.error());
    }
    if (passed_ && point_.time) TRUSS_TRY(check_time_known());
    return reached_;
  }

 private:
  /// Returns whether the times of the open segment can be compared with the requested time.
  bool is_timed() const {
    return point_.time && before_.id.kind == ObjectKind::kSegment &&
           before_.id.number >= span_.end.epoch;
  }

  /// Returns whether the point has been reached, so that no further segment needs to be opened.
  bool is_done() const {
    if (passed_ || !point_.time) return passed_ || reached_.revision == point_.revision;
    // Until an epoch has started, its headers still carry the previous epoch's time.
    const bool started = before_.epoch == 0 || before_.epoch_start != Time();
    return is_timed() && started && before_.time > *point_.time;
  }

  /// Called when the replay has stopped at a record that is later than the requested time.
  Result<> check_time_known() const {
    if (unobserved_since_ && *unobserved_since_ < *point_.time)
      return unobserved_time(*unobserved_since_, event_.seen, reached_.revision);
    // Release 0.3 recorded no epochs, so only a time beyond the end reveals a clock jump.
    if (span_.end.epoch != 0 || event_.seen <= span_.end.time + std::chrono::minutes(10)) return {};
    return unobserved_time(reached_.seen, event_.seen, reached_.revision);
  }

  /// In an encrypted archive, a new writer can compare only the sizes and counters of the last
  /// archived revisions with the cluster. It stores the cluster's content digests as kOverlap, so
  /// that this reader can compare them with the previous writer's, which are in kRevisionDigests.
  Result<> check_overlap(ByteView overlap) const {
    const std::size_t size = std::min(overlap.size(), revision_digests_.size());
    if (overlap.ends_with(ByteView(revision_digests_).substr(revision_digests_.size() - size)))
      return {};
    return fail(Code::kCorruption,
                "the file comes from a cluster with a different history than the earlier files");
  }

  Result<> read_segment(const ObjectId& id) {
    TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store_, id));
    TRUSS_TRY(check_link(before_, digest_before_, reader));
    before_ = reader.header();
    visitor_.on_segment(before_);
    event_.revision = {before_.revision_before, 0};
    while (!passed_) {
      TRUSS_ASSIGN(const bool more, reader.next_block(keys_, block_));
      if (!more) break;
      const auto read = read_block();
      if (!read)
        return read.error().code == Code::kCorruption ? reader.corrupt(read.error().message)
                                                      : Unexpected(read.error());
    }
    TRUSS_TRY(reader.skip_rest());
    digest_before_ = reader.digest();
    if (passed_ || event_.revision.main == before_.revision) return {};
    return reader.corrupt("the revisions in the file do not match the file's header");
  }

  Result<> read_block() {
    FieldReader in(block_);
    while (!passed_ && in.next()) TRUSS_TRY(read_record(static_cast<Tag>(in.field()), in));
    if (in.ok()) return {};
    return fail(Code::kCorruption, "a record in the file cannot be decoded");
  }

  Result<> read_record(Tag tag, FieldReader& in) {
    switch (tag) {
      case Tag::kTime:
        event_.seen = Time(Time::duration(in.int64()));
        passed_ = is_timed() && event_.seen > *point_.time;
        if (!passed_) unobserved_since_.reset();
        return {};
      case Tag::kUnobserved:
        unobserved_since_ = Time(Time::duration(in.int64()));
        return {};
      case Tag::kRevisionDigests:
        revision_digests_ = in.bytes();
        return {};
      case Tag::kOverlap:
        return check_overlap(in.bytes());
      case Tag::kRevision:
        begin_revision();
        return {};
      case Tag::kPut:
      case Tag::kDelete:
        return read_event(tag == Tag::kDelete, in.bytes());
      default:
        return visitor_.on_note(tag, in);
    }
  }

  void begin_revision() {
    event_.revision = {event_.revision.main + 1, 0};
    revision_digests_.clear();
    passed_ = point_.revision > 0 && event_.revision.main > point_.revision;
    if (!passed_ && event_.revision.main > span_.base_backup.revision)
      reached_ = {event_.revision.main, event_.seen};
  }

  Result<> read_event(bool deleted, ByteView bytes) {
    if (event_.revision.main == before_.revision_before)
      return fail(Code::kCorruption, "the file contains a change without a revision number");
    if (event_.revision.main <= span_.base_backup.revision) return {};
    event_.deleted = deleted;
    event_.kv = {.key = bytes};
    if (!deleted) {
      TRUSS_ASSIGN(event_.kv, schema::decode_key_value(bytes));
      event_.kv.mod_revision = event_.revision.main;
    }
    TRUSS_TRY(visitor_.on_event(event_));
    ++event_.revision.sub;
    return {};
  }

  Store& store_;
  const Keys& keys_;
  const Span& span_;
  const Point& point_;
  SegmentVisitor& visitor_;
  ObjectHeader before_;  ///< The header of the object that was opened last.
  std::string digest_before_;
  std::string block_;
  Event event_;
  Replayed reached_;
  std::optional<Time> unobserved_since_;
  std::string
      revision_digests_;  ///< The last kRevisionDigests record, unless a revision has followed it.
  bool passed_ = false;   ///< The replay has reached a record that is later than the point.
};

}  // namespace

Result<> check_link(const ObjectHeader& before, ByteView digest_before,
                    const ObjectReader& reader) {
  const ObjectHeader& header = reader.header();
  if (header.timeline_uid != before.timeline_uid)
    return reader.corrupt("the file belongs to a different archive than " + before.id.name());
  if (header.id.kind == ObjectKind::kBaseBackup) return {};
  // A segment must leave no gap after a base backup, and must link to the segment directly before
  // it.
  const bool follows =
      before.id.kind == ObjectKind::kBaseBackup
          ? header.revision_before <= before.revision
          : header.id.number != before.id.number + 1 ||
                (header.previous == digest_before && header.revision_before == before.revision);
  if (follows) return {};
  return reader.corrupt("the file does not continue the history in " + before.id.name());
}

Result<Replayed> replay(Store& store, const Keys& keys, const Span& span, const Point& point,
                        SegmentVisitor& visitor) {
  return Replay(store, keys, span, point, visitor).run();
}

}  // namespace truss::archive
