#include "consensus/failover/lease_handover.h"

#include <algorithm>
#include <utility>

#include "truss/recovery/peer_poll.h"

namespace truss::server {

LeaseHandover::LeaseHandover(RaftContext& raft, lease::Lessor& lessor, std::function<void()> sent)
    : member_(raft.member), raft_(raft), lessor_(lessor), sent_(std::move(sent)) {}

void LeaseHandover::note_transfer(raft::Term term) {
  transfer_term_ = term;
  transfer_at_ = member_.clock().now();
}

/// Called when this member does not lead. After a leadership transfer, it sends the remaining TTLs
/// of the leases to the new leader, which would otherwise restart them all.
void LeaseHandover::follow(raft::NodeId leader, raft::Term term) {
  if (term != unsent_.term) unsent_ = {};
  if (was_planned(term) && !sending_) unsent_ = {term, lessor_.hand_over()};
  transfer_term_ = {};
  lessor_.demote();
  if (sending_ || unsent_.leases.empty()) return;
  const auto members = member_.members();
  const auto successor = std::ranges::find(*members, leader, &Member::id);
  if (successor == members->end()) return;
  send_page(*successor, member_.clock().now() + member_.config.election_timeout);
}

/// Returns whether `next_term` directly follows a recent transfer, and this member has not stalled
/// recently. The remaining TTLs are valid only then: the leader of a term in between could have
/// renewed leases, and a stall may not have been added to the leases yet.
bool LeaseHandover::was_planned(raft::Term next_term) const {
  if (transfer_term_ == raft::Term{} || transfer_term_ + 1 != next_term) return false;
  const MonoTime now = member_.clock().now();
  const Duration timeout = member_.config.election_timeout;
  const MonoTime ticked{Duration(member_.status.ticked_at.load())};
  const MonoTime stalled = member_.status.stalls.last().ended;
  return now - transfer_at_ <= 2 * timeout && now - ticked <= timeout &&
         (stalled == MonoTime{} || now - stalled > 2 * timeout);
}

void LeaseHandover::send_page(const Member& successor, MonoTime deadline) {
  sending_ = true;
  const std::size_t count = std::min(unsent_.leases.size(), kLeasesPerMessage);
  cluster::ExtensionRequest request{
      member_.cluster, kLeaseTimesExtension,
      encode_lease_times(unsent_.term, std::span(unsent_.leases).last(count))};
  unsent_.leases.resize(unsent_.leases.size() - count);
  PeerPoll<std::string>::begin(
      {successor},
      [this, request = std::move(request)](const std::string& url, auto reply) {
        member_.env.queries.call_extension(url, request, member_.config.election_timeout / 2,
                                           std::move(reply));
      },
      [this, successor, deadline](const std::vector<Result<std::string>>& responses) {
        raft_.executor.post([this, successor, deadline, accepted = responses.front().has_value()] {
          continue_sending(successor, deadline, accepted);
        });
      });
}

void LeaseHandover::continue_sending(const Member& successor, MonoTime deadline, bool accepted) {
  if (accepted && !unsent_.leases.empty() && member_.clock().now() < deadline) {
    return send_page(successor, deadline);
  }
  unsent_ = {};
  sending_ = false;
  sent_();
}

/// Runs on the new leader, and shortens the leases to the predecessor's TTLs. The linearizable read
/// waits until an entry of the new term is applied, which restarts the leases. Every lease keeps at
/// least an election timeout, so that a renewal that the transfer delayed is in time.
void LeaseHandover::take_over(ByteView message, cluster::ExtensionReply reply) {
  auto decoded = decode_lease_times(message);
  if (!decoded) return reply(fail(Code::kInvalidArgument, "malformed times of leases"));
  raft_.mailbox.read([this, times = *std::move(decoded),
                      respond = std::move(reply)](const Result<>& current) mutable {
    if (!current) return respond(Unexpected(current.error()));
    if (member_.status.is_leader && member_.status.term == times.term.value()) {
      lessor_.shorten(times.leases, member_.config.election_timeout);
    }
    respond(std::string());
  });
}

}  // namespace truss::server
