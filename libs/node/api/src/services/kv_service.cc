// The path of a read (Range, or a Txn that cannot write):
// 1. when_readable() runs a small serializable read immediately. Any other read becomes a
//    PendingRead, and waits for a read index if it is linearizable.
// 2. admit_read() waits for ReadAdmission, and resume_read() runs the read.
// 3. If the response is much larger than estimated or does not fit in memory, the read drops its
//    result and returns a Shortage. retry_read() then waits for admission or for memory.
// A write is validated, waits for memory if it is large, and is then proposed through raft. If its
// response may be large, if_response_fits() first takes it through the same steps as a read. A
// Shortage holds the bytes that the response needs. An empty one (`return {}`) means that the call
// has been answered or passed on. ReadOptions are {serializable, estimated time, request bytes}.
// admitted() returns the result of the authorization check, which etcd reports after validation.

#include "services/kv_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "admission/request_cost.h"
#include "calls/api_errors.h"
#include "calls/permit.h"
#include "codec/kv_rewrite.h"
#include "codec/txn_limit.h"
#include "codec/wire_peek.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/txn.h"

namespace truss::api {
namespace {

/// A transaction with more compares and operations is not decoded on a network thread.
constexpr std::size_t kMaxInlineOperations = 128;

/// A write is copied into its raft entry and into its record.
constexpr std::size_t kCopiesOfWrite = 2;
/// The copies of a write of this size take less than its call, which its connection is charged for.
constexpr std::size_t kTinyWriteBytes = 1 << 10;

using Grant = net::MemoryAccount::Grant;

net::MemoryAccount::Claim claim_of(net::Purpose purpose, std::size_t bytes,
                                   const server::Requester& client, std::size_t connection) {
  return {purpose, bytes, connection, client.gone, client.deadline};
}

/// Returns the error for a claim of `bytes` that has failed.
Unexpected claim_error(const Error& error, std::string_view what, std::size_t bytes) {
  return Unexpected(error.code == Code::kCanceled ? errors::client_left()
                                                  : errors::no_memory(what, bytes));
}

std::size_t memory_connection(const Context& context, const CallInfo& info) {
  return context.memory->is_set() ? net::MemoryAccount::connection_of(info.caller.address) : 0;
}

/// Charges a client for the `bytes` of a request that has to wait. Returns null for a small one.
Result<std::unique_ptr<net::MemoryAccount::Charge>> charge_request(const Context& context,
                                                                   const CallInfo& info,
                                                                   std::size_t bytes) {
  if (bytes <= net::kSmallMessageBytes) return nullptr;
  auto charge = std::make_unique<net::MemoryAccount::Charge>(
      context.memory, net::MemoryAccount::Kind::kCalls, info.caller.address);
  if (!charge->grow_to(bytes)) return Unexpected(charge->rejection());
  return charge;
}

// Passes the error of a Result to `done`; true if there was one.
template <class T>
bool failed(Result<T>& result, Done& done) {
  if (result) return false;
  done(Unexpected(std::move(result).error()));
  return true;
}

/// Whether a read must be admitted again, because its response of `bytes` is large although the
/// read was estimated as small, or costs over eight times the estimate.
bool exceeds_estimate(std::size_t bytes, Duration cost) {
  return bytes > ReadAdmission::kSmallResponseBytes &&
         (cost <= ReadAdmission::kSmallRead || response_cost(bytes) > 8 * cost);
}

server::Requester with_work(server::Requester requester, const mvcc::Cost& cost) {
  requester.work = apply_cost(cost);
  return requester;
}

void count_scanned(CallCost* account, std::int64_t keys) {
  if (account != nullptr) account->keys_scanned += keys;
}

/// Returns the read whose result is in the response to `op`, if there is one.
std::optional<mvcc::RangeRequest> returned_range(const mvcc::RequestOp& op) {
  if (const auto* range = std::get_if<mvcc::RangeRequest>(&op.op)) return *range;
  if (const auto* put = std::get_if<mvcc::PutRequest>(&op.op); put != nullptr && put->prev_kv) {
    return mvcc::RangeRequest{.key = put->key};
  }
  const auto* erase = std::get_if<mvcc::DeleteRangeRequest>(&op.op);
  if (erase == nullptr || !erase->prev_kv) return std::nullopt;
  return mvcc::RangeRequest{.key = erase->key, .range_end = erase->range_end};
}

/// Whether the response may take so much of the memory limit that an additional read to measure its
/// size is worthwhile. The bound assumes that every value has the maximum size.
bool may_return_much(const Context& context, const mvcc::Cost& cost) {
  if (!context.memory->is_set()) return false;
  const std::int64_t keys = cost.keys_returned;
  const std::uint64_t most_bytes =
      static_cast<std::uint64_t>(keys) * context.server.config().max_request_bytes;
  return keys > 2 && most_bytes > context.memory->limit() / 16;
}

bool has_large_response(const Context& context, const mvcc::Cost& cost) {
  return std::cmp_greater(cost.bytes_returned, ReadAdmission::kSmallResponseBytes) ||
         may_return_much(context, cost);
}

/// Returns the memory of a transaction's decoded operations.
std::size_t decoded_bytes(const mvcc::TxnRequest& txn) {
  std::size_t bytes = txn.compare.size() * sizeof(mvcc::Compare);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    bytes += branch->size() * sizeof(mvcc::RequestOp);
    for (const mvcc::RequestOp& op : *branch) {
      if (const auto* inner = std::get_if<mvcc::TxnRequest>(&op.op)) bytes += decoded_bytes(*inner);
    }
  }
  return bytes;
}

/// Returns the memory that a result needs in addition to its encoding.
std::size_t result_bytes(const mvcc::RangeResult& result) {
  return result.kvs.size() * sizeof(mvcc::KeyValue);
}
std::size_t result_bytes(const mvcc::KeyList& result) { return range_size({}, result); }

/// Returns the memory for the response if `txn` were applied now. Each record is held twice: in the
/// result, and in its encoding. Errors are left for the apply loop to report.
std::size_t response_memory(mvcc::Store& store, const mvcc::TxnRequest& txn) {
  const auto compared = mvcc::read_txn(store, {txn.compare, {}, {}});
  if (!compared) return 0;
  std::size_t bytes = 0;
  for (const mvcc::RequestOp& op : compared->succeeded ? txn.success : txn.failure) {
    if (const auto* inner = std::get_if<mvcc::TxnRequest>(&op.op)) {
      bytes += response_memory(store, *inner);
    } else if (const auto range = returned_range(op)) {
      const auto found = store.range(*range);
      if (found) bytes += 2 * range_size({}, *found) + found->kvs.size() * sizeof(mvcc::KeyValue);
    }
  }
  return bytes;
}

}  // namespace

SharedBytes encode_applied(const Context& context, const server::ApplyResponse& applied) {
  const Header header = context.header(applied.revision);
  if (const auto* put = std::get_if<mvcc::PutResult>(&applied.result)) {
    return encode_put(header, *put);
  }
  if (const auto* removed = std::get_if<mvcc::DeleteRangeResult>(&applied.result)) {
    return encode_delete_range(header, *removed);
  }
  if (const auto* txn = std::get_if<mvcc::TxnResult>(&applied.result)) {
    return encode_txn(header, *txn);
  }
  return encode_header_only(header);
}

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

template <class Read>
struct KvService::PendingRead {
  PendingRead(const CallInfo& info, const ReadOptions& options, Done respond, Read run)
      : done(std::move(respond)),
        read(std::move(run)),
        cost(options.cost),
        request_bytes(options.request_bytes) {
    who.token = info.token;
    who.common_name = info.common_name;
    who.verified_user = info.verified_user;
    who.requester = info.requester;
    who.cost = info.cost;
  }
  Done done;
  Read read;
  Duration cost;
  std::size_t request_bytes;
  int waits_left = 4;  ///< waits for memory; without a bound, a read might wait forever
  CallInfo who;
  std::size_t connection = 0;
  std::unique_ptr<net::MemoryAccount::Charge> charge;
};

template <class Read>
void KvService::when_readable(ReadOptions options, const CallInfo& info, Done done, Read read) {
  Shortage shortage;
  if (options.serializable && options.cost <= ReadAdmission::kSmallRead &&
      !context_.read_admission.expects_stalls() && !context_.calls.is_current()) {
    shortage = read(Attempt{info.by, info.requester, info.cost, options.cost,
                            memory_connection(context_, info)},
                    done);
    if (!shortage) return;
  }
  // The request stays in memory while it waits.
  auto charge = charge_request(context_, info, options.request_bytes);
  if (failed(charge, done)) return;
  auto pending =
      std::make_unique<PendingRead<Read>>(info, options, std::move(done), std::move(read));
  pending->connection = memory_connection(context_, info);
  pending->charge = *std::move(charge);
  if (shortage) return retry_read(*shortage, std::move(pending));
  if (options.serializable) return admit_read(std::move(pending));
  server::Kv& kv = context_.server.kv();
  kv.linearizable_read_notify([this, pending = std::move(pending)](Result<> ready) mutable {
    if (!failed(ready, pending->done)) admit_read(std::move(pending));
  });
}

template <class Read>
void KvService::admit_read(std::unique_ptr<PendingRead<Read>> pending) {
  const Duration cost = pending->cost;
  if (context_.read_admission.may_skip_admission(cost)) {
    return context_.read_admission.post(
        cost, [this, pending = std::move(pending)]() mutable { resume_read(std::move(pending)); });
  }
  const server::Requester client = pending->who.requester;
  const std::size_t bytes = pending->request_bytes;
  context_.read_admission.run(client, cost, bytes,
                              [this, pending = std::move(pending)](Result<> turn) mutable {
                                if (!failed(turn, pending->done)) resume_read(std::move(pending));
                              });
}

template <class Read>
void KvService::resume_read(std::unique_ptr<PendingRead<Read>> pending, Grant* grant) {
  const CallInfo& who = pending->who;
  if (context_.stopping) return pending->done(Unexpected(server::errors::stopped()));
  if (who.requester.has_left({})) return pending->done(Unexpected(errors::client_left()));
  const auto by = identify(context_, who);
  if (!by) return pending->done(Unexpected(by.error()));
  begin_work(who.cost, context_.clock);
  const Shortage shortage = pending->read(
      Attempt{*by, who.requester, who.cost, pending->cost, pending->connection, grant},
      pending->done);
  if (shortage) retry_read(*shortage, std::move(pending));
}

/// The read index stays valid, because a later attempt can only see a newer state.
template <class Read>
void KvService::retry_read(std::size_t bytes, std::unique_ptr<PendingRead<Read>> pending) {
  end_work(pending->who.cost, context_.clock);
  if (exceeds_estimate(bytes, pending->cost)) {
    pending->cost += response_cost(bytes);
    return admit_read(std::move(pending));
  }
  if (pending->waits_left-- == 0)
    return pending->done(Unexpected(errors::no_memory("response", bytes)));
  auto claim = claim_of(net::Purpose::kRead, bytes, pending->who.requester, pending->connection);
  context_.memory->wait(
      std::move(claim), [this, bytes, pending = std::move(pending)](Result<Grant> granted) mutable {
        if (!granted) return pending->done(claim_error(granted.error(), "response", bytes));
        const Duration cost = pending->cost;
        context_.read_admission.executor_of(cost).post(
            [this, waited = std::move(pending), grant = *std::move(granted)]() mutable {
              resume_read(std::move(waited), &grant);
            });
      });
}

std::optional<Grant> KvService::claim_for(const Attempt& attempt, std::size_t bytes) {
  if (attempt.grant != nullptr) {
    Grant waited = std::move(*attempt.grant);
    // The range may have grown a little since the read began to wait.
    if (bytes <= waited.bytes() + waited.bytes() / 32) return waited;
  }
  if (bytes <= net::kSmallMessageBytes) return Grant();
  return context_.memory->try_claim(
      claim_of(net::Purpose::kRead, bytes, attempt.client, attempt.connection));
}

/// Sends the response and returns true, unless the read must first wait for admission or memory.
bool KvService::respond(const Attempt& attempt, std::size_t bytes,
                        absl::FunctionRef<SharedBytes()> encode, Done& done) {
  if (attempt.grant == nullptr && exceeds_estimate(bytes, attempt.cost)) return false;
  std::optional<Grant> grant = claim_for(attempt, bytes);
  if (!grant) return false;
  SharedBytes response = encode();
  grant->allocated(bytes);
  std::move(*grant).keep_for(attempt.client.gone);
  context_.read_admission.note_response(attempt.client, bytes);
  done(std::move(response));
  return true;
}

template <class Write>
void KvService::when_writable(const CallInfo& info, std::size_t bytes, Done done, Write write) {
  const bool is_small = bytes <= net::kSmallMessageBytes;
  if (is_small && (bytes <= kTinyWriteBytes || !context_.memory->is_short())) {
    context_.memory->note(kCopiesOfWrite * bytes);
    return write(info, std::move(done));
  }
  auto claim = claim_of(is_small ? net::Purpose::kSmallWrite : net::Purpose::kWrite,
                        kCopiesOfWrite * bytes, info.requester, memory_connection(context_, info));
  if (auto grant = context_.memory->try_claim(claim)) {
    std::move(*grant).keep_for(info.requester.gone);
    return write(info, std::move(done));
  }
  // The connection has charged the request of a gRPC call, but not what the gateway has decoded.
  auto charged = charge_request(context_, info, info.from_gateway ? bytes : 0);
  if (failed(charged, done)) return;
  context_.memory->wait(std::move(claim),
                        [info, bytes, charge = *std::move(charged), answer = std::move(done),
                         later = std::move(write)](Result<Grant> grant) mutable {
                          // A small write may be what frees memory, so it is never rejected.
                          if (!grant && bytes > net::kSmallMessageBytes)
                            return answer(claim_error(grant.error(), "request", bytes));
                          if (grant) std::move(*grant).keep_for(info.requester.gone);
                          later(info, std::move(answer));
                        });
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

void KvService::propose(server::Op op, SharedBytes body, const CallInfo& info,
                        const mvcc::Cost& cost, Done done) {
  context_.server.kv().propose(
      op, body.view(), info.by,
      [this, encoding = encoding_cost(cost), client = info.requester, account = info.cost,
       done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (failed(applied, done)) return;
        respond_applied(*std::move(applied), encoding, client, account, std::move(done));
      },
      with_work(info.requester, cost));
}

void KvService::respond_applied(server::ApplyResponse applied, Duration encoding,
                                const server::Requester& client, CallCost* account, Done done) {
  if (const auto* removed = std::get_if<mvcc::DeleteRangeResult>(&applied.result)) {
    count_scanned(account, removed->keys_scanned);
  } else if (const auto* txn = std::get_if<mvcc::TxnResult>(&applied.result)) {
    count_scanned(account, txn->keys_scanned);
  }
  const auto encode = [this](const server::ApplyResponse& result, const server::Requester& to) {
    SharedBytes response = encode_applied(context_, result);
    context_.read_admission.note_response(to, response.size());
    return response;
  };
  if (server::cost_class(encoding) == 0) return done(encode(applied, client));
  context_.read_admission.post(
      encoding, [encode, client, result = std::move(applied), answer = std::move(done)]() mutable {
        answer(encode(result, client));
      });
}

/// Proposes a write once its response is admitted and fits in memory. A write cannot wait or be
/// rejected after it is applied, so the size of the response is predicted from the present state.
template <class Propose>
void KvService::if_response_fits(const CallInfo& info, const SharedBytes& request,
                                 mvcc::TxnRequest txn, const mvcc::Cost& cost, Done done,
                                 Propose propose) {
  const bool must_measure = may_return_much(context_, cost);
  // `propose` may hold another copy of the decoded transaction.
  const ReadOptions options{true, must_measure ? read_cost(cost) : encoding_cost(cost),
                            request.size() + 2 * decoded_bytes(txn)};
  when_readable(options, info, std::move(done),
                [this, must_measure, cost, copies = kCopiesOfWrite * request.size(),
                 txn = std::move(txn), propose = std::move(propose),
                 known = info](const Attempt& attempt, Done& answer) -> Shortage {
                  std::size_t bytes =
                      must_measure ? response_memory(context_.server.store(), txn) : 0;
                  // A grant for the response replaces the one for the write's copies.
                  if (bytes > net::kSmallMessageBytes) bytes += copies;
                  std::optional<Grant> grant = claim_for(attempt, bytes);
                  if (!grant) return bytes;
                  std::move(*grant).keep_for(attempt.client.gone);
                  context_.read_admission.note_response(
                      attempt.client, static_cast<std::size_t>(cost.bytes_returned));
                  propose(known, std::move(answer));
                  return {};
                });
}

void KvService::put(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_put(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_put(*decoded); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  const mvcc::Cost cost = mvcc::estimate_cost(context_.server.store(), *decoded);
  const std::size_t bytes = request.size();
  when_writable(
      info, bytes, std::move(done),
      [this, cost, body = std::move(request)](const CallInfo& known, Done answer) mutable {
        admit_put(known, std::move(body), cost, std::move(answer));
      });
}

void KvService::admit_put(const CallInfo& info, SharedBytes request, const mvcc::Cost& cost,
                          Done done) {
  if (!has_large_response(context_, cost)) {
    return propose(server::Op::kPut, std::move(request), info, cost, std::move(done));
  }
  if_response_fits(info, request, {}, cost, std::move(done),
                   [this, request, cost](const CallInfo& known, Done answer) {
                     propose(server::Op::kPut, request, known, cost, std::move(answer));
                   });
}

void KvService::delete_range(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_delete_range(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_delete_range(*decoded); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  const mvcc::Cost cost = mvcc::estimate_cost(context_.server.store(), *decoded);
  auto erase = [this, request, cost](const CallInfo& known, Done answer) {
    propose(server::Op::kDeleteRange, request, known, cost, std::move(answer));
  };
  // The size of a range is not disclosed to a client that may not read it.
  if (!has_large_response(context_, cost) || !permissions().check(info.by, *decoded)) {
    return erase(info, std::move(done));
  }
  mvcc::TxnRequest txn;
  txn.success.push_back({*decoded});
  if_response_fits(info, request, std::move(txn), cost, std::move(done), std::move(erase));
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

/// Caution: up to 3.6, etcd members skip the top-level ranges of a transaction that another member
/// proposed. They would apply its writes even if the proposer rejects it because of a range. So no
/// transaction that could fail this way is proposed: this function checks the permissions, and
/// propose_txn() handles the revisions.
void KvService::write_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn,
                          Done done) {
  if (info.by.revision <= context_.server.auth_store().revision() &&
      permissions().check(info.by, txn)) {
    return admit_txn(info, std::move(request), std::move(txn), std::move(done));
  }
  // The check failed, or the token is newer than this member's auth store. The member may not have
  // applied the latest grant yet, so the check is repeated after a read index.
  const ReadOptions options{false, operations_cost(request.size()),
                            request.size() + decoded_bytes(txn)};
  when_readable(options, info, std::move(done),
                [this, request = std::move(request), txn = std::move(txn), known = info](
                    const Attempt& attempt, Done& answer) mutable -> Shortage {
                  known.by = attempt.by;
                  if (auto status = permissions().check(known.by, txn); failed(status, answer))
                    return {};
                  admit_txn(known, request, txn, std::move(answer));
                  return {};
                });
}

void KvService::admit_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn,
                          Done done) {
  const mvcc::Cost cost = mvcc::estimate_cost(context_.server.store(), txn);
  if (!has_large_response(context_, cost)) {
    return propose_txn(info, std::move(request), std::move(txn), cost, std::move(done));
  }
  if_response_fits(info, request, txn, cost, std::move(done),
                   [this, request, txn, cost](const CallInfo& known, Done answer) {
                     propose_txn(known, request, txn, cost, std::move(answer));
                   });
}

/// A revision that is valid now may be compacted before the entry is applied. A range that
/// specifies a revision is therefore proposed inside a nested transaction, which members of every
/// release check.
void KvService::propose_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn,
                            const mvcc::Cost& cost, Done done) {
  if (!has_range_with_revision(txn))
    return propose(server::Op::kTxn, std::move(request), info, cost, std::move(done));
  context_.server.kv().propose(
      server::Op::kTxn, nest_ranges_with_revision(request.view()).view(), info.by,
      [this, request, txn = std::move(txn), encoding = encoding_cost(cost), client = info.requester,
       account = info.cost, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (failed(applied, done)) return;
        unnest_ranges_with_revision(txn, std::get<mvcc::TxnResult>(applied->result));
        respond_applied(*std::move(applied), encoding, client, account, std::move(done));
      },
      with_work(info.requester, cost));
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

void KvService::compact(const CallInfo& info, SharedBytes request, Done done) {
  // A physical compaction holds its write admission until it has finished, so each client may have
  // only a few of them.
  constexpr std::uint32_t kPhysicalField = 2;
  ClientQuota::Share share;
  if (peek_number(request.view(), kPhysicalField) != 0) {
    share = physical_compactions_.take(client_key(info), 1);
    if (share == nullptr) return done(Unexpected(server::errors::too_many_requests()));
  }
  propose(server::Op::kCompaction, std::move(request), info, {},
          [share = std::move(share), done = std::move(done)](Result<SharedBytes> response) mutable {
            share.reset();
            done(std::move(response));
          });
}

}  // namespace truss::api
