#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/top/report.h"

namespace truss::ui {

/// What one member knows at one moment, as far as its changes are events.
struct Observation {
  struct Member {
    std::string name{};  ///< the ID if the member has never started
    bool learner = false;
    bool connected = true;
    std::vector<std::string> peer_urls{};
  };

  std::int64_t time = 0;  ///< seconds since the Unix epoch
  /// The member is replaying its log or catching up, so the changes that it applies are old.
  bool starting = false;
  std::string self{};    ///< the name of the observing member
  std::string leader{};  ///< the leader's name; empty if there is no leader
  std::uint64_t term = 0;
  std::map<std::string, Member> members{};      ///< by ID
  std::set<std::string> alarms{};               ///< `NOSPACE alarm of s2`
  std::map<std::string, std::string> faults{};  ///< the description of each fault, by its name
  bool turns_clients_away = false;
  std::int64_t last_repair = 0;  ///< seconds since the Unix epoch; 0 if there was none
};

/// Derives events from successive observations, and keeps the newest kMaxEvents of them.
class EventLog {
 public:
  static constexpr std::size_t kMaxEvents = 50;

  void observe(Observation now);
  /// Returns the events, oldest first.
  std::vector<top::Event> events() const { return {events_.begin(), events_.end()}; }
  /// Returns since when the member with this ID has been unreachable, if it is.
  std::optional<top::Outage> outage(const std::string& id) const;

 private:
  void add(std::int64_t time, const char* kind, std::string text);
  void compare_leaders(const Observation& now);
  void compare_members(const Observation& now);
  void compare_connections(const Observation& now);
  void compare_alarms(const Observation& now);
  void compare_faults(const Observation& now);

  Observation last_{.starting = true};
  bool started_ = false;
  std::map<std::string, top::Outage> outages_;
  std::deque<top::Event> events_;
};

/// Returns the newest EventLog::kMaxEvents events of a cluster, newest first. Every member sees the
/// events that concern the cluster, so these come from `own`, and for the time before its start
/// from the member that has run longest.
std::vector<top::Event> merge_events(const top::MemberReport& own,
                                     const std::vector<top::MemberReport>& others);

}  // namespace truss::ui
