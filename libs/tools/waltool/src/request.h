#pragma once

#include <optional>
#include <variant>

#include "truss/common/bytes.h"
#include "truss/mvcc/requests.h"

/// Decodes the requests in WAL entries that change keys, leases or alarms.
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
/// A change to users, roles or the authentication switch. After such a change, the effect of an
/// entry depends on the user who sent it.
struct AuthChange {};

using LoggedRequest =
    std::variant<std::monostate, mvcc::PutRequest, mvcc::DeleteRangeRequest, mvcc::TxnRequest,
                 CompactRequest, GrantRequest, RevokeRequest, AlarmChange, AuthChange>;

/// Decodes an entry's payload. Returns monostate for any other kind of request and for invalid
/// data. Views in the result point into `data`.
LoggedRequest decode_request(ByteView data);

}  // namespace truss::waltool
