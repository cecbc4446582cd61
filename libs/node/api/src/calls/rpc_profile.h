#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "truss/common/bytes.h"

/// What accounting and logs know about each RPC.
namespace truss::api {

/// Identifies the RPCs whose messages accounting and logs inspect.
enum class RpcShape : std::uint8_t {
  kOther,
  kRange,
  kPut,
  kDelete,
  kTxn,
  kWatch,
  kLeaseGrant,
  kLease,
  kMemberAdd,
  kHealth,
};

/// A field of a request that the audit log may show. Fields that are not listed are never logged.
struct AuditedField {
  enum class Type : std::uint8_t { kText, kNumber, kLeaseId, kMemberId };
  std::string_view label = {};  ///< empty for an unused element
  Type type = Type::kText;
  std::uint32_t number = 0;
  std::uint32_t inner_number = 0;  ///< if not 0, the field with this number in that message
};

struct RpcProfile {
  RpcShape shape = RpcShape::kOther;
  /// Whether `--audit-log=writes` records the RPC. A transaction is recorded if it can write.
  bool is_mutating = false;
  std::array<AuditedField, 4> fields = {};
};

/// An RPC without a profile of its own counts as mutating, so that a new RPC is audited by default.
RpcProfile profile_of(std::string_view path);

enum class RequestKind : std::uint8_t { kRead, kWrite, kWatch, kLease, kOther };

struct RequestSummary {
  RequestKind kind = RequestKind::kOther;
  ByteView first_key = {};  ///< empty if the request names no key
};

/// Looks into the canonical encoding of a request, without allocating memory.
RequestSummary summarize(const RpcProfile& profile, ByteView request);

/// Field numbers of TxnRequest, and of the RequestOp and ResponseOp in a transaction.
namespace txn_field {
inline constexpr std::uint32_t kCompare = 1, kSuccess = 2, kFailure = 3;
inline constexpr std::uint32_t kRange = 1, kPut = 2, kDelete = 3, kTxn = 4;
}  // namespace txn_field

}  // namespace truss::api
