// Encodes spans by hand as OTLP protobuf messages (opentelemetry/proto/trace/v1/trace.proto). The
// fields of Span that are used: 1 trace ID, 2 span ID, 4 parent span ID, 5 name, 6 kind, 7 start
// time, 8 end time, 9 attributes, 15 status.

#include "calls/tracer.h"

#include <array>
#include <map>
#include <optional>
#include <utility>

#include "truss/common/coding.h"
#include "truss/common/go_text.h"
#include "truss/common/hex.h"

namespace truss::api {
namespace {

constexpr std::size_t kMaxStatusBytes = 256;
constexpr std::uint64_t kMillion = 1'000'000;

/// The fields of a `traceparent` header: `00-<trace id>-<span id>-<flags>`.
struct Parent {
  std::string trace_id;
  std::string span_id;
  bool sampled = false;
};

/// Returns nullopt if the header is absent or malformed, or if one of its IDs is all zeros.
std::optional<Parent> read_parent(std::string_view text) {
  constexpr std::size_t kSize = 55;
  if (text.size() < kSize || text[2] != '-' || text[35] != '-' || text[52] != '-') {
    return std::nullopt;
  }
  const auto trace = from_hex(text.substr(3, 32));
  const auto span = from_hex(text.substr(36, 16));
  const auto flags = from_hex(text.substr(53, 2));
  if (!trace || !span || !flags) return std::nullopt;
  const auto is_zero = [](const std::string& id) {
    return id.find_first_not_of('\0') == std::string::npos;
  };
  if (is_zero(*trace) || is_zero(*span)) return std::nullopt;
  return Parent{*trace, *span, (flags->front() & 1) != 0};
}

void put_fixed64(std::string& out, std::uint32_t field, std::uint64_t value) {
  std::array<char, 8> bytes{};
  store_le(bytes.data(), value);
  out += static_cast<char>(field << 3 | 1);
  out.append(bytes.data(), bytes.size());
}

/// Both overloads encode an OTLP KeyValue, with a string or an integer as its value.
std::string attribute(std::string_view key, std::string_view text) {
  std::string value;
  PbWriter(value).put_bytes(1, text);
  std::string out;
  PbWriter writer(out);
  writer.put_bytes(1, key);
  writer.put_bytes(2, value);
  return out;
}

std::string attribute(std::string_view key, std::uint64_t number) {
  std::string value;
  PbWriter(value).put_varint(3, number);
  std::string out;
  PbWriter writer(out);
  writer.put_bytes(1, key);
  writer.put_bytes(2, value);
  return out;
}

std::uint64_t nanos(WallTime time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count());
}

std::string id_bytes(std::uint64_t value) {
  std::array<char, 8> bytes{};
  store_be64(bytes.data(), value);
  return {bytes.data(), bytes.size()};
}

std::string resource_of(const Tracing& options) {
  std::map<std::string, std::string> all;
  for (const auto& [key, value] : options.resource_attributes) all[key] = value;
  all["service.name"] = options.service_name;
  if (!options.instance_id.empty()) all["service.instance.id"] = options.instance_id;
  std::string out;
  for (const auto& [key, value] : all) PbWriter(out).put_bytes(1, attribute(key, value));
  return out;
}

/// By OpenTelemetry's conventions, a client error does not mark the server's span as failed.
bool is_server_error(Code code) {
  return code == Code::kUnknown || code == Code::kDeadlineExceeded ||
         code == Code::kUnimplemented || code == Code::kInternal || code == Code::kUnavailable ||
         code == Code::kDataLoss;
}

/// Encodes an error status. The message is made valid UTF-8, because a collector rejects the whole
/// batch if one string is not.
std::string span_error_status(std::string_view message) {
  std::string out;
  PbWriter writer(out);
  writer.put_bytes(2, go_text(message.substr(0, kMaxStatusBytes)));
  writer.put_varint(3, 2);  // STATUS_CODE_ERROR
  return out;
}

}  // namespace

Tracer::Tracer(const Tracing& options, Clock& clock, Logger& logger, std::uint64_t seed)
    : sampling_per_million_(options.sampling_per_million),
      random_(seed),
      exporter_(options, resource_of(options), clock, logger) {}

std::string Tracer::begin_span(std::string_view parent) {
  const auto parent_span = read_parent(parent);
  const std::lock_guard lock(mutex_);
  const bool sampled =
      parent_span ? parent_span->sampled : random_.below(kMillion) < sampling_per_million_;
  if (!sampled) return {};
  std::string span;
  PbWriter writer(span);
  writer.put_bytes(
      1, parent_span ? parent_span->trace_id : id_bytes(random_.next()) + id_bytes(random_.next()));
  writer.put_bytes(2, id_bytes(random_.next()));
  if (parent_span) writer.put_bytes(4, parent_span->span_id);
  return span;
}

void Tracer::add(const std::string& service, const std::string& method, std::string_view parent,
                 WallTime start, Duration took, Code code, std::string_view message) {
  std::string span = begin_span(parent);
  if (span.empty()) return;
  PbWriter writer(span);
  writer.put_bytes(5, service + "/" + method);
  writer.put_varint(6, 2);  // SPAN_KIND_SERVER
  put_fixed64(span, 7, nanos(start));
  put_fixed64(span, 8, nanos(start + took));
  writer.put_bytes(9, attribute("rpc.system", "grpc"));
  writer.put_bytes(9, attribute("rpc.service", service));
  writer.put_bytes(9, attribute("rpc.method", method));
  writer.put_bytes(9, attribute("rpc.grpc.status_code", static_cast<std::uint64_t>(code)));
  if (is_server_error(code)) writer.put_bytes(15, span_error_status(message));
  exporter_.add(std::move(span));
}

}  // namespace truss::api
