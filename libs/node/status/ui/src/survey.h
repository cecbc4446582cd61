#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/clock.h"
#include "truss/net/http_client.h"
#include "truss/top/report.h"

namespace truss::ui {

/// The route of the peer port that returns a top::MemberReport.
inline constexpr std::string_view kMemberReportPath = "/members/report";
/// How long a survey waits for a report, for all peer URLs of a member together.
inline constexpr Duration kReportTimeout = std::chrono::milliseconds(1500);

/// Asks the other members about themselves. An etcd member has no report, so the survey makes one
/// from its /version and, if its client port allows it, its /metrics.
///
/// Thread: one, on which `Fetch` must also run its callback.
class Survey {
 public:
  using Fetch = std::function<void(net::HttpCall, net::HttpClient::Done)>;
  using Done = std::function<void(std::vector<top::MemberReport>)>;

  struct Target {
    std::string id;  ///< hexadecimal
    std::vector<std::string> peer_urls;
    std::vector<std::string> client_urls;
  };

  /// `clock` is borrowed. `cluster` is the cluster ID in hexadecimal.
  Survey(const Clock& clock, std::string cluster, Fetch fetch)
      : clock_(clock), cluster_(std::move(cluster)), fetch_(std::move(fetch)) {}

  /// Calls `done` once, within 2.5 seconds, with the reports of the targets that responded.
  void run(const std::vector<Target>& targets, Done done);

 private:
  struct Round;
  using RoundPtr = std::shared_ptr<Round>;
  using Handler = std::function<void(const Result<net::HttpResponse>&)>;

  void get(const RoundPtr& round, std::string url, Duration timeout, Handler handler);
  /// `attempt` is the number of the target's peer URLs that have failed in this round.
  void ask(const RoundPtr& round, const Target& target, std::size_t attempt);
  void ask_etcd(const RoundPtr& round, const Target& target, const std::string& url);
  void request_metrics(const RoundPtr& round, const Target& target);

  const Clock& clock_;
  const std::string cluster_;
  const Fetch fetch_;
  /// The number of failed requests for a report, by ID. It selects the peer URL to try next.
  std::map<std::string, std::size_t> failures_;
  /// When to try a member's /metrics again, by ID. The member may log every rejected connection.
  std::map<std::string, MonoTime> next_scrape_;
};

}  // namespace truss::ui
