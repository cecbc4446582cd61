#include "network_findings.h"

#include <algorithm>
#include <optional>

#include "addresses.h"
#include "members.h"
#include "truss/common/log_text.h"

namespace truss::ui {
namespace {

struct Link {
  const Member* first;
  const Member* second;
  std::optional<double> seconds;
  bool slow;

  std::string name() const { return display_name(*first) + " to " + display_name(*second); }
};

Link link_between(const Overview& now, const Member& first, const Member& second) {
  const std::optional<double> seconds =
      std::max({round_trip(first, second), round_trip(second, first)});
  return {&first, &second, seconds, seconds && is_slow_round_trip(now, *seconds)};
}

/// Whether the member responds to the survey, or has a link that may be too slow for the survey.
bool is_running(const Overview& now, const Member& member) {
  return responds(member) || std::ranges::any_of(now.members, [&](const Member& other) {
           return round_trip(other, member).has_value();
         });
}

std::vector<Link> all_links(const Overview& now) {
  std::vector<Link> out;
  for (auto first = now.members.begin(); first != now.members.end(); ++first) {
    for (auto second = first + 1; second != now.members.end(); ++second) {
      if (is_running(now, *first) && is_running(now, *second))
        out.push_back(link_between(now, *first, *second));
    }
  }
  return out;
}

/// Counts the links of one member to the other voters that are running.
struct VoterLinks {
  std::size_t fast = 0;
  std::size_t slow = 0;
  std::size_t unknown = 0;
};

VoterLinks voter_links(const Overview& now, const Member& member) {
  VoterLinks out;
  for (const Member& other : now.members) {
    if (&other == &member || other.learner || !is_running(now, other)) continue;
    const Link link = link_between(now, member, other);
    ++(link.slow ? out.slow : link.seconds ? out.fast : out.unknown);
  }
  return out;
}

bool needs_slow_link_for_quorum(const Overview& now, const Member& member) {
  const VoterLinks links = voter_links(now, member);
  return links.slow > 0 && 1 + links.fast + links.unknown < quorum_size(now);
}

/// Returns the healthy voter with the most fast links among those that need no slow link for a
/// quorum, or null if there is none. It must have responded to the survey, because it may have
/// stopped since its latest probe.
const Member* better_leader(const Overview& now) {
  const Member* best = nullptr;
  for (const Member& m : now.members) {
    if (m.learner || !responds(m) || !m.status.faults.empty() || needs_slow_link_for_quorum(now, m))
      continue;
    if (best == nullptr || voter_links(now, m).fast > voter_links(now, *best).fast) best = &m;
  }
  return best;
}

}  // namespace

void add_slow_links(const Overview& now, std::vector<Finding>& out) {
  std::string slow;
  for (const Link& link : all_links(now)) {
    if (link.slow)
      slow += (slow.empty() ? "" : ", ") + link.name() + " (" +
              seconds_text(link.seconds.value_or(0)) + ")";
  }
  if (slow.empty()) return;
  Finding found{Finding::Severity::kNotice,
                "Slow network links: " + slow,
                "The round trips of the two latest probes took at least this long.",
                "Check the network and the CPU load of these members. If the delay is normal, set "
                "--heartbeat-interval to 1.5 times the "
                "round-trip time, and --election-timeout to 10 times the heartbeat interval.",
                {network_doctor(now)}};
  const auto leader = std::ranges::find(now.members, true, &Member::leader);
  if (leader != now.members.end() && needs_slow_link_for_quorum(now, *leader)) {
    found.severity = Finding::Severity::kDanger;
    found.why += " The leader " + display_name(*leader) +
                 " is behind a slow link, so every write waits for that link.";
    if (const Member* successor = better_leader(now)) {
      found.advice.insert(
          0, "If the delay lasts, move the leadership to " + display_name(*successor) + ". ");
      found.commands.insert(found.commands.begin(), move_leader_command(now, *successor));
    }
  }
  out.push_back(std::move(found));
}

std::string unmeasured_links(const Overview& now) {
  std::string out;
  for (const Link& link : all_links(now)) {
    if (!link.seconds) out += (out.empty() ? "" : ", ") + link.name();
  }
  return out;
}

}  // namespace truss::ui
