#include "apply/deferred_response.h"

#include <utility>
#include <variant>

#include "requests/once_callback.h"
#include "truss/common/check.h"

namespace truss::server {
namespace {

Result<> run_deferred_reads(mvcc::ResponseReads& reads, ApplyResponse& response) {
  if (auto* put = std::get_if<mvcc::PutResult>(&response.result)) return reads.complete(*put);
  if (auto* txn = std::get_if<mvcc::TxnResult>(&response.result)) return reads.complete(*txn);
  auto* deletion = std::get_if<mvcc::DeleteRangeResult>(&response.result);
  TRUSS_CHECK(deletion != nullptr);
  return reads.complete(*deletion);
}

Result<ApplyResponse> with_deferred_reads(mvcc::ResponseReads reads, ApplyResponse response) {
  if (const Result<> status = run_deferred_reads(reads, response); !status) {
    // The read's own error would tell the client that nothing was written.
    return fail(Code::kUnknown,
                "etcdserver: the request's writes were applied, but its read failed: " +
                    status.error().message);
  }
  return response;
}

}  // namespace

void complete_response(Executor& executor, mvcc::ResponseReads reads, ApplyResponse response,
                       ApplyCallback done) {
  executor.post([reads = std::move(reads), response = std::move(response),
                 respond = OnceCallback<ApplyResponse>(std::move(done))]() mutable {
    respond(with_deferred_reads(std::move(reads), std::move(response)));
  });
}

}  // namespace truss::server
