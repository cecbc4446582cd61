#include "calls/slow_calls.h"

#include <google/protobuf/text_format.h>

#include "codec/proto_bytes.h"
#include "codec/wire_peek.h"
#include "truss/common/format.h"
#include "truss/common/log_text.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

void hide_values(pb::TxnRequest& txn);

void hide_values(pb::RequestOp& op) {
  if (op.has_request_put()) op.mutable_request_put()->clear_value();
  if (op.has_request_txn()) hide_values(*op.mutable_request_txn());
}

void hide_values(pb::TxnRequest& txn) {
  for (pb::Compare& compare : *txn.mutable_compare()) {
    if (compare.target_union_case() == pb::Compare::kValue) compare.clear_target_union();
  }
  for (pb::RequestOp& op : *txn.mutable_success()) hide_values(op);
  for (pb::RequestOp& op : *txn.mutable_failure()) hide_values(op);
}

/// Returns etcd's `request count` and `response count`. They come from RangeResponse.count (field
/// 4), DeleteRangeResponse.deleted (field 2) and TxnResponse.responses (field 3). Other RPCs have
/// -1.
std::pair<std::int64_t, std::int64_t> counts_of(const FinishedCall& call) {
  switch (call.method.profile.shape) {
    case RpcShape::kRange:
      return {0, peek_number(call.response, 4)};
    case RpcShape::kPut:
      return {1, 0};
    case RpcShape::kDelete:
      return {0, peek_number(call.response, 2)};
    case RpcShape::kTxn: {
      std::int64_t operations = 0;
      for (PbReader in(call.response); in.next();) operations += in.field() == 3 ? 1 : 0;
      return {operations, 0};
    }
    default:
      return {-1, -1};
  }
}

/// ShortDebugString() would start with a random marker in newer releases of protobuf.
std::string single_line_text(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (!printer.PrintToString(message, &text)) return {};
  if (text.ends_with(' ')) text.pop_back();
  return text;
}

std::string_view remote_of(const Caller& caller) {
  return caller.address.empty() ? "No remote client info." : caller.address;
}

}  // namespace

std::string request_content(const Method& method, ByteView request) {
  if (method.service != "etcdserverpb.KV") return {};
  if (method.name == "Put") {
    auto put = parse<pb::PutRequest>(request);
    const std::string size = std::to_string(put.value().size());
    put.clear_value();
    return single_line_text(put) + " value_size:" + size;
  }
  if (method.name == "Txn") {
    auto txn = parse<pb::TxnRequest>(request);
    hide_values(txn);
    return single_line_text(txn);
  }
  const auto message = new_message(*method.request);
  return parse_into(*message, request) ? single_line_text(*message) : "";
}

void SlowCalls::note(const FinishedCall& call) {
  if (call.kind == RequestKind::kRead && call.took > context_.options.slow_range) {
    ++slow_reads_;
    if (const auto suppressed = admit(read_lines_)) log_slow_read(call, *suppressed);
  }
  if (call.took > context_.options.slow_call) {
    ++slow_calls_[static_cast<std::size_t>(call.kind)];
    if (const auto suppressed = admit(call_lines_)) {
      return log_stats(LogLevel::kWarn, call, *suppressed);
    }
  }
  if (context_.logger.enabled(LogLevel::kDebug)) log_stats(LogLevel::kDebug, call, 0);
}

/// Returns the number of suppressed lines if a line may be logged now, and otherwise nullopt.
/// Nothing is logged during a local fault: the log already names that cause, and slow calls would
/// bury it.
std::optional<std::uint64_t> SlowCalls::admit(LogRateLimit& limit) const {
  if (context_.server.serving_state() != server::ServingState::kServing) return std::nullopt;
  return limit.admit(context_.clock.now());
}

void SlowCalls::log_stats(LogLevel level, const FinishedCall& call,
                          std::uint64_t suppressed) const {
  const std::string start = log_time_text(context_.clock.wall() - call.took);
  const auto [request_count, response_count] = counts_of(call);
  context_.logger.log(level, "request stats",
                      {{"start time", start},
                       {"time spent", duration_text(call.took)},
                       {"remote", remote_of(call.caller)},
                       {"response type", call.method.path()},
                       {"request count", request_count},
                       {"request size", call.bytes_in},
                       {"response count", response_count},
                       {"response size", call.bytes_out},
                       {"request content", request_content(call.method, call.request)},
                       {"user", call.user.substr(0, kMaxLoggedName)},
                       {"certificate", call.caller.certificate.substr(0, kMaxLoggedName)},
                       {"user-agent", call.caller.user_agent.substr(0, kMaxLoggedName)},
                       {"suppressed", suppressed}});
}

void SlowCalls::log_slow_read(const FinishedCall& call, std::uint64_t suppressed) const {
  const bool is_txn = call.method.profile.shape == RpcShape::kTxn;
  context_.logger.warn(
      "apply request took too long",
      {{"took", duration_text(call.took)},
       {"expected-duration", duration_text(context_.options.slow_range)},
       {"prefix", std::string_view(is_txn ? "read-only txn " : "read-only range ")},
       {"request", request_content(call.method, call.request)},
       {"response", "size:" + std::to_string(call.bytes_out)},
       {"remote", remote_of(call.caller)},
       {"user", call.user.substr(0, kMaxLoggedName)},
       {"certificate", call.caller.certificate.substr(0, kMaxLoggedName)},
       {"user-agent", call.caller.user_agent.substr(0, kMaxLoggedName)},
       {"suppressed", suppressed}});
}

}  // namespace truss::api
