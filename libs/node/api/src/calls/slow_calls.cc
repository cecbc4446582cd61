#include "calls/slow_calls.h"

#include <array>
#include <ctime>

#include "codec/proto_bytes.h"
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

/// Returns the request as text, without values. The result is empty for services other than KV,
/// whose requests may contain passwords.
std::string content_of(const Method& method, ByteView request) {
  if (method.service != "etcdserverpb.KV") return {};
  if (method.name == "Put") {
    auto put = parse<pb::PutRequest>(request);
    const std::string size = std::to_string(put.value().size());
    put.clear_value();
    return put.ShortDebugString() + " value_size:" + size;
  }
  if (method.name == "Txn") {
    auto txn = parse<pb::TxnRequest>(request);
    hide_values(txn);
    return txn.ShortDebugString();
  }
  const auto message = new_message(*method.request);
  return parse_into(*message, request) ? message->ShortDebugString() : "";
}

/// Formats a time as `2026-01-31T12:00:00.123456Z`.
std::string time_text(WallTime time) {
  const auto micros =
      std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch()).count();
  const std::time_t seconds = micros / 1'000'000;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
  const std::string fraction = std::to_string(1'000'000 + micros % 1'000'000).substr(1);
  return std::string(text.data(), size) + "." + fraction + "Z";
}

}  // namespace

void log_slow_call(Logger& logger, const FinishedCall& call, std::uint64_t suppressed) {
  const std::string start = time_text(call.start);
  const std::string took = duration_text(call.took);
  const std::string path = call.method.path();
  const std::string content = content_of(call.method, call.request);
  logger.warn("request stats",
              {{"start time", std::string_view(start)},
               {"time spent", std::string_view(took)},
               {"remote", call.remote.empty() ? "No remote client info." : call.remote},
               {"response type", std::string_view(path)},
               {"request size", std::uint64_t{call.request.size()}},
               {"response size", std::uint64_t{call.answer_bytes}},
               {"request content", std::string_view(content)},
               {"suppressed", suppressed}});
}

void log_slow_range(Logger& logger, const FinishedCall& call, Duration expected,
                    std::uint64_t suppressed) {
  const std::string took = duration_text(call.took);
  const std::string limit = duration_text(expected);
  const std::string content = content_of(call.method, call.request);
  const std::string answer = "size:" + std::to_string(call.answer_bytes);
  logger.warn("apply request took too long", {{"took", std::string_view(took)},
                                              {"expected-duration", std::string_view(limit)},
                                              {"prefix", "read-only range "},
                                              {"request", std::string_view(content)},
                                              {"response", std::string_view(answer)},
                                              {"suppressed", suppressed}});
}

}  // namespace truss::api
