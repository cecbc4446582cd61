#include "read/replay.h"

namespace truss::archive {
namespace {

class Replay {
 public:
  Replay(Store& store, const Keys& keys, const Span& span, const Point& point,
         SegmentVisitor& visitor)
      : store_(store),
        keys_(keys),
        span_(span),
        point_(point),
        visitor_(visitor),
        before_(span.base),
        reached_{span.base.revision, span.base.time} {}

  Result<Replayed> run() {
    for (ObjectId id{span_.base.id.timeline, span_.base.id.number};
         id <= span_.end.id && !is_done(); ++id.number) {
      const std::int64_t sound = reached_.revision;
      auto read = read_segment(id);
      if (read) continue;
      if (read.error().code == Code::kCorruption)
        read.error().message +=
            "; what comes before it ends with revision " + std::to_string(sound);
      return Unexpected(read.error());
    }
    if (!passed_ || !point_.time) reached_.away_since.reset();
    return reached_;
  }

 private:
  bool is_done() const {
    return passed_ ||
           (point_.time ? before_.time > *point_.time : reached_.revision == point_.revision);
  }

  Result<> read_segment(const ObjectId& id) {
    TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store_, id));
    TRUSS_TRY(check_link(before_, digest_before_, reader));
    before_ = reader.head();
    visitor_.on_segment(before_);
    event_.revision = {before_.revision_before, 0};
    while (!passed_) {
      TRUSS_ASSIGN(const bool more, reader.next_block(keys_, block_));
      if (!more) break;
      const auto read = read_block();
      if (!read)
        return read.error().code == Code::kCorruption ? reader.damaged(read.error().message)
                                                      : Unexpected(read.error());
    }
    TRUSS_TRY(reader.skip_rest());
    digest_before_ = reader.digest();
    if (passed_ || event_.revision.main == before_.revision) return {};
    return reader.damaged("it has other revisions than its head says");
  }

  Result<> read_block() {
    FieldReader in(block_);
    while (!passed_ && in.next()) TRUSS_TRY(read_record(static_cast<Tag>(in.field()), in));
    if (in.ok()) return {};
    return fail(Code::kCorruption, "a record doesn't decode");
  }

  Result<> read_record(Tag tag, FieldReader& in) {
    switch (tag) {
      case Tag::kTime:
        event_.seen = Time(Time::duration(in.int64()));
        passed_ = point_.time && event_.seen > *point_.time;
        if (!passed_) reached_.away_since.reset();
        return {};
      case Tag::kAway:
        reached_.away_since = Time(Time::duration(in.int64()));
        return {};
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
    passed_ = point_.revision > 0 && event_.revision.main > point_.revision;
    if (!passed_ && event_.revision.main > span_.base.revision)
      reached_ = {event_.revision.main, event_.seen};
  }

  Result<> read_event(bool deleted, ByteView bytes) {
    if (event_.revision.main == before_.revision_before)
      return fail(Code::kCorruption, "a change belongs to no revision");
    if (event_.revision.main <= span_.base.revision) return {};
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
  Head before_;  ///< of the object opened last
  std::string digest_before_;
  std::string block_;
  Event event_;
  Replayed reached_;
  bool passed_ = false;  ///< a record beyond the point was met
};

}  // namespace

Result<> check_link(const Head& before, ByteView digest_before, const ObjectReader& reader) {
  const Head& head = reader.head();
  if (head.timeline_mark != before.timeline_mark)
    return reader.damaged("it is of another archive than " + before.id.name());
  if (head.id.kind == ObjectKind::kBase) return {};
  const bool follows =
      before.id.kind == ObjectKind::kBase
          ? head.revision_before <= before.revision
          : head.id.number != before.id.number + 1 ||
                (head.previous == digest_before && head.revision_before == before.revision);
  if (follows) return {};
  return reader.damaged("it doesn't go on where " + before.id.name() + " ends");
}

Result<Replayed> replay(Store& store, const Keys& keys, const Span& span, const Point& point,
                        SegmentVisitor& visitor) {
  return Replay(store, keys, span, point, visitor).run();
}

}  // namespace truss::archive
