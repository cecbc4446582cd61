#include <algorithm>

#include "read/recipe.h"
#include "truss/bolt/builder.h"
#include "truss/cluster/member_json.h"
#include "truss/schema/buckets.h"

// A base and its segments, merged into a bolt file.
namespace truss::archive {
namespace {

using schema::BucketId;

constexpr std::int64_t kDrillTtlSeconds = 86400;
constexpr std::uint64_t kWriteBackBytes = 8 << 20;

/// Bucket `key` streams through. The others are small: each is gathered, edited and then written.
class DbWriter final : public BaseVisitor, public SegmentVisitor {
 public:
  DbWriter(Recipe& recipe, const DbShape& shape, File& file, const std::string& path,
           const snaptool::Progress& progress)
      : recipe_(recipe),
        shape_(shape),
        file_(file),
        progress_(progress),
        leases_(recipe.leases),
        // With a list of free pages, whoever opens the file next needn't walk through it.
        builder_(file, path, {.fill = 1.0, .store_freelist = true, .copy = true}) {}

  Result<> write() {
    TRUSS_TRY(read_base(*recipe_.archive.store, recipe_.archive.keys, recipe_.span.base.id, *this));
    TRUSS_TRY(end_bucket());
    if (essential_buckets_ != 3)
      return fail(Code::kCorruption,
                  recipe_.span.base.id.name() + " lacks one of the buckets key, lease and meta");
    TRUSS_TRY(builder_.finish());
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
    return keep(event) ? builder_.put(key, value) : Result<>();
  }

  Result<> on_event(const Event& event) override {
    TRUSS_TRY(advance(event));
    if (!keep(event)) return {};
    return builder_.put(schema::RevisionKey(event.revision, event.deleted).view(),
                        canonical(event.kv, room_));
  }

 private:
  bool in(BucketId id) const { return bucket_ == schema::bucket_name(id); }

  /// Leaves out what the compaction would remove of the keys that changed: hours of history might
  /// not fit the member's quota.
  bool keep(const Event& event) {
    const auto last = recipe_.last_change.find(map_key(event.kv.key));
    if (last != recipe_.last_change.end()) {
      if (event.revision < last->second) return false;
      if (event.deleted && event.revision.main < shape_.compact_at) return false;
    }
    leases_.track(event);
    return true;
  }

  Result<> advance(const Event& event) {
    read_bytes_ += event.kv.key.size() + event.kv.value.size();
    if (read_bytes_ < next_report_) return {};
    next_report_ = read_bytes_ + kWriteBackBytes;
    if (progress_) progress_(read_bytes_, recipe_.span.base.db_bytes + recipe_.changed_bytes);
    return file_.begin_write_back(0, builder_.bytes_written());
  }

  Result<> end_bucket() {
    if (bucket_.empty()) return {};
    if (in(BucketId::kAlarm)) pairs_.clear();
    if (in(BucketId::kAuth) && shape_.for_drill) pairs_.erase(std::string(schema::kAuthEnabledKey));
    if (in(BucketId::kKey)) TRUSS_TRY(append_revisions());
    if (in(BucketId::kLease)) TRUSS_TRY(settle_leases());
    if (in(BucketId::kMembers) && recipe_.moment.members.empty()) name_members();
    if (in(BucketId::kMeta) && shape_.compact_at > recipe_.span.base.compact_revision) {
      pairs_[std::string(schema::kScheduledCompactKey)] =
          schema::RevisionKey({shape_.compact_at, 0}).view();
    }
    for (const auto& [key, value] : pairs_) TRUSS_TRY(builder_.put(key, value));
    pairs_.clear();
    return builder_.end_bucket();
  }

  Result<> append_revisions() {
    TRUSS_TRY(replay(recipe_.segments, recipe_.archive.keys, recipe_.span,
                     {.revision = recipe_.moment.revision}, *this));
    if (shape_.compact_at <= recipe_.moment.revision) return {};
    return builder_.put(schema::RevisionKey({shape_.compact_at, 0}).view(),
                        {});  // as etcdutl bumps
  }

  void name_members() {
    std::string& text = recipe_.moment.members;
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
      leases_.add_of_base(lease);
    }
    LeaseBook::Bucket settled = leases_.bucket(shape_.for_drill ? kDrillTtlSeconds : 0);
    pairs_ = std::move(settled.pairs);
    if (settled.guessed > 0) {
      recipe_.archive.warn("the time to live of " + std::to_string(settled.guessed) +
                           " leases isn't known: they get " +
                           std::to_string(LeaseBook::kGuessedTtlSeconds) + " seconds");
    }
    return {};
  }

  Recipe& recipe_;
  const DbShape shape_;
  File& file_;
  const snaptool::Progress& progress_;
  LeaseBook leases_;
  bolt::Builder builder_;
  std::string bucket_;
  std::map<std::string, std::string> pairs_;
  int essential_buckets_ = 0;
  std::string room_;
  std::uint64_t read_bytes_ = 0;
  std::uint64_t next_report_ = 0;
};

}  // namespace

Result<> write_db(Recipe& recipe, const DbShape& shape, const std::string& path,
                  const snaptool::Progress& progress) {
  TRUSS_ASSIGN(const auto file, recipe.archive.host.files.open(
                                    path, {.write = true, .create = true, .exclusive = true}));
  return DbWriter(recipe, shape, *file, path, progress).write();
}

}  // namespace truss::archive
