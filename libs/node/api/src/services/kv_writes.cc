#include <optional>
#include <utility>
#include <variant>

#include "admission/request_cost.h"
#include "calls/api_errors.h"
#include "calls/permit.h"
#include "codec/kv_rewrite.h"
#include "codec/wire_peek.h"
#include "services/kv_admission.h"
#include "services/kv_service.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/txn.h"

// The part of KvService that proposes writes through raft and responds when they are applied.
namespace truss::api {
namespace {

server::Requester with_work(server::Requester requester, const mvcc::Cost& cost) {
  requester.work = apply_cost(cost);
  return requester;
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
