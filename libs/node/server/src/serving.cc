#include "truss/server/serving.h"

#include <algorithm>

#include "truss/cluster/member.h"
#include "truss/common/join.h"
#include "truss/common/log_text.h"

namespace truss::server {
namespace {

struct FaultWords {
  std::string_view name;
  std::string_view phrase;
};

/// In the order of `Fault`.
constexpr std::array<FaultWords, kFaults.size()> kFaultWords = {{
    {"divergence", "data that differs from the majority"},
    {"deleted_wal", "deleted WAL"},
    {"corruption", "corrupt data"},
    {"recovery", "recovery from lost or corrupt data"},
    {"disk_full", "full disk"},
    {"slow_wal", "slow WAL sync"},
    {"slow_database", "slow database disk"},
    {"cpu_starved", "CPU starvation"},
    {"slow_link", "slow link"},
    {"apply_backlog", "backlog of entries to apply"},
}};

const FaultWords& words_of(Fault fault) { return kFaultWords.at(static_cast<std::size_t>(fault)); }

bool is_failing(const ServingStatus& status, Fault fault) {
  return std::ranges::any_of(status.faults, [fault](const ActiveFault& active) {
    return active.fault == fault && active.condition == Condition::kFailing;
  });
}

}  // namespace

std::string_view fault_name(Fault fault) { return words_of(fault).name; }

bool is_merely_late(const ServingStatus& status) {
  return std::ranges::all_of(status.faults, [](const ActiveFault& active) {
    return is_delay_fault(active.fault) || active.condition != Condition::kFailing;
  });
}

bool is_isolated(const ServingStatus& status) { return is_failing(status, Fault::kDivergence); }

bool is_unhealthy(const ServingStatus& status) {
  return status.state == ServingState::kNotServing || is_failing(status, Fault::kDeletedWal);
}

std::string_view state_name(ServingState state) {
  if (state == ServingState::kServing) return "serving";
  return state == ServingState::kDegraded ? "degraded" : "not_serving";
}

std::string describe(const ActiveFault& fault) {
  const FaultDetails& evidence = fault.evidence;
  std::string text(words_of(fault.fault).phrase);
  if (evidence.peer != raft::kNoNode) text += " to member " + cluster::id_text(evidence.peer);
  std::string figures;
  if (evidence.delay > Duration{}) {
    const auto rounded = std::chrono::round<std::chrono::milliseconds>(evidence.delay);
    figures = "delay of " + duration_text(rounded);
  }
  if (!evidence.detail.empty()) figures += (figures.empty() ? "" : ", ") + evidence.detail;
  return figures.empty() ? text : text + " (" + figures + ")";
}

std::string describe(const ServingStatus& status) {
  if (status.faults.empty() && status.state == ServingState::kNotServing) {
    return "catching up after a fault";
  }
  return join_words(status.faults, "; ", [](const ActiveFault& fault) { return describe(fault); });
}

}  // namespace truss::server
