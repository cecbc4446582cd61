#pragma once

#include <functional>

#include "format/object.h"
#include "format/records.h"
#include "truss/archive/catalog.h"
#include "truss/schema/revision.h"

namespace truss::archive {

/// A put or a deletion. Views live during the call that shows it.
struct Event {
  schema::Revision revision{};
  bool deleted = false;
  schema::KeyValueView kv{};  ///< of a deletion only the key, as in a db
  Time seen{};
};

/// Is shown the records of segments in their order.
class SegmentVisitor {
 public:
  virtual ~SegmentVisitor() = default;
  /// Only those above the base's revision.
  virtual Result<> on_event(const Event& event) = 0;
  /// Any record about leases, members and hashes, or of a later release.
  virtual Result<> on_note(Tag /*tag*/, FieldReader& /*record*/) { return {}; }
  virtual void on_segment(const Head& /*head*/) {}
};

/// How far a replay came.
struct Replayed {
  std::int64_t revision = 0;
  Time seen{};                       ///< when that was; of the base's own revision the base's time
  std::optional<Time> away_since{};  ///< nobody watched from then until after the point
};

/// Reads the segments of `span` up to `point`, which it holds. A segment that is begun is checked
/// to its end. *Errors:* those of ObjectReader, with the last revision before; those of `visitor`.
Result<Replayed> replay(Store& store, const Keys& keys, const Span& span, const Point& point,
                        SegmentVisitor& visitor);

/// Is shown the pairs of a base in the order of a bolt file. Views live during the call.
class BaseVisitor {
 public:
  virtual ~BaseVisitor() = default;
  virtual Result<> on_bucket(ByteView name) = 0;
  virtual Result<> on_pair(ByteView key, ByteView value) = 0;
};
/// Reads ahead on a thread of its own. *Errors:* those of ObjectReader and of `visitor`.
Result<> read_base(Store& store, const Keys& keys, const ObjectId& id, BaseVisitor& visitor);

/// A pair of bucket `key`. *Errors:* kCorruption.
Result<Event> event_of_pair(ByteView key, ByteView value);

/// *Errors:* kCorruption unless the object of `reader` is of one timeline with `before` and, if it
/// comes directly after it, goes on where that ends.
Result<> check_link(const Head& before, ByteView digest_before, const ObjectReader& reader);

}  // namespace truss::archive
