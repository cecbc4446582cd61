#include "kv_client.h"

#include <algorithm>
#include <cstdlib>

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/mvcc/errors.h"

namespace truss::simulator {
namespace {

constexpr char kPadding = '.';

std::size_t padding_of(const std::string& value) {
  const std::size_t plus = value.find('+');
  return plus == std::string::npos ? 0 : std::strtoul(value.c_str() + plus + 1, nullptr, 10);
}

std::string padded(const std::string& value) {
  return value + std::string(padding_of(value), kPadding);
}

std::string encode_step(const Step& step) {
  std::string body;
  PbWriter out(body);
  out.field_bytes(1, step.key);
  if (step.kind == Step::Kind::kPut) {
    out.field_bytes(2, padded(step.value));
    out.field_varint(3, step.lease);
    out.field_varint(4, step.prev_kv);
  } else {
    out.field_bytes(2, step.range_end);
    out.field_varint(3, step.kind == Step::Kind::kDelete);  // prev_kv
  }
  return body;
}

std::string encode_comparison(const Comparison& comparison) {
  const auto target = static_cast<std::uint32_t>(comparison.target);
  std::string body;
  PbWriter out(body);
  out.field_varint(1, static_cast<std::uint64_t>(comparison.relation));
  out.field_varint(2, target);
  out.field_bytes(3, comparison.key);
  if (comparison.target == Comparison::Target::kValue) {
    out.put_bytes(4 + target, padded(comparison.value));
  } else {
    out.put_varint(4 + target, comparison.number);
  }
  return body;
}

std::string encode_txn(const Request& request) {
  constexpr std::uint32_t kFieldOfKind[] = {2, 3, 1};
  std::string body;
  PbWriter out(body);
  for (const Comparison& comparison : request.comparisons) {
    out.put_bytes(1, encode_comparison(comparison));
  }
  for (const std::uint32_t branch : {2, 3}) {
    for (const Step& step : branch == 2 ? request.success : request.failure) {
      std::string op;
      PbWriter(op).put_bytes(kFieldOfKind[static_cast<int>(step.kind)], encode_step(step));
      out.put_bytes(branch, op);
    }
  }
  return body;
}

Records to_records(const std::vector<mvcc::KeyValue>& stored) {
  Records out;
  for (const mvcc::KeyValue& kv : stored) out.push_back(to_record(kv));
  return out;
}

/// Appends the results of each step to a Response.
struct ResultCollector {
  void operator()(const mvcc::RangeResult& r) const { out.results.push_back(to_records(r.kvs)); }
  void operator()(const mvcc::DeleteRangeResult& r) const {
    out.results.push_back(to_records(r.prev_kvs));
  }
  void operator()(const mvcc::PutResult& r) const {
    out.results.push_back(r.prev_kv ? Records{to_record(*r.prev_kv)} : Records());
  }
  void operator()(const mvcc::TxnResult& r) const {
    out.succeeded = r.succeeded;
    for (const mvcc::ResponseOp& response : r.responses) std::visit(*this, response.op);
  }
  void operator()(const auto&) const {}

  Response& out;
};

}  // namespace

Record to_record(const mvcc::KeyValue& stored) {
  schema::KeyValueView view = stored.kv;
  const ByteView value = view.value;
  view.value = value.substr(0, value.find(kPadding));
  const ByteView padding = value.substr(view.value.size());
  const bool is_uniform = padding.empty() || padding.starts_with(padding.substr(1));
  Record record(view);
  if (view.value.size() > 32 || !is_uniform || padding_of(record.value) != padding.size()) {
    record.value = "<corrupt value with CRC " + std::to_string(crc32c(value)) + ">";
  }
  return record;
}

Step KvClient::new_put(std::string key, int padding_bytes) {
  return {.kind = Step::Kind::kPut,
          .key = std::move(key),
          .value = name_ + "-" + std::to_string(++values_) + "+" + std::to_string(padding_bytes)};
}

Result<Response> KvClient::send(Host& host, const Request& request, Duration timeout) {
  const Connection connection(host);
  if (!is_usable(connection)) return Cluster::connection_lost();
  Operation& operation = record_request(host, request);
  Result<Response> result =
      request.is_read() ? read(connection, request, timeout) : write(connection, request, timeout);
  record_result(operation, result);
  return result;
}

void KvClient::start_write(Host& host, const Request& request,
                           server::ResponseCallback<Response> done) {
  if (!accepts_clients(host)) return done(Cluster::connection_lost());
  Operation& operation = record_request(host, request);
  host.process()->call([&] {
    propose(*host.server(), request,
            [this, &operation, respond = std::move(done)](Result<Response> result) mutable {
              record_result(operation, result);
              respond(std::move(result));
            });
  });
}

Operation& KvClient::record_request(const Host& host, const Request& request) {
  Trace& trace = cluster_.trace;
  if (trace.enabled()) trace.note(name_, "-> " + host.name + ": " + describe(request));
  return cluster_.history.operations.emplace_back(
      Operation{request, host.name, cluster_.scheduler.now(), cluster_.history.acknowledged});
}

void KvClient::record_result(Operation& operation, const Result<Response>& result) {
  History& history = cluster_.history;
  Trace& trace = cluster_.trace;
  const Request& request = operation.request;
  if (trace.enabled()) {
    trace.note(name_, "<- " + operation.member + ": " +
                          (result ? describe(*result) : result.error().message));
  }
  if (result) {
    operation.response = *result;
    ++trace.statistics().responses;
    if (!request.serializable) {
      history.acknowledged = std::max(history.acknowledged, result->revision);
    }
  } else if (mvcc::errors::is(result.error(), mvcc::errors::compacted())) {
    trace.reach("read of a compacted revision");
    if (request.revision == 0 || request.revision >= history.compaction_sent) {
      trace.fail("wrong data", operation.member + " rejected \"" + describe(request) +
                                   "\" as compacted, but no client compacted that revision");
    }
  }
}

Result<Response> KvClient::read(const Connection& connection, const Request& request,
                                Duration timeout) {
  TRUSS_TRY(cluster_.call<void>(connection, timeout, [&](server::Server& server, auto done) {
    request.serializable ? done({}) : server.kv().linearizable_read_notify(std::move(done));
  }));
  const Step& step = request.success.front();
  return cluster_.call<Response>(connection, timeout, [&](server::Server& server, auto done) {
    const auto range = server.store().range(
        {.key = step.key, .range_end = step.range_end, .revision = request.revision});
    done(range.transform([](const mvcc::RangeResult& r) {
      return Response{.revision = r.revision, .results = {to_records(r.kvs)}};
    }));
  });
}

Result<Response> KvClient::write(const Connection& connection, const Request& request,
                                 Duration timeout) {
  return cluster_.call<Response>(connection, timeout, [&](server::Server& server, auto done) {
    propose(server, request, std::move(done));
  });
}

void KvClient::propose(server::Server& server, const Request& request,
                       server::ResponseCallback<Response> done) {
  const bool txn = !request.comparisons.empty();
  const bool put = !txn && request.success.front().kind == Step::Kind::kPut;
  const server::Op op = txn ? server::Op::kTxn : put ? server::Op::kPut : server::Op::kDeleteRange;
  const std::string body = txn ? encode_txn(request) : encode_step(request.success.front());
  // In a run with faults, requests are few and small, so their cost is exaggerated to make
  // admission queue them.
  server::Requester requester = requester_;
  if (!cluster_.configuration.load) requester.work = std::chrono::microseconds(10 * body.size());
  if (server.kv().write_admission_stats().queued > 0)
    cluster_.trace.reach("write that waits for admission");
  server.kv().propose(
      op, body, {},
      [done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (!applied) return done(Unexpected(applied.error()));
        Response response{.revision = applied->revision};
        std::visit(ResultCollector{response}, applied->result);
        done(std::move(response));
      },
      requester);
}

}  // namespace truss::simulator
