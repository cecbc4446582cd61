#include "truss/top/json.h"

#include <algorithm>
#include <cstdio>

#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/common/visible_text.h"
#include "truss/json/json.h"

namespace truss::top {
namespace {

// Each overload of fields() lists the JSON fields of one type, for both the writer and the reader.

void fields(Usage& it, auto& field) {
  for (const UsageField& usage : kUsageFields) field(usage.name, it.*usage.value);
}

void fields(Client& it, auto& field) {
  field("user", it.identity.user);
  field("certificate", it.identity.certificate);
  field("address", it.identity.address);
  field("userAgent", it.identity.user_agent);
  fields(it.usage, field);
}

void fields(Prefix& it, auto& field) {
  field("prefix", it.prefix);
  fields(it.usage, field);
}

void fields(Window& it, auto& field) {
  field("seconds", it.seconds);
  field("total", it.total);
  field("clients", it.clients);
  field("prefixes", it.prefixes);
}

void fields(Minute& it, auto& field) {
  field("requestsPerSecond", it.requests_per_second);
  field("bytesInPerSecond", it.bytes_in_per_second);
  field("bytesOutPerSecond", it.bytes_out_per_second);
  field("p50Seconds", it.p50_seconds);
  field("p99Seconds", it.p99_seconds);
}

/// The recent window is left out, because its amounts are not exact for a cluster.
void fields(Load& it, auto& field) {
  field("lastMinute", it.last_minute);
  field("lastHour", it.last_hour);
  field("minutes", it.minutes);
}

void fields(Event& it, auto& field) {
  field("time", it.time);
  field("kind", it.kind);
  field("text", it.text);
}

void fields(Outage& it, auto& field) {
  field("since", it.since);
  field("exact", it.exact);
}

void fields(MemberStatus& it, auto& field) {
  field("software", it.software);
  field("trussVersion", it.truss_version);
  field("etcdVersion", it.etcd_version);
  field("state", it.state);
  field("faults", it.faults);
  field("databaseBytes", it.database_bytes);
  field("quotaBytes", it.quota_bytes);
  field("requestsPerSecond", it.requests_per_second);
  field("p99Seconds", it.p99_seconds);
  field("down", it.down);
}

void fields(PeerView& it, auto& field) {
  field("id", it.id);
  field("lag", it.lag);
  field("lagReason", it.lag_reason);
  field("roundTripSeconds", it.round_trip_seconds);
  field("down", it.down);
}

void fields(MemberReport& it, auto& field) {
  field("id", it.id);
  fields(it.status, field);
  field("started", it.started);
  field("committed", it.committed);
  field("applied", it.applied);
  field("clientPages", it.client_pages);
  field("metricsPages", it.metrics_pages);
  field("peers", it.peers);
  field("events", it.events);
  field("recent", it.load.recent);
  fields(it.load, field);
}

void fields(Noisy& it, auto& field) {
  field("summary", it.summary);
  field("measure", it.measure);
  field("share", it.share);
  field("prefix", it.prefix);
  field("client", it.client);
}

void fields(Member& it, auto& field) {
  field("id", it.id);
  field("name", it.name);
  field("role", it.role);
  field("lag", it.lag);
  fields(it.status, field);
}

void fields(Report& it, auto& field) {
  field("cluster", it.cluster);
  field("reportedBy", it.reported_by);
  field("time", it.time);
  field("namesHidden", it.names_hidden);
  field("noisy", it.noisy);
  field("members", it.members);
  fields(it.load, field);
  field("events", it.events);
}

template <class T>
void write_value(JsonWriter& json, T& value) {
  if constexpr (std::is_same_v<T, std::string>) {
    json.value(visible_text(value));
  } else if constexpr (std::is_integral_v<T>) {
    json.value(value);
  } else if constexpr (std::is_same_v<T, double>) {
    char text[32];
    std::snprintf(text, sizeof text, "%.6g", value);
    json.raw(text);
  } else if constexpr (requires { value.has_value(); }) {
    if (value) return write_value(json, *value);
    json.null();
  } else if constexpr (requires { value.emplace_back(); }) {
    json.begin_array();
    for (auto& item : value) write_value(json, item);
    json.end_array();
  } else {
    const auto field = [&](const char* name, auto& inner) { write_value(json.key(name), inner); };
    json.begin_object();
    fields(value, field);
    json.end_object();
  }
}

/// Ignores values of the wrong type. It also ignores negative numbers, because no field can be
/// negative.
template <class T>
void read_value(const Json& json, T& value) {
  if (json.is_null() || json.number().value_or(0) < 0) return;
  if constexpr (std::is_same_v<T, std::string>) {
    if (const auto text = json.text()) value = visible_text(*text);
  } else if constexpr (std::is_unsigned_v<T>) {
    json.read(value);
  } else if constexpr (std::is_signed_v<T>) {
    constexpr double kLargest = 1e15;
    value = static_cast<T>(std::min(json.number().value_or(0), kLargest));
  } else if constexpr (requires { value.has_value(); }) {
    read_value(json, value.emplace());
  } else if constexpr (requires { value.emplace_back(); }) {
    for (const Json& item : json.items()) read_value(item, value.emplace_back());
  } else {
    const auto field = [&](const char* name, auto& inner) { read_value(json[name], inner); };
    fields(value, field);
  }
}

template <class T>
std::string write_document(T& report) {
  std::string out;
  JsonWriter json(out, JsonStyle::kGo);
  write_value(json, report);
  return out;
}

template <class T>
Result<T> parse_document(std::string_view text) {
  constexpr Json::Limits kLimits{.depth = 15, .values = 20'000, .items = 256};
  const Json json = text.size() > kMaxJsonBytes ? Json() : Json::parse_within(text, kLimits);
  if (!json.is_object())
    return fail(Code::kCorruption, "the member's report is not a JSON object, or is too large");
  T out;
  read_value(json, out);
  return out;
}

}  // namespace

std::string to_json(Report report) { return write_document(report); }
std::string to_json(MemberReport report) { return write_document(report); }

Result<Report> parse_report(std::string_view json) { return parse_document<Report>(json); }

Result<MemberReport> parse_member_report(std::string_view json) {
  return parse_document<MemberReport>(json);
}

}  // namespace truss::top
