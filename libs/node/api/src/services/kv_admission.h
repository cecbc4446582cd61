#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "admission/request_cost.h"
#include "calls/api_errors.h"
#include "calls/permit.h"
#include "services/kv_service.h"
#include "truss/mvcc/txn.h"

// The part of KvService that makes a request wait for a read index, for admission and for memory.
//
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
namespace truss::api {

using net::kCopiesOfWrite;
/// The copies of a write of this size take less than its call, which its connection is charged for.
inline constexpr std::size_t kTinyWriteBytes = 1 << 10;

using Grant = net::MemoryAccount::Grant;

net::MemoryAccount::Claim claim_of(net::Purpose purpose, std::size_t bytes,
                                   const server::Requester& client, std::size_t connection);

/// Returns the error for a claim of `bytes` that has failed.
Unexpected claim_error(const Error& error, std::string_view what, std::size_t bytes);

std::size_t memory_connection(const Context& context, const CallInfo& info);

/// Charges a client for the `bytes` of a request that has to wait. Returns null for a small one.
Result<std::unique_ptr<net::MemoryAccount::Charge>> charge_request(const Context& context,
                                                                   const CallInfo& info,
                                                                   std::size_t bytes);

/// Whether a read must be admitted again, because its response of `bytes` is large although the
/// read was estimated as small, or costs over eight times the estimate.
bool exceeds_estimate(std::size_t bytes, Duration cost);

/// Returns the memory of a transaction's decoded operations.
std::size_t decoded_bytes(const mvcc::TxnRequest& txn);

// Passes the error of a Result to `done`; true if there was one.
template <class T>
bool failed(Result<T>& result, Done& done) {
  if (result) return false;
  done(Unexpected(std::move(result).error()));
  return true;
}

inline void count_scanned(CallCost* account, std::int64_t keys) {
  if (account != nullptr) account->keys_scanned += keys;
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

template <class Write>
void KvService::when_writable(const CallInfo& info, std::size_t bytes, Done done, Write write) {
  if (bytes <= (context_.memory->is_short() ? kTinyWriteBytes : net::kSmallMessageBytes)) {
    context_.memory->note(kCopiesOfWrite * bytes);
    return write(info, std::move(done));
  }
  auto claim = claim_of(net::Purpose::kWrite, kCopiesOfWrite * bytes, info.requester,
                        memory_connection(context_, info));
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
                          if (!grant) return answer(claim_error(grant.error(), "request", bytes));
                          std::move(*grant).keep_for(info.requester.gone);
                          later(info, std::move(answer));
                        });
}

}  // namespace truss::api
