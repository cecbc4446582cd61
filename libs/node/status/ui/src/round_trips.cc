#include "round_trips.h"

#include <algorithm>
#include <numeric>

namespace truss::ui {

void RoundTrips::observe(MonoTime now, const std::vector<cluster::PeerMetrics>& peers) {
  std::map<raft::NodeId, Probes> next;
  for (const cluster::PeerMetrics& peer : peers) {
    const DurationCounts::Sample& all = peer.round_trips;
    const Probes before = peers_[peer.peer];
    Probes after{std::reduce(all.counts.begin(), all.counts.end()), all.sum_seconds, 0, {}, now};
    if (after.count > before.count) {
      after.latest_seconds = (after.sum_seconds - before.sum_seconds) /
                             static_cast<double>(after.count - before.count);
      if (before.count > 0)
        after.confirmed_seconds = std::min(before.latest_seconds, after.latest_seconds);
    }
    next[peer.peer] = after.count == before.count ? before : after;
  }
  peers_ = std::move(next);
}

std::optional<double> RoundTrips::latest(raft::NodeId peer, MonoTime now) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || now - found->second.seen > kMaxAge) return std::nullopt;
  return found->second.confirmed_seconds;
}

}  // namespace truss::ui
