#include "members.h"

#include <algorithm>
#include <cmath>

#include "survey.h"
#include "units.h"

namespace truss::ui {
namespace {

bool explains_missed_survey(double round_trip_seconds) {
  constexpr int kRoundTrips = 3;  // for TCP, TLS and the request
  return std::chrono::duration<double>(kRoundTrips * round_trip_seconds) >= kReportTimeout;
}

}  // namespace

std::string display_name(const Member& member) {
  constexpr std::size_t kMaxBytes = 48;
  return member.name.empty() ? member.id : shortened(member.name, kMaxBytes);
}

std::string member_names(const Overview& now, const std::function<bool(const Member&)>& selected) {
  std::string out;
  for (const Member& m : now.members) {
    if (selected(m)) out += (out.empty() ? "" : ", ") + display_name(m);
  }
  return out;
}

bool responds(const Member& member) {
  return member.connected && member.status.state != "not_responding";
}

std::size_t quorum_size(const Overview& now) {
  return static_cast<std::size_t>(std::ranges::count(now.members, false, &Member::learner)) / 2 + 1;
}

std::optional<double> quota_use(const Member& member) {
  const std::uint64_t quota = member.status.quota_bytes.value_or(0);
  if (quota == 0 || !member.status.database_bytes) return std::nullopt;
  return static_cast<double>(*member.status.database_bytes) / static_cast<double>(quota);
}

std::string quota_use_text(double use) { return std::to_string(std::llround(use * 100)) + "%"; }

bool is_slow_round_trip(const Overview& now, double seconds) {
  constexpr double kSlowSeconds = 0.050;  // the threshold of `peerbench doctor`
  return seconds >=
         std::max(kSlowSeconds, std::chrono::duration<double>(now.heartbeat_interval).count());
}

std::optional<double> round_trip(const Member& from, const Member& to) {
  const auto found = from.round_trips.find(to.id);
  if (found == from.round_trips.end() || !responds(from) || !to.connected) return std::nullopt;
  if (!responds(to) && !explains_missed_survey(found->second)) return std::nullopt;
  return found->second;
}

std::optional<double> local_round_trip(const Overview& now, const Member& to) {
  const auto self = std::ranges::find(now.members, true, &Member::self);
  return self == now.members.end() ? std::nullopt : round_trip(*self, to);
}

}  // namespace truss::ui
