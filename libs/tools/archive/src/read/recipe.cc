#include "read/recipe.h"

#include "read/segment_cache.h"

namespace truss::archive {
namespace {

class Survey final : public SegmentVisitor {
 public:
  Survey(Recipe& recipe, std::int64_t compact_at) : recipe_(recipe), compact_at_(compact_at) {}

  Result<> run(const Point& point) {
    const Head& base = recipe_.span.base;
    TRUSS_ASSIGN(const Replayed reached,
                 replay(recipe_.segments, recipe_.archive.keys, recipe_.span, point, *this));
    recipe_.moment = {base.id.timeline, reached.revision, reached.seen, members_};
    for (const ClusterHash& hash : hashes_) {
      const bool in_reach = base.revision <= hash.revision && hash.revision <= reached.revision;
      if (in_reach && hash.compact_revision >= base.compact_revision) recipe_.hash = hash;
    }
    if (reached.away_since) {
      recipe_.archive.warn(
          "the archiver was away then, since " + time_text(*reached.away_since) +
          ": this is the state it last saw; what came later can be had by revision");
    }
    if (access_changed_)
      recipe_.archive.warn("users or roles changed after " + time_text(base.time) +
                           ": they come back as they were then");
    return {};
  }

  void on_segment(const Head& head) override {
    access_changed_ = head.access != recipe_.span.base.access;
  }

  Result<> on_event(const Event& event) override {
    if (event.revision.main <= compact_at_)
      recipe_.last_change[map_key(event.kv.key)] = event.revision;
    if (event.kv.lease != 0) recipe_.leases.note_named(event.kv.lease);
    recipe_.changed_bytes += event.kv.key.size() + event.kv.value.size();
    return {};
  }

  Result<> on_note(Tag tag, FieldReader& record) override {
    if (tag == Tag::kMembers) members_ = record.bytes();
    if (tag == Tag::kHash) {
      TRUSS_ASSIGN(hashes_.emplace_back(), decode_cluster_hash(record.bytes()));
    }
    if (tag == Tag::kLease) {
      TRUSS_ASSIGN(const schema::LeaseRecord lease, schema::decode_lease(record.bytes()));
      recipe_.leases.note(lease);
    }
    if (tag == Tag::kLeaseGone) recipe_.leases.note_gone(record.int64());
    if (tag == Tag::kNoLeases) recipe_.leases.note_none();
    if (tag == Tag::kLease || tag == Tag::kLeaseGone || tag == Tag::kNoLeases)
      ++recipe_.lease_notes;
    return {};
  }

 private:
  Recipe& recipe_;
  const std::int64_t compact_at_;
  std::string members_;
  std::vector<ClusterHash> hashes_;
  bool access_changed_ = false;
};

}  // namespace

void warn_of_catalog(const Archive& archive, const Span& span, const Point& point) {
  for (const Damage& damage : archive.catalog.damage)
    archive.warn(damage.what + "; it isn't needed for this");
  const std::uint64_t newest = archive.catalog.timelines.back().number;
  if (point.time || point.revision != 0 || point.timeline != 0 || newest == span.base.id.timeline)
    return;
  archive.warn(timeline_folder(newest) +
               " has no base: the last state that can be restored is of " +
               time_text(span.end.time));
}

Result<> with_recipe(const Archive& archive, const Span& span, const Point& point,
                     std::int64_t compact_at, const std::function<Result<>(Recipe&)>& use) {
  SegmentCache segments(archive.host, *archive.store, span, SegmentCache::Reading::kRepeatedly);
  Recipe recipe{archive, span, segments};
  TRUSS_TRY(Survey(recipe, compact_at).run(point));
  return use(recipe);
}

Result<> with_recipe(const Archive& archive, const Point& point, std::int64_t compact_at,
                     const std::function<Result<>(Recipe&)>& use) {
  TRUSS_ASSIGN(const std::vector<Span> spans, spans_with(archive.catalog, point));
  warn_of_catalog(archive, spans.front(), point);
  for (auto span = spans.begin();;) {
    bool segments_sound = false;
    auto used = with_recipe(archive, *span, point, compact_at, [&](Recipe& recipe) {
      segments_sound = true;
      return use(recipe);
    });
    if (used || !segments_sound || used.error().code != Code::kCorruption || ++span == spans.end())
      return used;
    archive.warn(used.error().message + "; taking the base before it");
  }
}

}  // namespace truss::archive
