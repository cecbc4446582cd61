#include "start/initial_check.h"

#include <algorithm>

#include "truss/cluster/member_json.h"
#include "truss/schema/buckets.h"

namespace truss::server {
namespace {

/// Reads the members from the database. Without a snapshot, the in-memory membership is still
/// empty, because the log has not been replayed.
Result<std::vector<Member>> stored_members(mvcc::Backend& backend) {
  std::vector<Member> members;
  TRUSS_TRY(backend.for_each(schema::BucketId::kMembers, [&](ByteView, ByteView json) -> Result<> {
    TRUSS_ASSIGN(cluster::MemberContext read, cluster::parse_member_json(json));
    members.push_back(std::move(read.member));
    return {};
  }));
  return members;
}

}  // namespace

Result<> compare_with_peers(const ThisMember& member, mvcc::Backend& backend, mvcc::Store& store,
                            ClusterInquiry& inquiry) {
  std::vector<Member> others = *member.members();
  if (others.empty()) {
    TRUSS_ASSIGN(others, stored_members(backend));
  }
  std::erase_if(others, [&](const Member& m) { return m.id == member.id; });
  member.logger().info("starting initial corruption check",
                       {{"local-member-id", id_text(member.id)}});
  TRUSS_ASSIGN(const mvcc::HashKv own, store.hash_kv(0));
  const auto hashes = inquiry.hashes(others, member.cluster, own, member.config.request_timeout());
  for (const PeerHash& other : hashes) {
    if (other.answer || other.answer.error().code == Code::kCanceled) continue;
    member.logger().warn(
        "initial corruption check skipped a member because its hash could not be fetched",
        {{"remote-peer-id", id_text(other.member)},
         {"revision", own.hash_revision},
         {"error", other.answer.error().message}});
  }
  if (const auto wrong = differing(own, hashes); !wrong.empty()) {
    return fail(Code::kDataLoss,
                id_text(member.id) + " found data inconsistency with peers: at revision " +
                    std::to_string(own.hash_revision) + " member " + id_text(wrong.front()) +
                    " has different data; run `etcdctl endpoint hashkv --cluster` to find the "
                    "member that differs from the majority and replace it, keeping its data "
                    "directory until the cluster is healthy (see docs/guides/membership.md)");
  }
  member.logger().info("initial corruption checking passed; no corruption",
                       {{"local-member-id", id_text(member.id)}});
  return {};
}

}  // namespace truss::server
