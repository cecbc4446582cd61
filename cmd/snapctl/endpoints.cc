#include "endpoints.h"

#include <algorithm>
#include <ostream>

#include "truss/common/join.h"
#include "truss/snaptool/cluster_choice.h"
#include "truss/tool/given.h"

namespace truss::snapctl {
namespace {

using snaptool::ClusterReport;

/// The reports for the last --endpoints, and for those before it.
struct GivenClusters {
  std::vector<ClusterReport> earlier;
  std::vector<ClusterReport> last;
};

bool has_several_addresses(const snaptool::Endpoint& endpoint) {
  return endpoint.address.find(',') != std::string::npos;
}

GivenClusters ask_given_clusters(const Session& session, snaptool::Endpoint endpoint,
                                 std::vector<tool::GivenValue> given) {
  if (given.empty()) given.push_back({"", endpoint.address});
  GivenClusters out;
  for (const tool::GivenValue& each : given) {
    endpoint.address = each.value;
    out.earlier.insert(out.earlier.end(), out.last.begin(), out.last.end());
    out.last = snaptool::report_clusters(session.files, session.clock, endpoint);
  }
  return out;
}

std::string chosen_addresses(const GivenClusters& given, const Warn& warn) {
  const snaptool::ClusterChoice choice = snaptool::choose_cluster(given.earlier, given.last);
  if (!choice.ignored.empty())
    warn("ignoring " + tool::printable(join_words(choice.ignored, ",")) +
         ", which is not known to be in the cluster of the last " +
         tool::given_values("--endpoints").back().spelling +
         "; list the members of one cluster in a single flag, separated by commas");
  return join_words(choice.used, ",");
}

/// A final --to replaces --endpoints, with which a script names its usual cluster.
std::vector<tool::GivenValue> without_replaced(std::vector<tool::GivenValue> given,
                                               const Warn& warn) {
  if (given.empty() || given.back().spelling != "--to") return given;
  std::vector<tool::GivenValue> out;
  for (const tool::GivenValue& each : given) {
    if (each.spelling == "--to")
      out.push_back(each);
    else
      warn("ignoring " + tool::printable(each.value) + ", because --to replaces " + each.spelling);
  }
  return out;
}

bool may_respond_later(const ClusterReport& report) {
  return report.error && (report.error->code == Code::kDeadlineExceeded ||
                          report.error->code == Code::kUnavailable);
}

}  // namespace

Warn warnings_to(tool::Console& console) {
  return [&console](const std::string& message) {
    console.err << "snapctl: warning: " << message << "\n";
  };
}

snaptool::Endpoint cluster_to_read(const Session& session, snaptool::Endpoint endpoint,
                                   const Warn& warn,
                                   const std::function<bool(const Error&)>& retry) {
  if (tool::given_values("--endpoints").size() < 2) return endpoint;
  while (true) {
    const GivenClusters given =
        ask_given_clusters(session, endpoint, tool::given_values("--endpoints"));
    const auto silent = std::ranges::find_if(given.last, may_respond_later);
    if (retry && silent != given.last.end() &&
        !snaptool::choose_cluster(given.earlier, given.last).identified && retry(*silent->error))
      continue;
    endpoint.address = chosen_addresses(given, warn);
    return endpoint;
  }
}

Result<snaptool::Endpoint> cluster_to_write(const Session& session, snaptool::Endpoint endpoint,
                                            const Warn& warn) {
  if (!has_several_addresses(endpoint)) return endpoint;
  const GivenClusters given = ask_given_clusters(
      session, endpoint, without_replaced(tool::given_values("--endpoints"), warn));
  std::vector<ClusterReport> targets = given.earlier;
  targets.insert(targets.end(), given.last.begin(), given.last.end());
  if (const std::string mixed = snaptool::describe_mixed_clusters(targets); !mixed.empty())
    return fail(Code::kFailedPrecondition,
                mixed + "; give only the endpoints of the cluster that is to receive the keys");
  endpoint.address = chosen_addresses(given, warn);
  // A server that returns after this check may belong to any cluster.
  std::vector<std::string> checked = split(endpoint.address, ',');
  for (const ClusterReport& report : targets) {
    if (may_respond_later(report)) std::erase(checked, report.address);
  }
  if (!checked.empty()) endpoint.address = join_words(checked, ",");
  return endpoint;
}

Result<snaptool::Endpoint> endpoint_to_read(const Session& session, snaptool::Endpoint endpoint,
                                            const std::string& key) {
  if (has_several_addresses(endpoint)) {
    const std::string mixed = snaptool::describe_mixed_clusters(
        snaptool::report_clusters(session.files, session.clock, endpoint));
    if (!mixed.empty())
      return fail(Code::kFailedPrecondition,
                  mixed + "; give only the endpoints of the cluster that you want to read");
  }
  if (!session.member.serializable()) endpoint.quorum_key = key;
  return endpoint;
}

}  // namespace truss::snapctl
