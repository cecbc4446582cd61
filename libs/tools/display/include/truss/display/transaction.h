#pragma once

#include <cstdint>
#include <string>

#include "truss/display/value_display.h"

namespace truss::mvcc {
struct PutRequest;
struct TxnRequest;
}  // namespace truss::mvcc

namespace truss::display {

/// What happened to a transaction. The WAL does not record this.
enum class Branch : std::uint8_t { kUnknown, kThen, kElse, kRejected };

/// Returns one line, such as `put "k" 812 B (v1 Pod default/web)`.
std::string put_text(const mvcc::PutRequest& put, const ValueDisplay& display);

/// Returns one line, such as `txn if mod("k") = 7 then {put "k" 3 B} else {get "k"} -> then ran`.
/// The comparisons have etcdctl's syntax.
std::string transaction_text(const mvcc::TxnRequest& txn, Branch branch,
                             const ValueDisplay& display);

/// Writes an object with the lists `compare`, `then` and `else`, and `branch` if that is known.
void write_transaction(JsonWriter& json, const mvcc::TxnRequest& txn, Branch branch,
                       const ValueDisplay& display);

}  // namespace truss::display
