// One Round queries all targets concurrently. ask() requests a member's report from each of its
// peer URLs in turn. After a 404, ask_etcd() builds a partial report from three other
// requests: /version, a route that tells Truss from etcd, and /metrics.

#include "survey.h"

#include <algorithm>
#include <optional>

#include "truss/common/metrics_reader.h"
#include "truss/common/url.h"
#include "truss/peer/bodies.h"
#include "truss/top/json.h"

namespace truss::ui {
namespace {

constexpr Duration kFollowUpTimeout = std::chrono::seconds(1);
constexpr Duration kScrapeRetry = std::chrono::minutes(1);

bool has_status(const Result<net::HttpResponse>& response, int status) {
  return response && response->status == status;
}

/// Returns the value of a series that is a count.
std::optional<std::uint64_t> metric_value(const MetricsReader& metrics, const std::string& series) {
  const double value = metrics.sum(series).value_or(-1);
  if (value < 0 || value >= 1e18) return std::nullopt;
  return static_cast<std::uint64_t>(value);
}

}  // namespace

struct Survey::Round {
  /// Ends one request, and the round if it was the last.
  void leave() {
    if (--pending > 0) return;
    std::vector<top::MemberReport> out;
    for (auto& [id, report] : reports) {
      // An empty state means that the member has responded to neither the report request nor
      // /version.
      if (report.status.state.empty()) continue;
      report.id = id;
      out.push_back(std::move(report));
    }
    done(std::move(out));
  }

  Done done;
  std::size_t pending = 1;  ///< open requests, and one for run()
  std::map<std::string, top::MemberReport> reports;
};

void Survey::run(const std::vector<Target>& targets, Done done) {
  std::erase_if(next_scrape_, [&](const auto& entry) { return entry.second <= clock_.now(); });
  std::erase_if(failures_, [&](const auto& entry) {
    return std::ranges::count(targets, entry.first, &Target::id) == 0;
  });
  const auto round = std::make_shared<Round>();
  round->done = std::move(done);
  for (const Target& target : targets) ask(round, target, 0);
  round->leave();
}

void Survey::get(const RoundPtr& round, std::string url, Duration timeout, Handler handler) {
  net::HttpCall call;
  call.url = std::move(url);
  call.headers = {{"X-Etcd-Cluster-Id", cluster_}};
  call.times.whole = timeout;
  ++round->pending;
  fetch_(std::move(call),
         [round, handler = std::move(handler)](const Result<net::HttpResponse>& response) {
           handler(response);
           round->leave();
         });
}

void Survey::ask(const RoundPtr& round, const Target& target, std::size_t attempt) {
  if (attempt == target.peer_urls.size()) return;
  // The failure count outlives the round, so the next round starts with the URL that worked.
  const std::string& url = target.peer_urls[failures_[target.id] % target.peer_urls.size()];
  get(round, url + std::string(kMemberReportPath),
      kReportTimeout / static_cast<std::int64_t>(target.peer_urls.size()),
      [this, round, target, url, attempt](const Result<net::HttpResponse>& response) {
        if (has_status(response, 404)) return ask_etcd(round, target, url);
        if (has_status(response, 200)) {
          auto report = top::parse_member_report(response->body);
          if (report && report->id == target.id) {
            round->reports[target.id] = *std::move(report);
            return;
          }
        }
        ++failures_[target.id];
        ask(round, target, attempt + 1);
      });
}

void Survey::ask_etcd(const RoundPtr& round, const Target& target, const std::string& url) {
  top::MemberStatus* const status = &round->reports[target.id].status;
  get(round, url + "/version", kFollowUpTimeout, [status](const auto& response) {
    if (!has_status(response, 200)) return;
    const auto versions = peer::parse_versions(response->body);
    if (!versions) return;
    status->software = "etcd";
    status->etcd_version = versions->server;
    status->state = "running";
  });
  request_metrics(round, target);
}

/// Reads the database size, the quota and the applied index from the member's /metrics. After a
/// failure, the member is skipped until its time in `next_scrape_`.
void Survey::request_metrics(const RoundPtr& round, const Target& target) {
  const auto url = std::ranges::find_if(
      target.client_urls, [](const std::string& one) { return split_url(one).is_http(); });
  if (url == target.client_urls.end() || next_scrape_.contains(target.id)) return;
  top::MemberReport* const report = &round->reports[target.id];
  get(round, *url + "/metrics", kFollowUpTimeout,
      [this, report, id = target.id](const Result<net::HttpResponse>& response) {
        const MetricsReader metrics(has_status(response, 200) ? response->body : "");
        // A client URL such as localhost can lead to another member.
        if (!metric_value(metrics, "etcd_server_id{server_id=\"" + id + "\"}")) {
          next_scrape_[id] = clock_.now() + kScrapeRetry;
          return;
        }
        report->status.database_bytes = metric_value(metrics, "etcd_mvcc_db_total_size_in_bytes");
        const auto quota = metric_value(metrics, "etcd_server_quota_backend_bytes");
        if (quota > 0) report->status.quota_bytes = quota;
        report->applied = metric_value(metrics, "etcd_server_proposals_applied_total");
        // An etcd member that has applied nothing since its start reports 0.
        if (report->applied == 0) report->applied.reset();
      });
}

}  // namespace truss::ui
