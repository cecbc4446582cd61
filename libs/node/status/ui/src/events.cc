#include "events.h"

#include <algorithm>

namespace truss::ui {
namespace {

// Whether the event is about the member that reports it, rather than about the cluster.
bool concerns_reporter(const top::Event& event) {
  return event.kind == "start" || event.kind == "fault" || event.kind == "repair";
}

}  // namespace

void EventLog::observe(Observation now) {
  if (now.last_repair != last_.last_repair && now.last_repair != 0)
    add(now.last_repair, "repair", now.self + " repaired its database or WAL.");
  if (!started_) add(now.time, "start", now.self + " started.");
  started_ = true;
  compare_connections(now);
  compare_faults(now);
  compare_leaders(now);
  // During startup, the member replays old changes, which are not events.
  if (!last_.starting) {
    compare_members(now);
    compare_alarms(now);
  }
  last_ = std::move(now);
}

std::optional<top::Outage> EventLog::outage(const std::string& id) const {
  const auto found = outages_.find(id);
  if (found == outages_.end()) return std::nullopt;
  return found->second;
}

void EventLog::add(std::int64_t time, const char* kind, std::string text) {
  events_.push_back({time, kind, std::move(text)});
  if (events_.size() > kMaxEvents) events_.pop_front();
}

void EventLog::compare_leaders(const Observation& now) {
  if (now.leader.empty()) {
    if (!last_.leader.empty()) add(now.time, "election", now.self + " lost its leader.");
    return;
  }
  const std::string term = " the leader in term " + std::to_string(now.term) + ".";
  if (last_.starting) {
    // The election may be long past, and the leader's name is known only after the start.
    if (!now.starting) add(now.time, "election", now.leader + " is" + term);
  } else if (last_.leader.empty() || now.term != last_.term) {
    add(now.time, "election", now.leader + " became" + term);
  }
}

void EventLog::compare_members(const Observation& now) {
  for (const auto& [id, member] : now.members) {
    const auto before = last_.members.find(id);
    if (before == last_.members.end()) {
      add(now.time, "membership",
          member.name + " was added as a " + (member.learner ? "learner." : "voting member."));
    } else if (before->second.learner && !member.learner) {
      add(now.time, "membership", member.name + " was promoted to a voting member.");
    } else if (before->second.peer_urls != member.peer_urls) {
      add(now.time, "membership", "The peer URLs of " + member.name + " were changed.");
    }
  }
  for (const auto& [id, member] : last_.members) {
    if (!now.members.contains(id)) add(now.time, "membership", member.name + " was removed.");
  }
}

/// An outage is exact if this member saw the connection fail. Only then is its end an event.
void EventLog::compare_connections(const Observation& now) {
  std::map<std::string, top::Outage> outages;
  for (const auto& [id, member] : now.members) {
    const auto known = outage(id);
    if (member.connected) {
      if (known && known->exact)
        add(now.time, "connection", now.self + " reached " + member.name + " again.");
      continue;
    }
    const bool was_connected = !known && last_.members.contains(id);
    if (was_connected)
      add(now.time, "connection", now.self + " lost its connection to " + member.name + ".");
    outages[id] = known.value_or(top::Outage{now.time, was_connected});
  }
  outages_ = std::move(outages);
}

void EventLog::compare_alarms(const Observation& now) {
  for (const std::string& alarm : now.alarms) {
    if (!last_.alarms.contains(alarm)) add(now.time, "alarm", "The " + alarm + " was raised.");
  }
  for (const std::string& alarm : last_.alarms) {
    if (!now.alarms.contains(alarm)) add(now.time, "alarm", "The " + alarm + " was disarmed.");
  }
}

void EventLog::compare_faults(const Observation& now) {
  for (const auto& [name, description] : now.faults) {
    if (!last_.faults.contains(name))
      add(now.time, "fault", now.self + " has a local fault: " + description + ".");
  }
  for (const auto& [name, description] : last_.faults) {
    if (!now.faults.contains(name))
      add(now.time, "fault", "A local fault of " + now.self + " ended: " + description + ".");
  }
  if (now.turns_clients_away == last_.turns_clients_away) return;
  add(now.time, "fault",
      now.self +
          (now.turns_clients_away ? " began to turn clients away." : " serves clients again."));
}

/// Every member sees the events that concern the cluster. They are therefore taken from `own`, and
/// for the time before its start from the member that has run longest.
std::vector<top::Event> merge_events(const top::MemberReport& own,
                                     const std::vector<top::MemberReport>& others) {
  const top::MemberReport* oldest = &own;
  for (const top::MemberReport& other : others) {
    if (!other.events.empty() && other.started < oldest->started) oldest = &other;
  }
  std::vector<top::Event> out;
  for (const top::MemberReport& other : others) {
    for (const top::Event& event : other.events) {
      if (concerns_reporter(event) || (&other == oldest && event.time < own.started))
        out.push_back(event);
    }
  }
  out.insert(out.end(), own.events.begin(), own.events.end());
  std::stable_sort(out.begin(), out.end(),
                   [](const top::Event& a, const top::Event& b) { return a.time < b.time; });
  std::ranges::reverse(out);
  if (out.size() > EventLog::kMaxEvents) out.resize(EventLog::kMaxEvents);
  return out;
}

}  // namespace truss::ui
