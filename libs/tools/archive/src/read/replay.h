#pragma once

#include <functional>

#include "format/object.h"
#include "format/records.h"
#include "truss/archive/catalog.h"
#include "truss/schema/revision.h"

// Reads base backups and segments (files of later changes). A Span is a base backup and its
// segments. An epoch is a series of segments during which the wall clock did not jump.
namespace truss::archive {

/// A put or a deletion. The views are valid only during the call that receives the event.
struct Event {
  schema::Revision revision{};
  bool deleted = false;
  schema::KeyValueView kv{};  ///< For a deletion, only the key is set.
  Time seen{};
};

/// Receives the records of segments, in order.
class SegmentVisitor {
 public:
  virtual ~SegmentVisitor() = default;
  /// Receives each event above the base backup's revision.
  virtual Result<> on_event(const Event& event) = 0;
  /// Receives each record about leases, members and hashes, and each record of an unknown type.
  virtual Result<> on_note(Tag /*tag*/, FieldReader& /*record*/) { return {}; }
  virtual void on_segment(const ObjectHeader& /*header*/) {}
};

/// The state at which a replay stopped.
struct Replayed {
  std::int64_t revision = 0;
  Time seen{};  ///< When the archiver saw the revision. For the base backup's revision, the base
                ///< backup's time.
};

/// Reads the segments of `span` up to `point`. Times are compared only in the epoch of the span's
/// end. Each segment that is opened is verified to its end.
/// *Errors:* those of ObjectReader, with the last intact revision; kOutOfRange if it is unknown
/// which revisions were written before the time of `point`; those of `visitor`.
Result<Replayed> replay(Store& store, const Keys& keys, const Span& span, const Point& point,
                        SegmentVisitor& visitor);

/// Receives the pairs of a base backup in the order of a bolt file. The views are valid only during
/// a call.
class BaseBackupVisitor {
 public:
  virtual ~BaseBackupVisitor() = default;
  virtual Result<> on_bucket(ByteView name) = 0;
  virtual Result<> on_pair(ByteView key, ByteView value) = 0;
};
/// Passes a base backup to `visitor` while another thread reads ahead.
/// *Errors:* those of ObjectReader and of `visitor`.
Result<> read_base_backup(Store& store, const Keys& keys, const ObjectId& id,
                          BaseBackupVisitor& visitor);

/// Decodes a pair of the bucket `key`. *Errors:* kCorruption.
Result<Event> event_of_pair(ByteView key, ByteView value);

/// Checks that the object of `reader` belongs to the same timeline as `before`, and that it
/// continues `before` if it directly follows it. *Errors:* kCorruption.
Result<> check_link(const ObjectHeader& before, ByteView digest_before, const ObjectReader& reader);

}  // namespace truss::archive
