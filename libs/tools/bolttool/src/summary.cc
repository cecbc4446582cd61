#include "truss/bolttool/summary.h"

#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"

namespace truss::bolttool {

Result<std::optional<EtcdSummary>> read_summary(const Image& image) {
  bolt::Tx& tx = image.tx();
  TRUSS_ASSIGN(const auto keys, tx.bucket("key"));
  TRUSS_ASSIGN(const auto stored, tx.bucket("meta"));
  if (!keys || !stored) return std::nullopt;
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const schema::Membership membership, schema::read_membership(tx));
  EtcdSummary out;
  out.revision = schema::current_revision(tx);
  out.scheduled_compact = meta.scheduled_compact;
  out.finished_compact = meta.finished_compact;
  // schema::Meta does not distinguish an absent number from 0.
  TRUSS_ASSIGN(const auto index, stored->get(schema::kConsistentIndexKey));
  if (index) out.consistent_index = meta.consistent_index;
  TRUSS_ASSIGN(const auto term, stored->get(schema::kTermKey));
  if (term) out.term = meta.term;
  out.storage_version = meta.storage_version.value_or("");
  out.cluster_version = membership.cluster_version;
  for (const cluster::Member& member : membership.members)
    out.members.push_back(schema::member_key(member.id));
  for (const raft::NodeId id : membership.removed)
    out.removed_members.push_back(schema::member_key(id));
  return out;
}

}  // namespace truss::bolttool
