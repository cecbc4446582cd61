#include "truss/apply/membership_applier.h"

#include "truss/raft/codec.h"
#include "truss/schema/buckets.h"
#include "truss/schema/records.h"

/// Applies the entries about members and versions. Entries that the database already contains
/// change only the membership in memory. attach() is called before the first `fresh` entry, which
/// is one that the database lacks. From then on (`attached_`), changes are also written to the
/// database.
namespace truss::apply {
namespace {

schema::ConfState stored_conf_state(const raft::ConfState& state) {
  schema::ConfState out;
  for (const raft::NodeId id : state.voters) out.voters.push_back(id.value());
  for (const raft::NodeId id : state.learners) out.learners.push_back(id.value());
  return out;
}

}  // namespace

Result<MemberChange> decode_member_change(const raft::Entry& entry) {
  MemberChange out;
  TRUSS_ASSIGN(out.change, raft::decode_conf_change(entry.data.view()));
  if (out.change.type == raft::ConfChangeType::kRemoveNode) return out;
  TRUSS_ASSIGN(out.context, cluster::parse_member_json(out.change.context.view()));
  if (out.context.member.id != out.change.node_id) {
    return fail(Code::kCorruption,
                "the membership change names two different members, one in its node ID field and "
                "one in its context field");
  }
  out.context.member.is_learner = out.change.type == raft::ConfChangeType::kAddLearnerNode;
  return out;
}

Result<std::vector<raft::NodeId>> MembershipApplier::attach() {
  attached_ = true;
  auto stale_learners = membership_.attach(backend_);
  if (stale_learners) store_versions();
  return stale_learners;
}

Result<> MembershipApplier::apply(const MemberChange& entry) {
  TRUSS_TRY(membership_.check(entry.change, entry.context));
  membership_.apply(entry.change, entry.context);
  if (attached_) store_versions();
  return {};
}

/// Returns whether the stored cluster version was lowered.
bool MembershipApplier::set_version(const std::string& version) {
  const auto before = parse_version(membership_.version());
  const auto now = parse_version(version);
  membership_.set_version(version);
  if (!attached_) return false;
  store_versions();
  if (!before || !now || !(*now < *before)) return false;
  // An older release may now open this database. Source: storage/schema/migration.go.
  if (*now < Version{3, 6, 0}) backend_.remove(schema::BucketId::kMeta, schema::kStorageVersionKey);
  return true;
}

bool MembershipApplier::handles(const LogRequest& request) {
  return std::holds_alternative<LegacyRequest>(request.op) ||
         std::holds_alternative<ClusterVersionSet>(request.op) ||
         std::holds_alternative<MemberAttributesSet>(request.op) ||
         std::holds_alternative<DowngradeInfoSet>(request.op);
}

/// Returns whether the stored cluster version was lowered.
bool MembershipApplier::apply(const LogRequest& request, bool fresh) {
  if (const std::string version = version_set_by(request); !version.empty())
    return set_version(version);
  if (const auto member = attributes_set_by(request))
    membership_.set_attributes(member->member, {member->name, member->client_urls});
  if (const auto* downgrade = std::get_if<DowngradeInfoSet>(&request.op); downgrade && fresh)
    membership_.set_downgrade(downgrade->info);
  return false;
}

/// Writes the version-dependent keys of bucket `meta`: confState from 3.5 on, and storageVersion
/// once the cluster version is 3.6 or later.
void MembershipApplier::store_versions() {
  if (level_ >= CompatLevel::k35) {
    backend_.put(schema::BucketId::kMeta, schema::kConfStateKey,
                 schema::encode_conf_state(stored_conf_state(membership_.conf_state())));
  }
  if (level_ == CompatLevel::k35) {  // A restored snapshot of a newer release has these keys.
    backend_.remove(schema::BucketId::kMeta, schema::kStorageVersionKey);
    if (membership_.version().empty()) {
      backend_.remove(schema::BucketId::kCluster, schema::kClusterVersionKey);
    }
  }
  const auto version = parse_version(membership_.version());
  if (level_ < CompatLevel::k36 || !version || *version < Version{3, 6, 0}) return;
  backend_.put(schema::BucketId::kMeta, schema::kStorageVersionKey, version->minor_only().text());
}

}  // namespace truss::apply
