#include "gateway/gateway_json.h"

#include "calls/api_errors.h"
#include "codec/proto_bytes.h"
#include "gateway/gateway.h"
#include "gateway/json_pieces.h"
#include "truss/common/json_writer.h"
#include "truss/net/http_text.h"

namespace truss::api {
namespace {

/// A 401 must have this field, and some HTTP clients throw without it. grpc-gateway puts the
/// error's message there.
void add_challenge(net::Metadata& headers, const Error& error) {
  if (error.code != Code::kUnauthenticated) return;
  headers.emplace_back("Www-Authenticate",
                       net::is_http_field_value(error.message) ? error.message : "Bearer");
}

/// Another member may have an intact copy of a corrupt record, so the client should retry.
int wire_code(const Error& error) {
  const Code code = error.code == Code::kCorruption ? Code::kUnavailable : error.code;
  return static_cast<int>(code);
}

}  // namespace

std::string error_body(const Error& error, server::CompatLevel level) {
  const bool v1 = dialect_of(level) == JsonDialect::kV1;
  const auto fill = [&](JsonWriter& json) {
    if (v1) json.field("error", error.message);
    json.field("code", wire_code(error)).field("message", error.message);
  };
  return json_object(fill, v1 ? JsonStyle::kGo : JsonStyle::kProtobuf);
}

std::string stream_error_line(const Error& error, server::CompatLevel level) {
  if (dialect_of(level) == JsonDialect::kV2)
    return "{\"error\":" + error_body(error, level) + "}\n";
  const int status = http_status(error.code, level);
  return json_object([&](JsonWriter& json) {
    json.key("error")
        .begin_object()
        .field("grpc_code", wire_code(error))
        .field("http_code", status);
    json.field("message", error.message).field("http_status", net::reason_of(status)).end_object();
  });
}

void reply_error(net::HttpReply& reply, const Error& error, server::CompatLevel level,
                 bool from_call) {
  const int status = http_status(error.code, level);
  const std::string body = error_body(error, level);
  net::Metadata headers = {{"Content-Type", "application/json"}};
  if (errors::is_passing(error)) headers.emplace_back("Retry-After", "1");
  add_challenge(headers, error);
  if (!from_call || level != server::CompatLevel::k34) {
    return reply.send(status, std::move(headers), body);
  }
  // 3.4's gateway hands on what gRPC's trailers-only answer held.
  headers.emplace_back("Trailer", "Grpc-Trailer-Content-Type");
  reply.begin(status, std::move(headers));
  reply.write(body);
  reply.end({{"Grpc-Trailer-Content-Type", "application/grpc"}});
}

Result<SharedBytes> encode_request(const Method& method, const JsonValue& value,
                                   JsonDialect dialect) {
  const auto message = new_message(*method.request);
  TRUSS_TRY(from_json(value, *message, dialect));
  return serialize(*message);
}

void JsonLines::begin(const Error& status) {
  if (begun_.exchange(true)) return;
  net::Metadata headers = {{"Content-Type", "application/json"}};
  if (status.code == Code::kOk) {
    headers.emplace_back("Grpc-Metadata-Content-Type", "application/grpc");
  }
  add_challenge(headers, status);
  sink_->begin(http_status(status.code, level_), std::move(headers));
}

std::size_t JsonLines::send(SharedBytes message) {
  auto json = to_json(*method_.response, std::move(message), dialect_of(level_));
  if (!json) {
    finish(std::move(json).error());
    return 0;
  }
  const std::lock_guard lock(mutex_);
  if (finished_) return 0;
  begin({Code::kOk, {}});
  return sink_->write(method_.streaming() ? "{\"result\":" + *json + "}\n" : *std::move(json));
}

void JsonLines::finish(Error status) {
  const std::lock_guard lock(mutex_);
  if (finished_.exchange(true)) return;
  ended_with_ = status.code;
  if (status.code != Code::kOk) {
    begin(status);
    sink_->write(method_.streaming() ? stream_error_line(status, level_)
                                     : error_body(status, level_));
  } else if (!begun_.exchange(true)) {  // nothing was sent, so no header of a call either
    const bool typed = dialect_of(level_) == JsonDialect::kV1;
    sink_->begin(200,
                 typed ? net::Metadata{{"Content-Type", "application/json"}} : net::Metadata{});
  }
  sink_->end();
}

}  // namespace truss::api
