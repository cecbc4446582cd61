#include "upkeep/divergence_response.h"

#include <algorithm>
#include <utility>

#include "truss/cluster/revision_bump.h"
#include "truss/recovery/peer_poll.h"
#include "upkeep/corrupt_alarm.h"

namespace truss::server {

bool DivergenceResponse::act(const std::vector<MemberData>& members, std::int64_t revision) {
  const MajorityVerdict verdict = judge_members(members);
  if (verdict.is_split) raise_alarm(revision);
  bool has_difference = verdict.is_split;
  for (const MemberData& data : members) {
    if (!data.report) continue;
    const bool differs = std::ranges::count(verdict.differing, data.member) > 0;
    const bool agrees = std::ranges::count(verdict.agreeing, data.member) > 0;
    if (differs || (agrees && data.report->is_isolated)) tell(*data.report, differs, revision);
    has_difference |= differs || data.report->is_isolated;
  }
  return has_difference;
}

void DivergenceResponse::tell(const DataReport& report, bool differs, std::int64_t revision) {
  const DataVerdict verdict{member_.id, report.serial, differs, revision};
  if (report.member == member_.id) return isolation_.accept(verdict);
  if (!report.is_isolated) {
    member_.logger().error(
        "a member's data differs from that of an identical majority; telling it to stop serving "
        "until it is replaced (see docs/guides/troubleshooting.md)",
        {{"member-id", id_text(report.member)}, {"revision", revision}});
  }
  std::vector<Member> told = member_.other_members();
  std::erase_if(told, [&](const Member& other) { return other.id != report.member; });
  PeerPoll<std::string>::begin(
      std::move(told),
      [&queries = member_.env.queries,
       request = ExtensionRequest{member_.cluster, kDataVerdictExtension, verdict.encode()},
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.call_extension(url, request, timeout, std::move(answer));
      },
      [](const std::vector<Result<std::string>>&) {});
}

void DivergenceResponse::raise_alarm(std::int64_t revision) {
  const std::vector<AlarmMember> alarms = maintenance_.alarms();
  if (std::ranges::count(alarms, AlarmType::kCorrupt, &AlarmMember::alarm) > 0) return;
  member_.logger().error(
      std::string(
          "the voters have different data, and no majority is identical; raising the CORRUPT "
          "alarm; stop all members, start the one to keep with --force-new-cluster ") +
          cluster::kRevisionBumpFlags +
          ", disarm the alarm, move the other data directories aside, and add those members again "
          "(see docs/guides/troubleshooting.md)",
      {{"revision", revision}});
  propose_corrupt_alarm(proposer_, raft::kNoNode);
}

}  // namespace truss::server
