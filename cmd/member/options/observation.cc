#include "feature_gates.h"
#include "options/groups.h"
#include "options/urls.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/common/text.h"
#include "truss/net/http_text.h"

namespace truss::member {
namespace {

constexpr std::int64_t kMillion = 1'000'000;

Result<> set_tracing(const Settings& s, api::Options& out) {
  if (!s.flag("enable-distributed-tracing")) return {};
  const std::int64_t rate = s.integer("distributed-tracing-sampling-rate");
  if (rate < 0) return refused("tracing sampling rate must be positive");
  if (rate > kMillion) return refused("tracing sampling rate must be less than 1000000");
  out.tracing = api::Tracing{.address = s.text("distributed-tracing-address"),
                             .service_name = s.text("distributed-tracing-service-name"),
                             .instance_id = s.text("distributed-tracing-instance-id"),
                             .sampling_per_million = static_cast<std::uint64_t>(rate)};
  return {};
}

using OtelCheck = bool (*)(std::string_view key, std::string_view value);

bool is_otel_header(std::string_view key, std::string_view value) {
  return net::is_http_token(key) && net::is_http_field_value(value);
}

bool is_otel_attribute(std::string_view key, std::string_view value) {
  return !key.empty() && valid_utf8(key) && valid_utf8(value);
}

/// Parses an environment variable of the form `a=1, b=two%20words`.
net::Metadata otel_entries(const std::vector<std::string>& environment, const std::string& name,
                           OtelCheck is_good, std::vector<Warning>& warnings) {
  net::Metadata out;
  for (const std::string& entry : split(variable_value(environment, name), ',')) {
    if (trim_space(entry).empty()) continue;
    const std::size_t sign = entry.find('=');
    const std::string key(trim_space(entry.substr(0, sign)));
    const std::string value = percent_decode(trim_space(entry.substr(sign + 1)));
    if (sign != std::string::npos && is_good(key, value)) {
      out.emplace_back(key, value);
    } else {  // the entry is not logged, because it may be a secret
      warnings.push_back(
          {"ignored an entry of an environment variable because it is not a valid key=value pair",
           "environment-variable", name});
    }
  }
  return out;
}

}  // namespace

void add_otel_variables(const std::vector<std::string>& environment, Options& out) {
  if (!out.api.tracing) return;
  api::Tracing& tracing = *out.api.tracing;
  tracing.resource_attributes =
      otel_entries(environment, "OTEL_RESOURCE_ATTRIBUTES", is_otel_attribute, out.warnings);
  for (const char* const name :
       {"OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"}) {
    tracing.headers = otel_entries(environment, name, is_otel_header, out.warnings);
    if (!tracing.headers.empty()) break;
  }
  for (auto& header : tracing.headers) header.first = ascii_lower(header.first);
}

Result<> set_observation(const Settings& settings, Options& out) {
  TRUSS_ASSIGN(const FeatureGates gates, feature_gates(settings));
  out.api.features = gates.all();
  if (gates.on("SetMemberLocalAddr")) {
    out.peer_local_address = own_address(out.server.advertise_peer_urls);
  }
  out.api.unhealthy_in_defragmentation = gates.on("StopGRPCServiceOnDefrag");
  const Duration slow(settings.duration("warning-unary-request-duration"));
  if (slow != Duration::zero()) out.api.slow_call = slow;
  out.server.warning_apply_duration = Duration(settings.duration("warning-apply-duration"));
  out.api.slow_range = out.server.warning_apply_duration;
  return set_tracing(settings, out.api);
}

}  // namespace truss::member
