// Registers the KV methods, starts transactions, and runs reads. kv_writes.cc handles writes, and
// kv_admission.h describes how requests wait.
// admitted() returns the result of the authorization check, which etcd reports after validation.

#include "services/kv_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "admission/request_cost.h"
#include "calls/api_errors.h"
#include "calls/permit.h"
#include "codec/txn_limit.h"
#include "services/kv_admission.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/txn.h"

namespace truss::api {
namespace {

/// A transaction with more compares and operations is not decoded on a network thread.
constexpr std::size_t kMaxInlineOperations = 128;

/// Returns the memory that a result needs in addition to its encoding.
std::size_t result_bytes(const mvcc::RangeResult& result) {
  return result.kvs.size() * sizeof(mvcc::KeyValue);
}
std::size_t result_bytes(const mvcc::KeyList& result) { return range_size({}, result); }

}  // namespace

void KvService::register_methods(MethodTable& table) {
  const auto bind = [this](void (KvService::*method)(const CallInfo&, SharedBytes, Done)) {
    return [this, method](const CallInfo& info, SharedBytes request, Done done) {
      (this->*method)(info, std::move(request), std::move(done));
    };
  };
  table.add_unary("/etcdserverpb.KV/Range", bind(&KvService::range));
  table.allow_learner("/etcdserverpb.KV/Range");  // if serializable: checked in range()
  table.add_unary("/etcdserverpb.KV/Put", bind(&KvService::put));
  table.add_unary("/etcdserverpb.KV/DeleteRange", bind(&KvService::delete_range));
  table.add_unary("/etcdserverpb.KV/Txn", bind(&KvService::txn));
  table.add_unary("/etcdserverpb.KV/Compact", bind(&KvService::compact));
}

void KvService::range(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_range(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_range(*decoded, strict_sort()); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  const mvcc::Cost cost = mvcc::estimate_cost_quickly(context_.server.store(), *decoded);
  const ReadOptions options{decoded->serializable, read_cost(cost), request.size()};
  if (!options.serializable && context_.is_learner()) {
    return done(Unexpected(learner_refusal(context_)));
  }
  when_readable(
      options, info, std::move(done),
      [this, request = std::move(request), range = *decoded](const Attempt& attempt, Done& answer) {
        return read_range(attempt, range, answer);
      });
}

template <class Found>
KvService::Shortage KvService::respond_range(const Attempt& attempt, MonoTime start,
                                             Result<Found> result, Done& done) {
  Observed::Ranges& times = context_.observed.ranges;
  const Duration took = context_.clock.now() - start;
  (result ? times.good : times.failed).add(took);
  if (attempt.cost <= ReadAdmission::kSmallRead) context_.read_admission.record_small_read(took);
  if (auto status = still_permitted(context_, attempt.by); failed(status, done)) return {};
  if (failed(result, done)) return {};
  count_scanned(attempt.account, result->keys_scanned);
  const Header header = context_.header();
  const std::size_t bytes = range_size(header, *result);
  const auto encode = [&] { return encode_range(header, *result); };
  if (respond(attempt, bytes, encode, done)) return {};
  return bytes + result_bytes(*result);
}

KvService::Shortage KvService::read_range(const Attempt& attempt, const mvcc::RangeRequest& range,
                                          Done& done) {
  if (auto status = permissions().check(attempt.by, range); failed(status, done)) return {};
  const MonoTime start = context_.clock.now();
  mvcc::Store& store = context_.server.store();
  if (auto keys = mvcc::list_keys(store, range)) {
    return respond_range<mvcc::KeyList>(attempt, start, *std::move(keys), done);
  }
  return respond_range(attempt, start, store.range(range), done);
}

/// A transaction with many operations is decoded in a read pool. Its cost is raised above
/// kSmallRead, so that when_readable() does not run it on this thread.
void KvService::txn(const CallInfo& info, SharedBytes request, Done done) {
  if (count_operations(request.view(), kMaxInlineOperations + 1) <= kMaxInlineOperations) {
    return start_txn(info, std::move(request), std::move(done));
  }
  const Duration cost = std::max(operations_cost(request.size()), 2 * ReadAdmission::kSmallRead);
  when_readable(
      {true, cost, request.size()}, info, std::move(done),
      [this, request, known = info](const Attempt& attempt, Done& answer) mutable -> Shortage {
        known.by = attempt.by;
        start_txn(known, request, std::move(answer));
        return {};
      });
}

void KvService::start_txn(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_txn(request.view());
  if (failed(decoded, done)) return;
  const auto max_ops = context_.server.config().max_txn_ops;
  if (auto status = mvcc::check_txn(*decoded, max_ops, strict_sort()); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  if (!mvcc::is_read_only(*decoded)) {
    // Caution: etcd 3.4 and 3.5 accept an unknown sort target into the raft log and then crash on
    // it at every restart. Never propose such an entry.
    if (!strict_sort()) {
      if (auto status = mvcc::check_txn(*decoded, max_ops, true); failed(status, done)) return;
    }
    const std::size_t bytes = request.size();
    return when_writable(info, bytes, std::move(done),
                         [this, body = std::move(request), txn = *std::move(decoded)](
                             const CallInfo& known, Done answer) mutable {
                           write_txn(known, std::move(body), std::move(txn), std::move(answer));
                         });
  }
  const ReadOptions options{mvcc::is_serializable(*decoded),
                            read_cost(mvcc::estimate_cost(context_.server.store(), *decoded)) +
                                operations_cost(request.size()),
                            request.size() + decoded_bytes(*decoded)};
  when_readable(
      options, info, std::move(done),
      [this, request = std::move(request), txn = *std::move(decoded)](
          const Attempt& attempt, Done& answer) { return read_txn(attempt, txn, answer); });
}

KvService::Shortage KvService::read_txn(const Attempt& attempt, const mvcc::TxnRequest& txn,
                                        Done& done) {
  if (auto status = permissions().check(attempt.by, txn); failed(status, done)) return {};
  auto result = mvcc::read_txn(context_.server.store(), txn);
  if (auto status = still_permitted(context_, attempt.by); failed(status, done)) return {};
  if (failed(result, done)) return {};
  count_scanned(attempt.account, result->keys_scanned);
  const Header header = context_.header();
  const std::size_t bytes = txn_size(header, *result);
  const auto encode = [&] { return encode_txn(header, *result); };
  if (respond(attempt, bytes, encode, done)) return {};
  return bytes;
}

}  // namespace truss::api
