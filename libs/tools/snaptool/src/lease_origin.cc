#include "truss/snaptool/lease_origin.h"

#include <utility>

#include "truss/cluster/member.h"
#include "truss/proto/rpc.pb.h"
#include "truss/schema/buckets.h"
#include "truss/schema/records.h"

namespace truss::snaptool {
namespace {

Result<bool> bucket_has(DbFile& file, schema::BucketId id, const std::string& key) {
  TRUSS_ASSIGN(auto bucket, file.tx().bucket(schema::bucket_name(id)));
  if (!bucket) return false;
  TRUSS_ASSIGN(const auto value, bucket->get(key));
  return value.has_value();
}

/// Returns the oldest revision that the member serves. It serves `present`, but not `compacted`.
Result<std::int64_t> oldest_served_revision(client::Client& member, ByteView key,
                                            std::int64_t compacted, std::int64_t present) {
  while (present - compacted > 1) {
    const std::int64_t middle = compacted + (present - compacted) / 2;
    const auto read = member.range(key, {}, 0, middle);
    if (!read && read.error().code != Code::kOutOfRange) return Unexpected(read.error());
    (read ? present : compacted) = middle;
  }
  return present;
}

}  // namespace

Result<bool> has_lease(client::Client& member, std::int64_t id) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  TRUSS_ASSIGN(const SharedBytes bytes,
               member.call("/etcdserverpb.Lease/LeaseTimeToLive", request.SerializeAsString()));
  etcdserverpb::LeaseTimeToLiveResponse response;
  if (!response.ParseFromArray(bytes.view().data(), static_cast<int>(bytes.view().size())))
    return fail(Code::kInternal, "the member sent a malformed LeaseTimeToLive response");
  return response.ttl() >= 0;
}

Result<bool> has_lease(DbFile& file, std::int64_t id) {
  return bucket_has(file, schema::BucketId::kLease, schema::lease_key(id));
}

Result<bool> has_member(DbFile& file, std::uint64_t id) {
  return bucket_has(file, schema::BucketId::kMembers, cluster::id_text(raft::NodeId{id}));
}

LeaseOrigin::LeaseOrigin(client::Client& cluster, KeyReader source, KeySet readable, bool same_ids)
    : cluster_(cluster),
      source_(std::move(source)),
      readable_(std::move(readable)),
      same_ids_(same_ids) {}

Result<bool> LeaseOrigin::cluster_had(const schema::KeyValueView& kv) {
  TRUSS_ASSIGN(const auto now, cluster_.range(kv.key, {}));
  if (now.header.revision < kv.mod_revision) return false;
  const auto then = cluster_.range(kv.key, {}, 0, kv.mod_revision);
  if (then) return !then->kvs.empty() && then->kvs.front().lease == kv.lease;
  if (then.error().code != Code::kOutOfRange) return Unexpected(then.error());
  if (related_) return *related_;
  TRUSS_ASSIGN(const std::int64_t oldest,
               oldest_served_revision(cluster_, kv.key, kv.mod_revision, now.header.revision));
  auto related = is_related(KeySet(), oldest);
  if (!related && related.error().code == Code::kPermissionDenied)
    related = is_related(readable_, oldest);
  if (related) related_ = *related;
  return related;
}

// Unrelated clusters that one script has set up can have the same IDs, and share a record by
// chance. One revision with two different values for a key proves that they are unrelated.
Result<bool> LeaseOrigin::is_related(const KeySet& keys, std::int64_t revision) {
  constexpr int kMaxCompared = 1000;
  TRUSS_ASSIGN(const auto cluster_keys, live_keys({cluster_}, keys, revision));
  TRUSS_ASSIGN(const auto source_keys, source_(keys, 0, Fields::kAll));
  TRUSS_ASSIGN(auto a, cluster_keys->next());
  TRUSS_ASSIGN(auto b, source_keys->next());
  int shared = 0;
  while (a && b && shared < kMaxCompared) {
    if (a->key == b->key && a->mod_revision == b->mod_revision) {
      if (a->value != b->value || a->lease != b->lease) return false;
      ++shared;
    }
    if (a->key < b->key) {
      TRUSS_ASSIGN(a, cluster_keys->next());
    } else {
      TRUSS_ASSIGN(b, source_keys->next());
    }
  }
  return shared > 0 || same_ids_;
}

}  // namespace truss::snaptool
