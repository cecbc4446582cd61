#include "read/restore_plan.h"

#include <algorithm>
#include <map>

#include "format/crypto.h"
#include "read/next_access.h"
#include "read/segment_cache.h"
#include "truss/schema/buckets.h"
#include "truss/schema/records.h"

namespace truss::archive {
namespace {

/// Reads the bucket `auth`, which is near the start of a base backup, and then stops.
class AuthStatusReader final : public BaseBackupVisitor {
 public:
  static AuthStatusReader read(const Archive& archive, const ObjectId& base_backup) {
    AuthStatusReader reader;
    (void)read_base_backup(*archive.store, archive.keys, base_backup, reader);
    return reader;
  }
  /// Returns the digest with which ObjectHeader::access begins for these settings. If they could
  /// not be read, no segment has that digest.
  std::string digest() const {
    return short_digest({}, passed_ ? auth_status_text(enabled_, revision_) : "");
  }
  bool known_disabled() const { return passed_ && !enabled_; }

  Result<> on_bucket(ByteView name) override {
    passed_ = name > schema::bucket_name(schema::BucketId::kAuth);
    if (passed_) return fail(Code::kCanceled, "the rest of the base backup is not needed");
    return {};
  }
  Result<> on_pair(ByteView key, ByteView value) override {
    if (key == schema::kAuthEnabledKey) enabled_ = value == "\1";
    if (key == schema::kAuthRevisionKey) revision_ = schema::decode_u64(value).value_or(0);
    return {};
  }

 private:
  bool passed_ = false;
  bool enabled_ = false;
  std::uint64_t revision_ = 0;
};

/// The first pass of a restore. It reads the segments (files of changes) after a base backup, and
/// notes each key's last change, the leases, the members and the last usable HashKV.
class PlanBuilder final : public SegmentVisitor {
 public:
  PlanBuilder(RestorePlan& plan, std::int64_t compact_at)
      : plan_(plan), compact_at_(compact_at), confirmed_(plan.span.base_backup.revision) {}

  Result<> run(const Point& point) {
    const ObjectHeader& base_backup = plan_.span.base_backup;
    TRUSS_ASSIGN(const Replayed reached,
                 replay(plan_.segments, plan_.archive.keys, plan_.span, point, *this));
    plan_.moment = {base_backup.id.timeline, reached.revision, reached.seen, members_};
    for (const ClusterHash& hash : hashes_) {
      const bool in_reach =
          base_backup.revision <= hash.revision && hash.revision <= reached.revision;
      if (in_reach && hash.compact_revision >= base_backup.compact_revision) plan_.hash = hash;
    }
    if (point.time ? segment_.header.time <= *point.time : point.revision == 0) compare_access();
    TRUSS_TRY(compare_next_access());
    plan_.outdated_auth = why_auth_is_outdated();
    return {};
  }

  void on_segment(const ObjectHeader& header) override {
    compare_access();
    segment_ = {header, !base_has(header), header.revision_before};
    if (!segment_.access_differs) confirmed_ = std::max(confirmed_, header.access_revision);
  }

  Result<> on_event(const Event& event) override {
    compare_access();
    if (holder_.id != segment_.header.id) holder_ = segment_.header;
    segment_.revision = event.revision.main;
    if (event.revision.main <= compact_at_)
      plan_.last_change[map_key(event.kv.key)] = event.revision;
    if (event.kv.lease != 0) plan_.leases.note_named(event.kv.lease);
    plan_.key_growth += event.deleted ? -1 : event.kv.version == 1 ? 1 : 0;
    plan_.changed_bytes += event.kv.key.size() + event.kv.value.size();
    return {};
  }

  Result<> on_note(Tag tag, FieldReader& record) override {
    if (tag == Tag::kMembers) members_ = record.bytes();
    // Releases before 0.10 read the members and the authentication settings together.
    if (tag == Tag::kMembers && segment_.header.access_revision == 0 && !segment_.access_differs)
      confirmed_ = std::max(confirmed_, segment_.revision);
    if (tag == Tag::kHash) {
      TRUSS_ASSIGN(hashes_.emplace_back(), decode_cluster_hash(record.bytes()));
    }
    if (tag == Tag::kLease) {
      TRUSS_ASSIGN(const schema::LeaseRecord lease, schema::decode_lease(record.bytes()));
      plan_.leases.note(lease);
    }
    if (tag == Tag::kLeaseGone) plan_.leases.note_gone(record.int64());
    if (tag == Tag::kNoLeases) plan_.leases.note_none();
    if (tag == Tag::kLease || tag == Tag::kLeaseGone || tag == Tag::kNoLeases) ++plan_.lease_notes;
    return {};
  }

 private:
  struct Segment {
    ObjectHeader header{};
    bool access_differs = false;
    std::int64_t revision = 0;  ///< The last revision that has been read.
  };

  /// Returns whether the base backup has the authentication settings that `later` records.
  bool base_has(const ObjectHeader& later) {
    const ObjectHeader& base_backup = plan_.span.base_backup;
    if (later.access == base_backup.access) return true;
    // Each timeline draws its own random bytes, so only the digests can be compared.
    if (later.id.timeline != base_backup.id.timeline &&
        base_backup.access.starts_with(later.access.substr(0, kShortDigestBytes)))
      return true;
    // A base backup's header was written before its snapshot, which may thus have later settings.
    // They do not count for a timeline's first segment, whose base backup may have been rewound.
    if (later.id == ObjectId{base_backup.id.timeline, 1}) return false;
    if (snapshot_access_.empty())
      snapshot_access_ = AuthStatusReader::read(plan_.archive, base_backup.id).digest();
    return later.access.starts_with(snapshot_access_);
  }

  /// Called if the state includes a revision of the open segment, or all of that segment. The
  /// settings changed at an unknown point after the last read that agrees with the base backup.
  void compare_access() {
    if (segment_.access_differs && !access_until_) access_until_ = confirmed_;
  }

  /// If the settings were last read before the state's revision arrived, the next read decides.
  /// Without one, nothing shows a change.
  Result<> compare_next_access() {
    if (access_until_ || plan_.moment.revision <= confirmed_) return {};
    TRUSS_ASSIGN(const auto next, next_access_read(plan_.archive, holder_, plan_.moment.revision));
    if (!next || base_has(*next)) return {};
    // Releases before 0.10 left a minute between reads. It stays restorable if no key was
    // protected.
    if (holder_.access_revision != 0 || !is_disabled_until(*next)) access_until_ = confirmed_;
    return {};
  }

  /// Returns whether authentication is disabled both in the plan's base backup and in the first one
  /// that has the settings of `later`.
  bool is_disabled_until(const ObjectHeader& later) const {
    const auto disabled = [&](const Span& span) {
      return AuthStatusReader::read(plan_.archive, span.base_backup.id).known_disabled();
    };
    for (const Span& span : plan_.archive.catalog.spans) {
      if (span.base_backup.id > holder_.id && span.base_backup.access == later.access)
        return disabled(plan_.span) && disabled(span);
    }
    return false;
  }

  std::string why_auth_is_outdated() const {
    const std::int64_t since = plan_.span.base_backup.access_since;
    if (!access_until_ && plan_.moment.revision >= since) return "";
    return "the archive lacks the authentication settings of revision " +
           std::to_string(plan_.moment.revision) +
           ", because users, roles, passwords or `auth enable` may have changed between that state "
           "and its "
           "base backup; the nearest state with known settings is --rev " +
           std::to_string(plan_.moment.revision < since ? since : std::max(*access_until_, since));
  }

  RestorePlan& plan_;
  const std::int64_t compact_at_;
  std::string members_;
  std::vector<ClusterHash> hashes_;
  std::string snapshot_access_;
  Segment segment_;      ///< The segment that is being read.
  ObjectHeader holder_;  ///< The segment that holds the last revision that has been read.
  /// The last revision after which the archiver still found the base backup's settings.
  std::int64_t confirmed_;
  /// The last revision before the authentication settings changed, if they have.
  std::optional<std::int64_t> access_until_;
};

/// Warns if the restored timeline (one history of the cluster) automatically succeeded others,
/// whose last backups are then held. An archiver can mistake a copy or a rebuilt cluster for the
/// successor of the archived one.
void warn_of_unconfirmed(const Archive& archive, std::uint64_t timeline) {
  std::map<std::uint64_t, const Span*> held;
  for (const ObjectId& base_backup : archive.catalog.held_base_backups()) {
    const Span* span = archive.catalog.span_of(base_backup);
    if (base_backup.timeline < timeline && !held[base_backup.timeline])
      held[base_backup.timeline] = span;
  }
  for (const auto& [number, span] : held) {
    archive.warn("this state is from timeline " + std::to_string(timeline) +
                 ", which the archiver began automatically; if it is not the cluster that you "
                 "want, --timeline " +
                 std::to_string(number) + " selects the earlier history, " +
                 (span ? "which ends with revision " + std::to_string(span->end.revision) + " at " +
                             time_text(span->end.time)
                       : "whose base backup cannot be read at present"));
  }
}

/// Fails if the archiver withdrew the selected revision because it may mix two histories. A base
/// backup is a copy of one database, so it stays valid even if its revision was withdrawn.
Result<> check_not_withdrawn(const RestorePlan& plan) {
  for (const ObjectHeader& end : plan.archive.catalog.withdrawals()) {
    const std::int64_t last_valid = std::max(end.withdrawn_after, plan.span.base_backup.revision);
    if (end.id.timeline != plan.moment.timeline || plan.moment.revision <= last_valid) continue;
    return fail(Code::kDataLoss, withdrawal_text(end) +
                                     "; the nearest earlier restorable state is revision " +
                                     std::to_string(last_valid));
  }
  return {};
}

}  // namespace

void warn_of_catalog(const Archive& archive, const Location& location, const Point& point) {
  for (const std::string& warning : location.warnings) archive.warn(warning);
  for (const Problem& problem : archive.catalog.problems) {
    if (!problem.in_cold_storage())
      archive.warn(problem.what + "; continuing, because this operation does not need that data");
  }
  if (point.timeline != 0) return;
  for (const ObjectHeader& end : archive.catalog.withdrawals()) archive.warn(withdrawal_text(end));
  warn_of_unconfirmed(archive, location.spans.front().base_backup.id.timeline);
  if (point.time || point.revision != 0) return;
  if (const std::string alert = archive.catalog.alert(); !alert.empty()) archive.warn(alert);
}

Result<> with_restore_plan(const Archive& archive, const Span& span, const Point& point,
                           std::int64_t compact_at,
                           const std::function<Result<>(RestorePlan&)>& use) {
  SegmentCache segments(archive.host, *archive.store, span, SegmentCache::Reading::kRepeatedly);
  RestorePlan plan{archive, span, segments};
  TRUSS_TRY(PlanBuilder(plan, compact_at).run(point));
  TRUSS_TRY(check_not_withdrawn(plan));
  return use(plan);
}

Result<> with_restore_plan(const Archive& archive, const Point& point, std::int64_t compact_at,
                           const std::function<Result<>(RestorePlan&)>& use) {
  TRUSS_ASSIGN(const Location location, locate(*archive.store, archive.catalog, point));
  warn_of_catalog(archive, location, point);
  const std::vector<Span>& spans = location.spans;
  for (auto span = spans.begin();;) {
    // An older base backup helps only if the corruption is in the base backup, because it needs the
    // same segments.
    bool segments_intact = false;
    auto used = with_restore_plan(archive, *span, point, compact_at, [&](RestorePlan& plan) {
      segments_intact = true;
      return use(plan);
    });
    if (used || !segments_intact || used.error().code != Code::kCorruption || ++span == spans.end())
      return used;
    archive.warn(used.error().message + "; using the previous base backup instead");
  }
}

}  // namespace truss::archive
