#include "services/kv_admission.h"

#include <optional>
#include <utility>
#include <variant>

#include "admission/request_cost.h"
#include "calls/api_errors.h"

namespace truss::api {

net::MemoryAccount::Claim claim_of(net::Purpose purpose, std::size_t bytes,
                                   const server::Requester& client, std::size_t connection) {
  return {purpose, bytes, connection, client.gone, client.deadline};
}

Unexpected claim_error(const Error& error, std::string_view what, std::size_t bytes) {
  return Unexpected(error.code == Code::kCanceled ? errors::client_left()
                                                  : errors::no_memory(what, bytes));
}

std::size_t memory_connection(const Context& context, const CallInfo& info) {
  return context.memory->is_set() ? net::MemoryAccount::connection_of(info.caller.address) : 0;
}

Result<std::unique_ptr<net::MemoryAccount::Charge>> charge_request(const Context& context,
                                                                   const CallInfo& info,
                                                                   std::size_t bytes) {
  if (bytes <= net::kSmallMessageBytes) return nullptr;
  auto charge = std::make_unique<net::MemoryAccount::Charge>(
      context.memory, net::MemoryAccount::Kind::kCalls, info.caller.address);
  if (!charge->grow_to(bytes)) return Unexpected(charge->rejection());
  return charge;
}

bool exceeds_estimate(std::size_t bytes, Duration cost) {
  return bytes > ReadAdmission::kSmallResponseBytes &&
         (cost <= ReadAdmission::kSmallRead || response_cost(bytes) > 8 * cost);
}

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

}  // namespace truss::api
