#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "truss/mvcc/cost.h"
#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// Decides when the reads of one write request run that only its response needs: its ranges and
/// previous values. The changes and the errors of the request are the same in every mode.
///
/// Thread: one at a time. It may move to another thread once the request has been applied.
class ResponseReads {
 public:
  enum class Mode : std::uint8_t {
    kImmediate,
    kDeferLarge,  ///< Reads that exceed a small budget for the request are left to complete().
    kSkip,        ///< No client waits for the response, so these parts of it stay empty.
  };
  explicit ResponseReads(Mode mode = Mode::kImmediate) : mode_(mode) {}

  /// Returns what `request` finds in `txn` now, or an empty result if the read is deferred or
  /// skipped. `operation` counts the ranges, puts and deletions that the request executed before.
  /// Errors: kCorruption. Thread: apply.
  Result<RangeResult> read(const Store& store, WriteTxn& txn, const RangeRequest& request,
                           std::size_t operation);

  /// Whether the result of the request is incomplete without a call of complete().
  bool has_deferred() const { return !deferred_.empty(); }
  /// Runs the deferred reads and stores what they find in the result of the request. Errors: those
  /// of DeferredRange::read. The request has been applied even then.
  Result<> complete(PutResult& result);
  Result<> complete(DeleteRangeResult& result);
  Result<> complete(TxnResult& result);

 private:
  bool fits_budget(const Store& store, const RangeRequest& request);
  /// Runs the deferred read of the next operation, if it has one.
  template <class Response>
  Result<> complete_operation(Response& response);
  Result<> complete_operations(TxnResult& result);

  Mode mode_;
  Cost spent_;
  /// The deferred reads, each with the number of its operation.
  std::vector<std::pair<std::size_t, DeferredRange>> deferred_;
  std::size_t operation_ = 0;  ///< the next one to complete
  std::size_t completed_ = 0;  ///< the number of `deferred_` that have run
  std::int64_t keys_scanned_ = 0;
  std::int64_t values_fetched_ = 0;
};

}  // namespace truss::mvcc
