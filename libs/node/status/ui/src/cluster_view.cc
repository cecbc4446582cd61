#include "cluster_view.h"

#include <algorithm>

#include "events.h"
#include "truss/common/visible_text.h"
#include "truss/top/text.h"

namespace truss::ui {
namespace {

double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

top::Usage usage_of(const api::Usage& usage) {
  const auto microseconds = [](Duration time) {
    return static_cast<std::uint64_t>(time / std::chrono::microseconds(1));
  };
  return {.requests = usage.requests(),
          .reads = usage.reads,
          .writes = usage.writes,
          .watch_requests = usage.watch_requests,
          .lease_requests = usage.lease_requests,
          .other_requests = usage.other_requests,
          .failed = usage.failed,
          .bytes_in = usage.bytes_in,
          .bytes_out = usage.bytes_out,
          .keys_scanned = usage.keys_scanned,
          .watches = usage.watches,
          .open_watches = usage.open_watches,
          .events = usage.events,
          .leases = usage.leases,
          .connections = usage.connections,
          .server_time_us = microseconds(usage.server_time),
          .throttled_us = microseconds(usage.throttled),
          .load = usage.load()};
}

top::Window window_of(const api::UsageWindow& window) {
  top::Window out{in_seconds(window.span), usage_of(window.total)};
  for (const api::ClientUsage& client : window.clients) {
    out.clients.push_back({{visible_text(client.user), visible_text(client.certificate),
                            visible_text(client.address), visible_text(client.user_agent)},
                           usage_of(client.usage)});
  }
  for (const api::PrefixUsage& prefix : window.prefixes)
    out.prefixes.push_back({visible_text(prefix.prefix), usage_of(prefix.usage)});
  out.prefixes = top::fit_prefixes(std::move(out.prefixes), top::kMaxEntries);
  return out;
}

top::Minute minute_of(const api::MinuteUsage& minute) {
  const double seconds = std::max(in_seconds(minute.span), 1.0);
  const auto rate = [&](std::uint64_t amount) { return static_cast<double>(amount) / seconds; };
  return {rate(minute.total.requests()), rate(minute.total.bytes_in), rate(minute.total.bytes_out),
          in_seconds(minute.latency_p50), in_seconds(minute.latency_p99)};
}

/// Replaces `best` if `other` knows the start of the outage better. An exact start, which a member
/// has observed, is best. Otherwise the earliest time wins.
void take_better_outage(const top::Outage& other, std::optional<top::Outage>& best) {
  if (best && (best->exact || (!other.exact && other.since >= best->since))) return;
  best = other;
}

/// Adds what the member of `report` knows about `member`.
void add_peer_view(const top::MemberReport& report, Member& member) {
  const auto view = std::ranges::find(report.peers, member.id, &top::PeerView::id);
  if (view == report.peers.end()) return;
  if (view->lag) member.lag = std::max(member.lag.value_or(0), *view->lag);
  if (!view->lag_reason.empty()) member.lag_reason = view->lag_reason;
  if (view->down && !member.connected) take_better_outage(*view->down, member.status.down);
}

/// `committed` is an index that the cluster had committed before the member made its report.
void add_own_report(const top::MemberReport& report, std::uint64_t committed, Member& member) {
  member.status = report.status;
  member.client_pages = report.client_pages;
  member.metrics_pages = report.metrics_pages;
  for (const top::PeerView& view : report.peers) {
    if (view.round_trip_seconds) member.round_trips[view.id] = *view.round_trip_seconds;
  }
  if (report.applied) member.lag = committed - std::min(committed, *report.applied);
}

/// Fills in the status and the lag of one member, first from its own report and then from what the
/// other members know about it. The lag of this member is measured against the highest index that
/// any peer has reported.
void add_member(const top::MemberReport& own, const PeerReports& peers, Member& member) {
  const auto report = std::ranges::find(peers.reports, member.id, &top::MemberReport::id);
  if (member.self) {
    std::uint64_t committed = peers.committed;
    bool has_peer_index = false;
    for (const top::MemberReport& other : peers.reports) {
      committed = std::max({committed, other.committed, other.applied.value_or(0)});
      has_peer_index |= other.applied.has_value();
    }
    add_own_report(own, committed, member);
    // A follower's own commit index does not show how far ahead the leader is.
    if (!has_peer_index && !member.leader) member.lag.reset();
  } else if (member.connected && report != peers.reports.end()) {
    add_own_report(*report, peers.committed, member);
  } else {
    member.status.state = member.connected ? "not_responding" : "unreachable";
  }
  add_peer_view(own, member);
  for (const top::MemberReport& other : peers.reports) add_peer_view(other, member);
  if (member.leader && member.connected) member.lag = member.lag.value_or(0);
}

/// The members' windows differ in length, so the cluster's amounts do not give its rates.
TrafficRates traffic_of(const std::vector<top::Load>& loads) {
  TrafficRates sum;
  for (const top::Load& load : loads) {
    const top::Window& minute = load.last_minute;
    sum.requests += top::per_second(minute.total.requests, minute);
    sum.bytes_in += top::per_second(minute.total.bytes_in, minute);
    sum.bytes_out += top::per_second(minute.total.bytes_out, minute);
  }
  return sum;
}

/// The membership says who is a learner. An unreachable voter may be stopped, or lead a partition.
const char* role_name(const Member& member) {
  if (member.learner) return "learner";
  if (!member.connected) return "unknown";
  return member.leader ? "leader" : "follower";
}

}  // namespace

top::Load load_of(const api::UsageReport& usage) {
  top::Load out{window_of(usage.last_seconds), window_of(usage.last_minute),
                window_of(usage.last_hour)};
  for (const api::MinuteUsage& minute : usage.minutes) out.minutes.push_back(minute_of(minute));
  return out;
}

void add_cluster(const top::MemberReport& own, const PeerReports& peers, top::Names names,
                 Overview& now) {
  for (Member& member : now.members) add_member(own, peers, member);
  // Lag is the distance to the leader.
  if (std::ranges::none_of(now.members, &Member::leader)) {
    for (Member& member : now.members) member.lag.reset();
  }
  std::vector<top::Load> loads = {own.load};
  for (const top::MemberReport& report : peers.reports) loads.push_back(report.load);
  now.load = top::combine(loads);
  now.traffic = traffic_of(loads);
  now.noisy = top::find_noisy(now.load, names);
  now.events = merge_events(own, peers.reports);
  now.names_hidden = names == top::Names::kHidden;
  if (!now.names_hidden) return;
  for (top::Window* window : {&now.load.recent, &now.load.last_minute, &now.load.last_hour}) {
    window->clients.clear();
    window->prefixes.clear();
  }
}

top::Report report_of(const Overview& now) {
  top::Report out{.cluster = now.cluster,
                  .reported_by = now.self,
                  .time = now.wall_time.time_since_epoch() / std::chrono::seconds(1),
                  .noisy = now.noisy,
                  .names_hidden = now.names_hidden ? kHowToSeeNames : "",
                  .load = now.load,
                  .events = now.events};
  for (const Member& m : now.members) {
    out.members.push_back({m.id, m.name, role_name(m), m.lag, m.status});
  }
  return out;
}

}  // namespace truss::ui
