#include "feature_gates.h"

#include <algorithm>

#include "go_args.h"
#include "settings.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"

namespace truss::member {
namespace {

using enum server::CompatLevel;

struct Gate {
  std::string_view name;
  bool by_default = false;
  bool alpha = true;
  std::string_view old_flag = {};  ///< the experimental flag that it was before 3.6
  server::CompatLevel first = k36;
};
constexpr Gate kGates[] = {
    {"CompactHashCheck", false, true, "experimental-compact-hash-check-enabled"},
    {"FastLeaseKeepAlive", true, false, {}, k37},
    {"InitialCorruptCheck", false, true, "experimental-initial-corrupt-check"},
    {"LeaseCheckpoint", false, true, "experimental-enable-lease-checkpoint"},
    {"LeaseCheckpointPersist", false, true, "experimental-enable-lease-checkpoint-persist"},
    {"NonBlockingDefrag", true, false, {}, k38},  // Truss always serves while it defragments.
    {"PriorityRequest", false, true, {}, k37},
    {"SetMemberLocalAddr", false, true},
    {"StopGRPCServiceOnDefrag", false, true, "experimental-stop-grpc-service-on-defrag"},
    {"TxnModeWriteWithSharedBuffer", true, false, "experimental-txn-mode-write-with-shared-buffer"},
};

bool is_known(std::string_view name, server::CompatLevel level) {
  if (name == "AllAlpha" || name == "AllBeta") return true;
  return std::any_of(std::begin(kGates), std::end(kGates),
                     [&](const Gate& gate) { return gate.name == name && gate.first <= level; });
}

std::string assignment(const Gate& gate, bool value) {
  return "--feature-gates=" + std::string(gate.name) + "=" + (value ? "true" : "false");
}

Result<> take_old_flag(const Settings& settings, const Gate& gate, FeatureGates& gates) {
  if (gate.old_flag.empty() || !settings.given(gate.old_flag)) return {};
  const bool value = settings.flag(gate.old_flag);
  const auto given = gates.given().find(gate.name);
  if (given != gates.given().end()) {
    const std::string flag(gate.old_flag);
    const std::string instead = assignment(gate, given->second);
    return refused("cannot specify both flags: --" + flag + "=" + (value ? "true" : "false") +
                   " and " + instead + " at the same time, please just use " + instead);
  }
  gates.set(std::string(gate.name), value);
  return {};
}

}  // namespace

bool FeatureGates::on(std::string_view name) const {
  if (const auto it = given_.find(name); it != given_.end()) return it->second;
  const auto* const gate = std::find_if(std::begin(kGates), std::end(kGates),
                                        [&](const Gate& each) { return each.name == name; });
  const auto all = given_.find(gate->alpha ? "AllAlpha" : "AllBeta");
  return all != given_.end() ? all->second : gate->by_default;
}

std::vector<api::Feature> FeatureGates::all() const {
  const auto whole = [&](const char* name) {
    const auto it = given_.find(name);
    return it != given_.end() && it->second;
  };
  std::vector<api::Feature> out = {{"AllAlpha", true, whole("AllAlpha")},
                                   {"AllBeta", false, whole("AllBeta")}};
  for (const Gate& gate : kGates) {
    out.push_back({std::string(gate.name), gate.alpha, on(gate.name), gate.first});
  }
  return out;
}

Result<FeatureGates> parse_feature_gates(std::string_view text, server::CompatLevel level) {
  FeatureGates out;
  if (text.empty()) return out;
  for (const std::string& part : split(text, ',')) {
    if (part.empty()) continue;
    const auto equals = part.find('=');
    if (equals == std::string::npos) return refused("missing bool value for " + part);
    std::string name(trim_space(part.substr(0, equals)));
    const auto value = parse_go_bool(trim_space(part.substr(equals + 1)));
    if (!value) return refused("invalid value of " + part + ", err: parse error");
    if (!is_known(name, level)) return refused("unrecognized feature gate: " + name);
    out.set(std::move(name), *value);
  }
  return out;
}

std::string_view gate_of_old_flag(std::string_view flag) {
  for (const Gate& gate : kGates) {
    if (gate.old_flag == flag) return gate.name;
  }
  return {};
}

Result<FeatureGates> feature_gates(const Settings& settings) {
  TRUSS_ASSIGN(FeatureGates gates, parse_feature_gates(settings.text("feature-gates")));
  for (const Gate& gate : kGates) TRUSS_TRY(take_old_flag(settings, gate, gates));
  return gates;
}

}  // namespace truss::member
