#include <algorithm>

#include "consensus/raft_loop.h"

/// Creates the raft loop from the member's configuration and log, and starts it.
namespace truss::server {
namespace {

/// A leader that cannot commit rejects proposals once this many bytes are uncommitted.
constexpr std::uint64_t kMaxUncommittedBytes = std::uint64_t{512} << 20;
/// The limit on unacknowledged appends to one peer. It is smaller than the transport's queue, which
/// drops the excess; otherwise raft would read and resend the same entries after each response.
constexpr std::uint64_t kMaxInflightBytes = 32 << 20;
/// A follower with a slow disk acknowledges a second late, and must keep receiving meanwhile. With
/// the empty appends that announce commits, this still fits into the transport's queue.
constexpr std::uint64_t kMaxInflightMessages = 2048;

raft::Config raft_config(const ThisMember& member, raft::Index applied) {
  raft::Config config;
  config.id = member.id;
  config.election_tick = member.config.election_ticks();
  config.heartbeat_tick = 1;
  config.applied = applied;
  config.async_storage_writes = true;
  config.max_size_per_message = 1 << 20;
  config.max_committed_size_per_ready = 4 << 20;
  config.max_uncommitted_size = kMaxUncommittedBytes;
  config.max_inflight_messages = kMaxInflightMessages;
  // A follower with as little memory as this member would drop what exceeds its unsynced limit.
  config.max_inflight_bytes =
      std::clamp(member.config.max_unsynced_bytes, kMaxInflightBytes / 4, kMaxInflightBytes);
  config.check_quorum = true;
  config.brisk_elections = true;
  config.pre_vote = member.config.pre_vote.value_or(true);
  return config;
}

}  // namespace

Result<std::unique_ptr<RaftLoop>> RaftLoop::create(Parts parts) {
  const ThisMember& member = parts.member;
  const raft::Config config = raft_config(member, parts.applied);
  std::unique_ptr<RaftLoop> loop(new RaftLoop(std::move(parts)));
  TRUSS_ASSIGN(loop->node_,
               raft::RawNode::create(config, *loop->storage_, member.env.random, member.logger()));
  loop->node_->allow_campaigns(loop->lost_data_.may().campaign);
  // A sole member need not wait for a leader, so it skips most of the first election timeout.
  const bool advance = member.members()->size() == 1;
  for (std::uint64_t i = 1; advance && i < config.election_tick; ++i) loop->node_->tick();
  loop->conf_ = loop->node_->conf_state();
  const raft::HardState state = loop->node_->basic_status().hard_state;
  loop->replayed_ = state.commit;
  loop->status_.term = state.term.value();
  loop->status_.committed = state.commit.value();
  return loop;
}

RaftLoop::RaftLoop(Parts parts)
    : member_(parts.member),
      executor_(parts.executor),
      clock_(parts.member.clock()),
      logger_(parts.member.logger()),
      transport_(parts.member.env.transport),
      status_(parts.member.status),
      waiters_(parts.waiters),
      proposals_(parts.waiters, clock_),
      wal_(parts.wal),
      leases_(parts.member, executor_, parts.lessor, [this] { check_transfers(); }),
      removal_(parts.removal),
      self_(parts.member.id),
      tick_(parts.member.config.heartbeat_interval),
      election_ticks_(parts.member.config.election_ticks()),
      storage_(std::move(parts.storage)),
      reads_(self_, parts.member.request_ids.next(), parts.member.config.request_timeout(),
             status_),
      lost_data_(parts.member, *this, *storage_, std::move(parts.history),
                 [this](raft::Message message) { step(std::move(message)); }),
      applied_(parts.applied),
      election_timeout_(parts.member.config.election_timeout),
      explainer_(logger_, election_timeout_, election_ticks_),
      faults_(parts.member, parts.database),
      links_(parts.member),
      handover_(parts.member),
      retention_(parts.member, *storage_, parts.applied) {
  wal_.deliver_to(*this);
}

void RaftLoop::start() {
  executor_.post([this] {
    next_tick_ = clock_.now();
    tick();
  });
}

}  // namespace truss::server
