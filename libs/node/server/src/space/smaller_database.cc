#include "space/smaller_database.h"

#include <algorithm>
#include <utility>

#include "truss/extensions/space.h"

/// A member is stuck if its disk is too full for the leader's entries, and the quorum does not need
/// it. pursue() then asks the leader once a second for a snapshot that fits next to the current
/// database. If the leader's database is too large for that, decide() probes whether another
/// program takes freed space, by releasing the space reserved for small files. It discards the
/// database only if that space is still free at the next response.
namespace truss::server {
namespace {

constexpr Duration kBetweenRequests = std::chrono::seconds(1);
/// After the leader has agreed to send a snapshot, the next request waits for this long, plus the
/// time that the transfer takes at the following rate.
constexpr Duration kSnapshotTimeout = std::chrono::seconds(10);
constexpr std::uint64_t kSlowestTransferBytesPerSecond = 4 << 20;

}  // namespace

SmallerDatabase::SmallerDatabase(Dependencies dependencies)
    : p_(dependencies), member_(dependencies.member) {
  p_.peer_rpc.handle(kSpaceExtension,
                     [this](const std::string& request, PeerRpcService::Reply reply) {
                       respond(request, std::move(reply));
                     });
}

void SmallerDatabase::respond(const std::string& request, PeerRpcService::Reply reply) {
  const auto asked = SpaceRequest::decode(request);
  if (!asked) return reply(Unexpected(asked.error()));
  const raft::NodeId peer = asked->member;
  if (!member_.status.is_leader ||
      !std::ranges::count(member_.other_members(), peer, &Member::id)) {
    return reply(fail(Code::kFailedPrecondition, "this member is not the requester's leader"));
  }
  const std::uint64_t size = p_.backend.size_bytes();
  const bool fits = size <= asked->max_snapshot_bytes;
  if (fits) {
    p_.raft.offer_snapshot(peer);
  } else {  // A snapshot includes the free pages.
    p_.executor.post([this] { p_.reclaimer.shrink_database(); });
  }
  reply(SpaceResponse{size, fits}.encode());
}

void SmallerDatabase::pursue(const SpacePlan& plan, bool stuck) {
  stuck_ = stuck;
  if (!stuck) {
    probing_ = false;
    last_leader_bytes_.reset();
    return;
  }
  if (member_.clock().now() < next_request_) return;
  const std::vector<Member> others = member_.other_members();
  const auto leader = std::ranges::find(others, raft::NodeId(member_.status.leader), &Member::id);
  if (leader != others.end()) ask(plan, *leader);
}

void SmallerDatabase::ask(const SpacePlan& plan, const Member& leader) {
  const DiskUsage& disk = plan.usage(GrowingFile::kDatabase);
  const std::uint64_t fits_next_to_database =
      disk.over_quota || disk.lacks_inodes ? 0 : disk.free_bytes / 8 * 7;
  const std::uint64_t max_snapshot_bytes =
      std::min(fits_next_to_database, plan.largest_replacement(p_.backend.size_bytes()));
  next_request_ = MonoTime::max();
  p_.peer_rpc.ask(
      leader,
      {member_.cluster, kSpaceExtension, SpaceRequest{member_.id, max_snapshot_bytes}.encode()},
      member_.poll_timeout(), [this, plan](Result<std::string> response) {
        p_.executor.post([this, plan, space = response.and_then(SpaceResponse::decode)] {
          next_request_ = member_.clock().now() + kBetweenRequests;
          if (space && stuck_) decide(plan, space->database_bytes, space->sends_snapshot);
        });
      });
}

/// The database is discarded only as the last resort. The leader's database must have stopped
/// shrinking, and no other program may be waiting to take the space that this would free.
void SmallerDatabase::decide(const SpacePlan& plan, std::uint64_t leader_bytes,
                             bool snapshot_sent) {
  const bool shrinks =
      leader_bytes < std::exchange(last_leader_bytes_, leader_bytes).value_or(UINT64_MAX);
  if (snapshot_sent) {
    next_request_ +=
        kSnapshotTimeout + std::chrono::seconds(leader_bytes / kSlowestTransferBytesPerSecond);
    return member_.logger().info("asked the leader for its smaller database",
                                 {{"leader-db-size-bytes", leader_bytes}});
  }
  const bool may_discard =
      member_.env.discard_database && member_.config.auto_repair && member_.config.max_wals != 0;
  const bool helps = leader_bytes <= plan.largest_replacement(p_.backend.size_bytes());
  const bool was_probing = std::exchange(probing_, may_discard && helps);
  const DiskUsage& disk = plan.usage(GrowingFile::kDatabase);
  const bool stays_free =
      disk.free_bytes >= plan.target(GrowingFile::kDatabase).small_file_bytes / 2;
  if (!probing_ || !was_probing || shrinks || !stays_free || disk.lacks_inodes) return;
  member_.logger().warn(
      "the leader's smaller database does not fit beside this member's database, so this member "
      "deletes its own and fetches a new one",
      {{"db-size-bytes", p_.backend.size_bytes()}, {"leader-db-size-bytes", leader_bytes}});
  next_request_ = MonoTime::max();
  member_.env.discard_database();
}

}  // namespace truss::server
