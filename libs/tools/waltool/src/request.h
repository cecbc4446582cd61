#pragma once

#include <optional>
#include <variant>

#include "truss/common/bytes.h"
#include "truss/mvcc/requests.h"

/// The requests of log entries that change keys, leases or alarms.
namespace truss::waltool {

struct CompactRequest {
  std::int64_t revision = 0;
};
struct GrantRequest {
  std::int64_t ttl = 0;
  std::int64_t id = 0;
};
struct RevokeRequest {
  std::int64_t id = 0;
};
struct AlarmChange {
  std::int64_t action = 0;  ///< 1: on, 2: off
  std::int64_t member = 0;
  std::int64_t alarm = 0;  ///< 1: NOSPACE
};
/// Users, roles, and whether they count: what is applied then depends on who asked.
struct AuthChange {};

using LoggedRequest =
    std::variant<std::monostate, mvcc::PutRequest, mvcc::DeleteRangeRequest, mvcc::TxnRequest,
                 CompactRequest, GrantRequest, RevokeRequest, AlarmChange, AuthChange>;

/// monostate for all that changes none of these. Views point into `data`.
LoggedRequest decode_request(ByteView data);

}  // namespace truss::waltool
