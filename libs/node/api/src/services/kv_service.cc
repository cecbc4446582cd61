#include "services/kv_service.h"

#include <algorithm>
#include <optional>

#include "calls/api_errors.h"
#include "calls/permit.h"
#include "codec/kv_rewrite.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/txn.h"

namespace truss::api {
namespace {

// Passes the error of a Result to `done`; true if there was one.
template <class T>
bool failed(Result<T>& result, Done& done) {
  if (result) return false;
  done(Unexpected(std::move(result).error()));
  return true;
}

/// Whether a range may take so long that other reads should not queue behind it.
bool takes_long(const mvcc::Store& store, const mvcc::RangeRequest& range) {
  constexpr std::int64_t kFewKeys = 1'000;
  const bool stops_early = range.sort_order == mvcc::SortOrder::kNone &&
                           range.min_mod_revision == 0 && range.max_mod_revision == 0 &&
                           range.min_create_revision == 0 && range.max_create_revision == 0;
  if (range.range_end.empty()) return false;
  if (stops_early && range.limit > 0 && range.limit <= kFewKeys) return false;
  if (range.revision > 0) return true;
  return !range.count_only && store.live_keys(range.key, range.range_end) > kFewKeys;
}

bool takes_long(const mvcc::Store& store, const mvcc::TxnRequest& txn) {
  const auto long_one = [&](const mvcc::RequestOp& op) {
    if (const auto* range = std::get_if<mvcc::RangeRequest>(&op.op)) {
      return takes_long(store, *range);
    }
    const auto* inner = std::get_if<mvcc::TxnRequest>(&op.op);
    return inner != nullptr && takes_long(store, *inner);
  };
  return std::any_of(txn.success.begin(), txn.success.end(), long_one) ||
         std::any_of(txn.failure.begin(), txn.failure.end(), long_one);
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

/// Beyond this number of keys, the exact count of a response does not matter.
constexpr std::int64_t kManyReturnedKeys = 1'000;

std::int64_t most_keys(const mvcc::Store& store, const mvcc::RangeRequest& range) {
  if (range.count_only) return 0;
  if (range.range_end.empty()) return 1;
  const std::int64_t keys =
      range.revision > 0 ? kManyReturnedKeys : store.live_keys(range.key, range.range_end);
  return range.limit > 0 ? std::min(keys, range.limit) : keys;
}

/// Returns how many keys the response may hold, from the index alone.
std::int64_t most_keys(const mvcc::Store& store, const mvcc::TxnRequest& txn) {
  std::int64_t keys = 0;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const mvcc::RequestOp& op : *branch) {
      if (const auto range = returned_range(op)) keys += most_keys(store, *range);
      if (const auto* inner = std::get_if<mvcc::TxnRequest>(&op.op))
        keys += most_keys(store, *inner);
    }
  }
  return keys;
}

/// Whether the response may take so much of the limit that its size is worth an additional read.
bool may_return_much(const Context& context, const mvcc::TxnRequest& txn) {
  if (!context.memory_gate.is_set()) return false;
  const std::int64_t keys = most_keys(context.server.store(), txn);
  const std::uint64_t most_bytes =
      static_cast<std::uint64_t>(keys) * context.server.config().max_request_bytes;
  return keys > 2 && most_bytes > context.memory_gate.limit() / 16;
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
  PendingRead(const CallInfo& info, Done respond, Read run)
      : done(std::move(respond)), read(std::move(run)) {
    who.token = info.token;
    who.common_name = info.common_name;
    who.requester = info.requester;
  }
  Done done;
  Read read;
  CallInfo who;
};

template <class Read>
void KvService::when_readable(ReadOptions options, const CallInfo& info, Done done, Read read) {
  Shortage shortage;
  if (options.serializable && !options.takes_long) {
    shortage = read(Attempt{info.by, info.requester, false}, done);
    if (!shortage) return;
  }
  auto pending = std::make_unique<PendingRead<Read>>(info, std::move(done), std::move(read));
  if (shortage) return wait_for_memory(*shortage, std::move(pending));
  if (options.takes_long) pending->who.call = info.call;
  auto resume = [this, options, pending = std::move(pending)](Result<> ready) mutable {
    if (failed(ready, pending->done)) return;
    Task task = [this, pending = std::move(pending)]() mutable {
      resume_read(std::move(pending), false);
    };
    options.takes_long ? context_.bulk.post(std::move(task)) : short_reads_.add(std::move(task));
  };
  if (options.serializable) return resume({});
  context_.server.kv().linearizable_read_notify(std::move(resume));
}

template <class Read>
void KvService::resume_read(std::unique_ptr<PendingRead<Read>> pending, bool has_waited) {
  const CallInfo& who = pending->who;
  if (context_.stopping) return pending->done(Unexpected(server::errors::stopped()));
  if (who.call && who.call->cancelled()) return pending->done(Unexpected(errors::client_left()));
  const auto by = identify(context_, who);
  if (!by) return pending->done(Unexpected(by.error()));
  const Shortage shortage = pending->read(Attempt{*by, who.requester, has_waited}, pending->done);
  if (shortage) wait_for_memory(*shortage, std::move(pending));
}

/// The read index stays valid, because a later attempt can only see a newer state.
template <class Read>
void KvService::wait_for_memory(std::size_t bytes, std::unique_ptr<PendingRead<Read>> pending) {
  server::Requester client = pending->who.requester;
  context_.memory_gate.wait(bytes, std::move(client),
                            [this, pending = std::move(pending)](Result<> turn) mutable {
                              if (failed(turn, pending->done)) return;
                              resume_read(std::move(pending), true);
                            });
}

bool KvService::respond(const Attempt& attempt, std::size_t bytes,
                        absl::FunctionRef<SharedBytes()> encode, Done& done) {
  auto response =
      context_.memory_gate.try_encode(bytes, attempt.client, attempt.has_waited, encode);
  if (!response) return false;
  done(*std::move(response));
  return true;
}

void KvService::range(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_range(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_range(*decoded, strict_sort()); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  const ReadOptions options{decoded->serializable, takes_long(context_.server.store(), *decoded)};
  if (!options.serializable && context_.is_learner()) {
    return done(Unexpected(learner_refusal(context_)));
  }
  when_readable(
      options, info, std::move(done),
      [this, request = std::move(request), range = *decoded](const Attempt& attempt, Done& answer) {
        return read_range(attempt, range, answer);
      });
}

KvService::Shortage KvService::read_range(const Attempt& attempt, const mvcc::RangeRequest& range,
                                          Done& done) {
  if (auto status = permissions().check(attempt.by, range); failed(status, done)) return {};
  const MonoTime start = context_.clock.now();
  auto result = context_.server.store().range(range);
  Observed::Ranges& times = context_.observed.ranges;
  (result ? times.good : times.failed).add(context_.clock.now() - start);
  if (auto status = still_permitted(context_, attempt.by); failed(status, done)) return {};
  if (failed(result, done)) return {};
  const Header header = context_.header();
  const std::size_t bytes = context_.memory_gate.is_set() ? range_size(header, *result) : 0;
  const auto encode = [&] { return encode_range(header, *result); };
  if (respond(attempt, bytes, encode, done)) return {};
  return bytes + result->kvs.size() * sizeof(mvcc::KeyValue);
}

void KvService::propose(server::Op op, SharedBytes body, const CallInfo& info, Done done) {
  context_.server.kv().propose(
      op, body.view(), info.by,
      [this, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (failed(applied, done)) return;
        done(encode_applied(context_, *applied));
      },
      info.requester);
}

template <class Propose>
void KvService::if_response_fits(const CallInfo& info, mvcc::TxnRequest txn, Done done,
                                 Propose propose) {
  const ReadOptions options{
      .serializable = true,
      .takes_long = most_keys(context_.server.store(), txn) >= kManyReturnedKeys};
  when_readable(options, info, std::move(done),
                [this, txn = std::move(txn), propose = std::move(propose), known = info](
                    const Attempt&, Done& answer) -> Shortage {
                  const std::size_t bytes = response_memory(context_.server.store(), txn);
                  if (auto status = context_.memory_gate.admit_write(bytes); failed(status, answer))
                    return {};
                  propose(known, std::move(answer));
                  return {};
                });
}

void KvService::put(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_put(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_put(*decoded); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  if (auto status = context_.memory_gate.admit_write(request.size()); failed(status, done)) return;
  propose(server::Op::kPut, std::move(request), info, std::move(done));
}

void KvService::delete_range(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_delete_range(request.view());
  if (failed(decoded, done)) return;
  if (auto status = mvcc::check_delete_range(*decoded); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  auto erase = [this, request = std::move(request)](const CallInfo& known, Done answer) {
    propose(server::Op::kDeleteRange, request, known, std::move(answer));
  };
  if (!decoded->prev_kv) return erase(info, std::move(done));
  mvcc::TxnRequest txn;
  txn.success.push_back({*decoded});
  // The size of a range is not disclosed to a client that may not read it.
  if (!may_return_much(context_, txn) || !permissions().check(info.by, *decoded)) {
    return erase(info, std::move(done));
  }
  if_response_fits(info, std::move(txn), std::move(done), std::move(erase));
}

void KvService::txn(const CallInfo& info, SharedBytes request, Done done) {
  auto decoded = decode_txn(request.view());
  if (failed(decoded, done)) return;
  const auto max_ops = context_.server.config().max_txn_ops;
  if (auto status = mvcc::check_txn(*decoded, max_ops, strict_sort()); failed(status, done)) return;
  if (auto status = admitted(info); failed(status, done)) return;
  if (!mvcc::is_read_only(*decoded)) {
    if (auto status = context_.memory_gate.admit_write(request.size()); failed(status, done))
      return;
    // Caution: etcd 3.4 and 3.5 accept an unknown sort target into the raft log and then crash on
    // it at every restart. Never propose such an entry.
    if (!strict_sort()) {
      if (auto status = mvcc::check_txn(*decoded, max_ops, true); failed(status, done)) return;
    }
    return write_txn(info, std::move(request), *std::move(decoded), std::move(done));
  }
  const ReadOptions options{mvcc::is_serializable(*decoded),
                            takes_long(context_.server.store(), *decoded)};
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
  // This member may not have applied the latest grant yet.
  when_readable({.serializable = false, .takes_long = false}, info, std::move(done),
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
  if (!may_return_much(context_, txn)) {
    return propose_txn(info, std::move(request), std::move(txn), std::move(done));
  }
  if_response_fits(info, txn, std::move(done),
                   [this, request = std::move(request), txn](const CallInfo& known, Done answer) {
                     propose_txn(known, request, txn, std::move(answer));
                   });
}

/// A revision that is valid now may be compacted before the entry is applied. A range that
/// specifies a revision is therefore proposed inside a nested transaction, which members of every
/// release check.
void KvService::propose_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn,
                            Done done) {
  if (!has_dated_range(txn))
    return propose(server::Op::kTxn, std::move(request), info, std::move(done));
  context_.server.kv().propose(
      server::Op::kTxn, nest_dated_ranges(request.view()).view(), info.by,
      [this, request, txn = std::move(txn),
       done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (failed(applied, done)) return;
        unnest_dated_ranges(txn, std::get<mvcc::TxnResult>(applied->result));
        done(encode_applied(context_, *applied));
      },
      info.requester);
}

KvService::Shortage KvService::read_txn(const Attempt& attempt, const mvcc::TxnRequest& txn,
                                        Done& done) {
  if (auto status = permissions().check(attempt.by, txn); failed(status, done)) return {};
  auto result = mvcc::read_txn(context_.server.store(), txn);
  if (auto status = still_permitted(context_, attempt.by); failed(status, done)) return {};
  if (failed(result, done)) return {};
  const Header header = context_.header();
  const std::size_t bytes = context_.memory_gate.is_set() ? txn_size(header, *result) : 0;
  const auto encode = [&] { return encode_txn(header, *result); };
  if (respond(attempt, bytes, encode, done)) return {};
  return bytes;
}

void KvService::compact(const CallInfo& info, SharedBytes request, Done done) {
  propose(server::Op::kCompaction, std::move(request), info, std::move(done));
}

}  // namespace truss::api
