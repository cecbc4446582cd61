#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss::bolt {
class Tx;
}

/// Buckets `members`, `members_removed` and `cluster`. A member in them is its JSON
/// (truss/cluster/member_json.h).
namespace truss::schema {

/// Key of buckets `members` and `members_removed`: the id as `%x`.
std::string member_key(std::uint64_t id);
inline std::string member_key(raft::NodeId id) { return member_key(id.value()); }
/// Errors: kCorruption unless 1 to 16 lower-case hex digits.
Result<std::uint64_t> parse_member_key(ByteView key);

struct Downgrade {
  std::string target_version;
  bool enabled = false;

  friend bool operator==(const Downgrade&, const Downgrade&) = default;
};
std::string encode_downgrade(const Downgrade& downgrade);
Result<Downgrade> decode_downgrade(ByteView json);

/// Value of each entry of bucket `members_removed`.
inline constexpr ByteView kRemovedValue = "removed";

/// All of a db's membership. Absent buckets count as empty.
struct Membership {
  std::vector<cluster::Member> members;  ///< by bucket order (hex text)
  std::vector<raft::NodeId> removed;     ///< by bucket order (hex text)
  std::string cluster_version;           ///< "3.4.0", empty if unset
  std::optional<Downgrade> downgrade;
};
/// Errors: kCorruption, those of bolt. Thread: the transaction's.
Result<Membership> read_membership(bolt::Tx& tx);

}  // namespace truss::schema
