#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "truss/apply/vocabulary.h"
#include "truss/mvcc/requests.h"
#include "truss/raft/types.h"
#include "truss/schema/auth.h"

namespace truss::apply {

struct LeaseGrantResult {
  std::int64_t id = 0;
  std::int64_t ttl_seconds = 0;  ///< as granted: never below the minimum
};

enum class AlarmType : std::int32_t { kNone = 0, kNoSpace = 1, kCorrupt = 2 };
enum class AlarmAction : std::int32_t { kGet = 0, kActivate = 1, kDeactivate = 2 };

struct AlarmMember {
  raft::NodeId member;
  AlarmType alarm = AlarmType::kNone;

  friend auto operator<=>(const AlarmMember&, const AlarmMember&) = default;
};

/// `memberID:185828541645115251 alarm:NOSPACE `: the form in Status.errors (with its last space).
std::string alarm_text(const AlarmMember& alarm);

/// Answer of an alarm operation: the alarms it names.
struct AlarmResult {
  std::vector<AlarmMember> alarms;
};

/// Answer of a membership change: the members as of applying it, ascending by id.
struct MembersResult {
  std::vector<Member> members;
  Member changed;  ///< the member added, or as it is after the change
};

/// Counts of applied membership changes, named after the operations of etcd's v2 store.
struct MembershipWrites {
  std::uint64_t created = 0;
  std::uint64_t set = 0;
  std::uint64_t deleted = 0;
};

/// Answer of an operation on users and roles: what it asked for.
struct AuthResult {
  std::string token{};                            ///< of Authenticate
  bool enabled = false;                           ///< of AuthStatus, as the next
  std::uint64_t revision = 0;                     ///< of the auth store
  std::vector<std::string> names{};               ///< users, roles, or a user's roles
  std::vector<schema::Permission> permissions{};  ///< of a role
};

/// What applying one proposal gave. `revision` is the store's at that moment: what the response
/// header shows. monostate: nothing but the header.
struct ApplyResponse {
  std::int64_t revision = 0;
  std::variant<std::monostate, mvcc::PutResult, mvcc::DeleteRangeResult, mvcc::TxnResult,
               LeaseGrantResult, AlarmResult, MembersResult, AuthResult>
      result;
};

}  // namespace truss::apply
