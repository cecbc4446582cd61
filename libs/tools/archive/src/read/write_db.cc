#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <array>
#include <deque>

#include "format/fingerprint.h"
#include "read/restore_plan.h"
#include "truss/bolt/builder.h"
#include "truss/cluster/member_json.h"
#include "truss/schema/buckets.h"

// Merges a base backup and its segments (later changes) into a bolt file. DbWriter copies the base
// backup's buckets in order. At the end of the bucket `key`, it appends the revisions from the
// segments. The buckets `lease` and `meta` sort after `key`, so they can be adjusted to those
// revisions. `plan.moment` is the state being restored, and a drill is a test restore.
namespace truss::archive {
namespace {

using schema::BucketId;

constexpr std::int64_t kDrillTtlSeconds = 86400;
constexpr std::uint64_t kWriteBackBytes = 8 << 20;

/// Counts the live keys of a base backup. It stores 8 bytes for each record, not the key.
class KeyCounter final : public BaseBackupVisitor {
 public:
  Result<> on_bucket(ByteView name) override {
    in_keys_ = name == schema::bucket_name(BucketId::kKey);
    return {};
  }
  Result<> on_pair(ByteView key, ByteView value) override {
    if (!in_keys_) return {};
    return event_of_pair(key, value).transform([&](const Event& event) { add(event); });
  }
  void add(const Event& event) {
    if (event.kv.key.empty()) return;  // The record of a bumped revision has no key.
    const std::uint64_t hash = std::hash<ByteView>()(event.kv.key);
    partitions_[hash % partitions_.size()].push_back(event.deleted ? hash | kDeleted
                                                                   : hash & ~kDeleted);
  }

  /// Sets the plan's key count, and warns if an earlier state was not empty but this one is.
  void finish(RestorePlan& plan) const {
    RestoredState& state = plan.moment;
    state.keys = static_cast<std::uint64_t>(std::max<std::int64_t>(count() + plan.key_growth, 0));
    if (state.keys > 0) return;
    std::string advice;
    if (state.revision > 1)
      advice = "earlier revisions had keys; select one with --at or --revision";
    for (const Span& span : plan.archive.catalog.spans) {
      if (span.end.id.timeline >= state.timeline || span.end.revision <= 1) continue;
      const std::string number = std::to_string(span.end.id.timeline);
      advice = "timeline " + number + " had keys; select it with --timeline " + number;
    }
    if (!advice.empty())
      plan.archive.warn("the selected state is empty (it has no keys), but " + advice);
  }

 private:
  static constexpr std::uint64_t kDeleted = 1;

  std::int64_t count() const {
    std::int64_t total = 0;
    for (const auto& partition : partitions_) {
      absl::flat_hash_set<std::uint64_t> live;
      for (const std::uint64_t change : partition) {
        if ((change & kDeleted) != 0) {
          live.erase(change & ~kDeleted);
        } else {
          live.insert(change);
        }
      }
      total += std::ssize(live);
    }
    return total;
  }

  /// The changes in order, each as its key's hash with the bit kDeleted. A table of all keys would
  /// cost a cache miss for each record, whereas that of one partition fits into the cache.
  std::array<std::deque<std::uint64_t>, 256> partitions_;
  bool in_keys_ = false;
};

/// Checks that each change follows from the key's previous one. Segments from a different history
/// or key space than the base backup break this chain.
class VersionChecker {
 public:
  void add_from_base_backup(const Event& event) {
    keys_[map_key(event.kv.key)] = state_after(event);
  }
  Result<> check(const Event& event) {
    KeyState& known = keys_[map_key(event.kv.key)];
    const KeyState before = std::exchange(known, state_after(event));
    const std::int64_t created = before.version > 0 ? before.create_revision : event.revision.main;
    // A deletion needs a live key. A put must add one to the version and keep the create revision.
    if (event.deleted ? before.version > 0
                      : known.version - 1 == before.version && known.create_revision == created)
      return {};
    return fail(Code::kDataLoss, "revision " + std::to_string(event.revision.main) +
                                     " is inconsistent with the earlier revisions: the archive "
                                     "mixes data from two different clusters or key namespaces");
  }

 private:
  struct KeyState {
    std::int64_t create_revision = 0;
    std::int64_t version = 0;  ///< 0 if the key does not exist.
  };
  static KeyState state_after(const Event& event) {
    if (event.deleted) return {};
    return {event.kv.create_revision, std::max<std::int64_t>(event.kv.version, 0)};
  }

  absl::flat_hash_map<std::string, KeyState> keys_;
};

/// The bucket `key` is streamed. The other buckets are small, so each is collected, edited and
/// then written.
class DbWriter final : public BaseBackupVisitor, public SegmentVisitor {
 public:
  DbWriter(RestorePlan& plan, const DbShape& shape, File& file, const std::string& path,
           const snaptool::Progress& progress)
      : plan_(plan),
        shape_(shape),
        file_(file),
        progress_(progress),
        leases_(plan.leases),
        // A stored freelist saves the member from scanning the file when it starts.
        builder_(file, path, {.fill = 1.0, .store_freelist = true, .copy = true}) {}

  Result<> write() {
    TRUSS_TRY(read_base_backup(*plan_.archive.store, plan_.archive.keys, plan_.span.base_backup.id,
                               *this));
    TRUSS_TRY(end_bucket());
    if (essential_buckets_ != 3)
      return fail(
          Code::kCorruption,
          plan_.span.base_backup.id.name() +
              " is not a complete etcd database: the bucket `key`, `lease` or `meta` is missing");
    TRUSS_TRY(builder_.finish());
    keys_.finish(plan_);
    return {};
  }

  Result<> on_bucket(ByteView name) override {
    TRUSS_TRY(end_bucket());
    bucket_ = name;
    if (in(BucketId::kKey) || in(BucketId::kLease) || in(BucketId::kMeta)) ++essential_buckets_;
    return builder_.begin_bucket(bucket_, 0);
  }

  Result<> on_pair(ByteView key, ByteView value) override {
    if (!in(BucketId::kKey)) {
      pairs_.emplace(key, value);
      return {};
    }
    TRUSS_ASSIGN(const Event event, event_of_pair(key, value));
    TRUSS_TRY(advance(event));
    keys_.add(event);
    const schema::Revision* last = last_change_of(event);
    if (shape_.for_drill && last != nullptr) versions_.add_from_base_backup(event);
    return keep(event, last) ? builder_.put(key, value) : Result<>();
  }

  Result<> on_event(const Event& event) override {
    TRUSS_TRY(advance(event));
    const schema::Revision* last = last_change_of(event);
    if (shape_.for_drill && last != nullptr && shape_.compact_at > plan_.moment.revision)
      TRUSS_TRY(versions_.check(event));
    if (!keep(event, last)) return {};
    return builder_.put(schema::RevisionKey(event.revision, event.deleted).view(),
                        canonical(event.kv, buffer_));
  }

 private:
  bool in(BucketId id) const { return bucket_ == schema::bucket_name(id); }

  /// Returns null if no segment changes the event's key up to the compaction revision.
  const schema::Revision* last_change_of(const Event& event) const {
    const auto last = plan_.last_change.find(map_key(event.kv.key));
    return last == plan_.last_change.end() ? nullptr : &last->second;
  }

  /// Returns whether to write the record, and tracks its lease unless the record is obsolete. The
  /// old versions of changed keys are dropped, as compaction would drop them, because hours of
  /// history might exceed the member's quota.
  bool keep(const Event& event, const schema::Revision* last_change) {
    if (last_change != nullptr) {
      if (event.revision < *last_change) return false;
      if (event.deleted && event.revision.main < shape_.compact_at) return false;
    }
    leases_.track(event);
    return shape_.keys.contains(event.kv.key);
  }

  /// Checks the order of the records, including those that are not written. Reports progress and
  /// starts writing the file back, after every kWriteBackBytes.
  Result<> advance(const Event& event) {
    const std::pair position(event.revision, event.deleted);
    if (position <= std::exchange(position_, position))
      return fail(Code::kCorruption,
                  "revision " + std::to_string(event.revision.main) + " is out of order");
    read_bytes_ += event.kv.key.size() + event.kv.value.size();
    if (read_bytes_ < next_report_) return {};
    next_report_ = read_bytes_ + kWriteBackBytes;
    if (progress_) progress_(read_bytes_, plan_.span.base_backup.db_bytes + plan_.changed_bytes);
    return file_.begin_write_back(0, builder_.bytes_written());
  }

  Result<> end_bucket() {
    if (bucket_.empty()) return {};
    if (in(BucketId::kAlarm)) pairs_.clear();
    if (in(BucketId::kAuth) && shape_.for_drill) pairs_.erase(std::string(schema::kAuthEnabledKey));
    if (in(BucketId::kKey)) TRUSS_TRY(append_revisions());
    if (in(BucketId::kLease)) TRUSS_TRY(settle_leases());
    if (in(BucketId::kMembers) && plan_.moment.members.empty()) name_members();
    if (in(BucketId::kMeta) && shape_.compact_at > plan_.span.base_backup.compact_revision) {
      pairs_[std::string(schema::kScheduledCompactKey)] =
          schema::RevisionKey({shape_.compact_at, 0}).view();
    }
    if (in(BucketId::kMeta)) {
      // The marker lets an archiver recognize that the cluster was restored from this archive.
      const ObjectHeader& end = plan_.archive.catalog.spans.back().end;
      pairs_[std::string(kRestoreMarkerKey)] =
          encode_restore_marker({end.timeline_uid, end.steady_time, end.revision});
    }
    for (const auto& [key, value] : pairs_) TRUSS_TRY(builder_.put(key, value));
    pairs_.clear();
    return builder_.end_bucket();
  }

  Result<> append_revisions() {
    TRUSS_TRY(replay(plan_.segments, plan_.archive.keys, plan_.span,
                     {.revision = plan_.moment.revision}, *this));
    if (shape_.compact_at <= plan_.moment.revision) return {};
    // An empty record bumps the revision, as in etcdutl.
    return builder_.put(schema::RevisionKey({shape_.compact_at, 0}).view(), {});
  }

  void name_members() {
    std::string& text = plan_.moment.members;
    for (const auto& pair : pairs_) {
      const cluster::Member member =
          cluster::parse_member_json(pair.second).value_or(cluster::MemberContext{}).member;
      for (const std::string& url : member.peer_urls)
        text += (text.empty() ? "" : ",") + member.name + "=" + url;
    }
  }

  Result<> settle_leases() {
    for (const auto& pair : pairs_) {
      TRUSS_ASSIGN(const schema::LeaseRecord lease, schema::decode_lease(pair.second));
      leases_.add_from_base_backup(lease);
    }
    LeaseTable::Bucket settled = leases_.bucket(shape_.for_drill ? kDrillTtlSeconds : 0);
    pairs_ = std::move(settled.pairs);
    if (settled.guessed > 0) {
      plan_.archive.warn("the TTL of " + std::to_string(settled.guessed) +
                         " leases is unknown; these leases are restored with a TTL of " +
                         std::to_string(LeaseTable::kGuessedTtlSeconds) + " seconds");
    }
    return {};
  }

  RestorePlan& plan_;
  const DbShape shape_;
  File& file_;
  const snaptool::Progress& progress_;
  LeaseTable leases_;
  KeyCounter keys_;
  VersionChecker versions_;
  bolt::Builder builder_;
  std::string bucket_;
  std::map<std::string, std::string> pairs_;
  int essential_buckets_ = 0;  ///< How many of `key`, `lease` and `meta` have been read so far.
  std::string buffer_;
  /// The revision of the previous record, and whether that record is a deletion.
  std::pair<schema::Revision, bool> position_{{-1, 0}, false};
  std::uint64_t read_bytes_ = 0;
  std::uint64_t next_report_ = 0;
};

}  // namespace

Result<> count_keys(RestorePlan& plan) {
  KeyCounter keys;
  TRUSS_TRY(
      read_base_backup(*plan.archive.store, plan.archive.keys, plan.span.base_backup.id, keys));
  keys.finish(plan);
  return {};
}

Result<> write_db(RestorePlan& plan, const DbShape& shape, const std::string& path,
                  const snaptool::Progress& progress) {
  TRUSS_ASSIGN(const auto file, plan.archive.host.files.open(
                                    path, {.write = true, .create = true, .exclusive = true}));
  return DbWriter(plan, shape, *file, path, progress).write();
}

}  // namespace truss::archive
