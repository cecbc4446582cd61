#include "endpoints/probes.h"

#include <algorithm>
#include <string>
#include <vector>

#include "calls/drain_policy.h"
#include "truss/api/http_text.h"
#include "truss/mvcc/store.h"

namespace truss::api {
namespace {

// What a check found: empty, or the failure.
using Verdict = std::string;

Verdict data_corruption(const Context& context) {
  const auto alarms = context.server.maintenance().alarms();
  const bool corrupt = std::any_of(alarms.begin(), alarms.end(), [](const auto& alarm) {
    return alarm.alarm == server::AlarmType::kCorrupt;
  });
  return corrupt ? "alarm activated: CORRUPT" : "";
}

Verdict serializable_read(const Context& context) {
  mvcc::RangeRequest request;
  request.key = ByteView("\0", 1);
  request.limit = 1;
  request.keys_only = true;
  const auto result = context.server.store().range(request);
  return result ? "" : result.error().message;
}

Verdict non_learner(const Context& context) {
  return context.is_learner() ? "not supported for learner" : "";
}

// One request: its checks in order, at most one of them waiting for the cluster.
class Probe : public std::enable_shared_from_this<Probe> {
 public:
  Probe(Context& context, HealthLog& log, const net::HttpRequest& request, net::HttpReply reply)
      : context_(context),
        log_(log),
        reply_(std::move(reply)),
        excluded_(request.query_values("exclude")),
        verbose_(request.query.find("verbose") != std::string::npos),
        type_(request.path.starts_with("/livez") ? "livez" : "readyz") {
    checks_ = request.path.starts_with("/livez")
                  ? std::vector<std::string>{"serializable_read"}
                  : std::vector<std::string>{"data_corruption", "serializable_read",
                                             "linearizable_read", "non_learner"};
    select(request.path);
  }

  void run() {
    if (type_ == "readyz" && !checks_.empty() && fails_as_not_serving()) return answer();
    if (checks_.empty()) return http_error(reply_, 404, "404 page not found");
    next();
  }

 private:
  // The other checks are skipped then, because they could wait for the member's disk. etcd has no
  // such check, so it is listed only when it fails.
  bool fails_as_not_serving() {
    if (!whole_ || std::ranges::find(excluded_, "serving") != excluded_.end()) return false;
    const server::ServingStatus status = context_.server.maintenance().status().serving;
    if (!server::is_unhealthy(status)) return false;
    checks_ = {"serving"};
    record(not_serving_text(status));
    return true;
  }

  // `/readyz/NAME` runs that check alone.
  void select(const std::string& path) {
    const auto slash = path.find('/', 1);
    if (slash == std::string::npos) return;
    whole_ = false;
    const std::string name = path.substr(slash + 1);
    std::erase_if(checks_, [&](const auto& check) { return check != name; });
  }

  void next() {
    while (at_ < checks_.size()) {
      const std::string& name = checks_[at_];
      if (std::find(excluded_.begin(), excluded_.end(), name) != excluded_.end()) {
        lines_ += "[+]" + name + " excluded: ok\n";
        ++at_;
        continue;
      }
      if (name == "linearizable_read") return wait_for_quorum();
      record(name == "data_corruption"     ? data_corruption(context_)
             : name == "serializable_read" ? serializable_read(context_)
                                           : non_learner(context_));
    }
    answer();
  }

  void wait_for_quorum() {
    context_.server.kv().linearizable_read_notify([self = shared_from_this()](Result<> ready) {
      self->record(ready ? "" : ready.error().message);
      self->next();
    });
  }

  void record(const Verdict& verdict) {
    const std::string& name = checks_[at_++];
    context_.observed.count_check(type_, name, verdict.empty());
    if (verdict.empty()) {
      lines_ += "[+]" + name + " ok\n";
    } else {
      lines_ += "[-]" + name + " failed: " + verdict + "\n";
      failed_ = true;
    }
  }

  void answer() {
    if (failed_) log_.probe_failed("/" + type_, lines_);
    if (failed_) return http_error(reply_, 503, lines_);
    http_error(reply_, 200, (verbose_ ? lines_ : "") + "ok");
  }

  Context& context_;
  HealthLog& log_;
  net::HttpReply reply_;
  std::vector<std::string> excluded_;
  bool verbose_;
  const std::string type_;
  std::vector<std::string> checks_;
  std::size_t at_ = 0;
  std::string lines_;
  bool whole_ = true;  // no single check was selected
  bool failed_ = false;
};

}  // namespace

void run_probe(Context& context, HealthLog& log, const net::HttpRequest& request,
               net::HttpReply reply) {
  std::make_shared<Probe>(context, log, request, std::move(reply))->run();
}

}  // namespace truss::api
