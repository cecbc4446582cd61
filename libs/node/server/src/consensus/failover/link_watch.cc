#include "consensus/failover/link_watch.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "consensus/replication/heartbeat_mark.h"

/// Detects links that carry heartbeats but not entries. Each role detects a bad link differently:
/// - A leader whose commits are slow sends padded heartbeats. Its link is degraded if the echoes
///   are slow. It is broken if the padded heartbeats are lost, or if no voter acknowledges entries
///   for `patience_`.
/// - A follower reports a failing link if heartbeats arrive but committed entries do not.
/// - A former leader reports one if it lost its leadership while a padded heartbeat was unanswered.
namespace truss::server {
namespace {

/// Larger than a jumbo frame. It is sent only after a long stall, to spare slow links.
constexpr std::size_t kJumboPaddingBytes = 10 << 10;
/// The transport replaces a silent connection after five seconds, which loses no request.
constexpr Duration kTimeToReconnect = std::chrono::seconds(7);
/// A link that is slower than this counts as broken.
constexpr std::uint64_t kSlowestBytesPerSecond = 16 << 10;
/// About the size of the largest append: a full message, or one entry of the default maximum size.
constexpr std::uint64_t kLargestAppendBytes = 2 << 20;

bool is_other_voter(const raft::PeerStatus& peer, raft::NodeId self) {
  return peer.progress.id != self && !peer.progress.learner;
}

/// An upper bound on the bytes that must reach the peer before it can acknowledge anything.
std::uint64_t bytes_before_ack(const raft::Progress& peer) {
  if (peer.state != raft::ProgressState::kReplicate) return kLargestAppendBytes;
  return std::min(peer.inflights.bytes(), kLargestAppendBytes);
}

}  // namespace

LinkWatch::LinkWatch(ThisMember& member)
    : member_(member),
      election_ticks_(member.config.election_ticks()),
      slow_(std::max<Ticks>(election_ticks_ * 3 / 10, 2)) {}

void LinkWatch::tick(const raft::RawNode& node, const FaultDetector& faults) {
  ++now_;
  if (padded_heartbeat_.bytes > 0) ++padded_heartbeat_.age;
  if (member_.status.is_leader) return watch_commits(node, faults.is_loaded());
  const PaddedHeartbeat last = std::exchange(padded_heartbeat_, {});
  commit_ = {};
  round_trip_ = stalled_ = 0;
  broken_ = false;
  if (last.bytes > 0 && last.age >= election_ticks_ - 1) {
    // A peer that stopped just after the padded heartbeat was sent looks like a link that drops it.
    return report(Condition::kFailing, last.age, *last.silent.begin(),
                  "the member has stopped responding, or its link drops large packets");
  }
  const Ticks missing_entries = faults.missing_entries_for();
  if (missing_entries < 2 * election_ticks_) return member_.health.clear(Fault::kSlowLink);
  report(Condition::kFailing, missing_entries, raft::NodeId(member_.status.leader.load()),
         "heartbeats arrive, but committed entries do not");
}

void LinkWatch::watch_commits(const raft::RawNode& node, bool loaded) {
  const raft::BasicStatus own = node.basic_status();
  commit_.sample(own.last_index, own.hard_state.commit);
  if (commit_.age() >= slow_) {
    const raft::Status status = node.status();
    watch_progress(status);
    send_padded_heartbeat(status);
  } else {
    stalled_ = 0;
    // Entries get through, so the padded heartbeat was merely lost.
    if (padded_heartbeat_.age >= election_ticks_) padded_heartbeat_ = {};
  }
  const bool padded_heartbeats_lost =
      padded_heartbeat_.age >= 3 * election_ticks_ && stalled_ >= 3 * election_ticks_;
  broken_ = padded_heartbeats_lost || (stalled_ > 0 && stalled_ >= patience_);
  if (broken_) {
    return report(
        Condition::kFailing, stalled_, slow_peer_,
        padded_heartbeats_lost ? "large packets are lost" : "entries are not acknowledged");
  }
  // Under load, a padded heartbeat waits behind the entries that were sent before it.
  const bool slow = !loaded && round_trip_ >= slow_ && now_ - echoed_at_ <= 2 * election_ticks_;
  slow ? report(Condition::kDegraded, round_trip_, slow_peer_)
       : member_.health.clear(Fault::kSlowLink);
}

/// Counts the ticks in which no voter acknowledges anything, although at least one voter that
/// responds to heartbeats is behind. If none is behind, the commit waits for this member's own WAL
/// or for members that are down.
void LinkWatch::watch_progress(const raft::Status& status) {
  std::uint64_t matches = 0;
  const raft::Progress* behind = nullptr;
  for (const raft::PeerStatus& peer : status.peers) {
    if (!is_other_voter(peer, member_.id)) continue;
    const raft::Progress& progress = peer.progress;
    matches += progress.match.value();
    if (progress.match >= commit_.mark() || progress.state == raft::ProgressState::kSnapshot ||
        std::cmp_greater(progress.silent_ticks, slow_)) {
      continue;
    }
    if (behind == nullptr || progress.match > behind->match) behind = &progress;
  }
  const bool advanced = std::exchange(matches_, matches) != matches;
  if (advanced) stalled_ = 0;
  if (behind == nullptr || ++stalled_ > 1) return;
  // A stall has just begun. It may last as long as a reconnection plus a transfer on a slow link.
  slow_peer_ = behind->id;
  const Duration transfer =
      std::chrono::seconds(bytes_before_ack(*behind) / kSlowestBytesPerSecond);
  const Duration least = std::max(kTimeToReconnect, 7 * member_.config.election_timeout);
  patience_ = (least + transfer) / member_.config.heartbeat_interval;
}

/// Only a quorum that has just responded is probed, so that a partition is not taken for a link
/// that drops large packets.
void LinkWatch::send_padded_heartbeat(const raft::Status& status) {
  if (now_ < next_padded_heartbeat_) return;
  std::set<raft::NodeId> heard;
  for (const raft::PeerStatus& peer : status.peers) {
    if (is_other_voter(peer, member_.id) && peer.progress.silent_ticks <= 1) {
      heard.insert(peer.progress.id);
    }
  }
  const std::size_t needed = status.config.voters.size() / 2;
  if (needed == 0 || heard.size() < needed) return;
  const bool long_stall = stalled_ >= 3 * election_ticks_;
  if (padded_heartbeat_.bytes == 0)
    padded_heartbeat_ = {long_stall ? kJumboPaddingBytes : kPaddingBytes, 0, needed, heard};
  next_padded_heartbeat_ =
      now_ + (padded_heartbeat_.bytes == kPaddingBytes ? 1 : 2) * election_ticks_;
  const std::size_t bytes = padded_heartbeat_.bytes;
  const SharedBytes padding = SharedBytes::build(bytes, [&](char* p) { std::memset(p, 0, bytes); });
  std::vector<raft::Message> heartbeats;
  for (const raft::NodeId peer : heard) {
    raft::Message& heartbeat = heartbeats.emplace_back();
    heartbeat.type = raft::MessageType::kHeartbeat;
    heartbeat.from = member_.id;
    heartbeat.to = peer;
    heartbeat.term = status.hard_state.term;
    heartbeat.context = padding;
    mark_heartbeat(heartbeat);
  }
  member_.env.transport.send(std::move(heartbeats));
}

void LinkWatch::count_echo(raft::NodeId peer) {
  if (padded_heartbeat_.silent.erase(peer) == 0 || --padded_heartbeat_.echoes_needed > 0) return;
  round_trip_ = std::exchange(padded_heartbeat_, {}).age;
  echoed_at_ = now_;
  if (round_trip_ >= slow_) slow_peer_ = peer;
}

void LinkWatch::report(Condition condition, Ticks delay, raft::NodeId peer, const char* detail) {
  member_.health.report(Fault::kSlowLink, condition,
                        {delay * member_.config.heartbeat_interval, peer, detail});
}

}  // namespace truss::server
