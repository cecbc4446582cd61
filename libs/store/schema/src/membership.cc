#include "truss/schema/membership.h"

#include "bucket_scan.h"
#include "truss/cluster/member_json.h"
#include "truss/common/format.h"
#include "truss/common/hex.h"
#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/json/json.h"
#include "truss/schema/buckets.h"

namespace truss::schema {

std::string member_key(std::uint64_t id) { return hex_text(id); }

Result<std::uint64_t> parse_member_key(ByteView key) {
  const auto id = parse_lower_hex(key);
  if (!id)
    return fail(Code::kCorruption, "malformed member id " + truss::quoted(key.substr(0, 40)));
  return *id;
}

std::string encode_downgrade(const Downgrade& downgrade) {
  return json_object([&](JsonWriter& json) {
    json.field("target-version", downgrade.target_version).field("enabled", downgrade.enabled);
  });
}

Result<Downgrade> decode_downgrade(ByteView json) {
  TRUSS_ASSIGN(const auto object, Json::parse_record(json, "downgrade"));
  Downgrade downgrade;
  if (!object["target-version"].read(downgrade.target_version))
    return fail(Code::kCorruption, "downgrade: field target-version is not a string");
  if (!object["enabled"].read(downgrade.enabled))
    return fail(Code::kCorruption, "downgrade: field enabled is not a bool");
  return downgrade;
}

Result<Membership> read_membership(bolt::Tx& tx) {
  Membership out;
  TRUSS_TRY(scan_bucket(tx, BucketId::kMembers, [&](ByteView key, ByteView value) -> Result<> {
    TRUSS_ASSIGN(const std::uint64_t id, parse_member_key(key));
    TRUSS_ASSIGN(auto read, cluster::parse_member_json(value));
    if (read.member.id.value() != id) {
      return fail(Code::kCorruption, "member " + member_key(read.member.id) +
                                         " is stored under the key of another member");
    }
    out.members.push_back(std::move(read.member));
    return {};
  }));
  TRUSS_TRY(scan_bucket(tx, BucketId::kMembersRemoved, [&](ByteView key, ByteView) -> Result<> {
    TRUSS_ASSIGN(const std::uint64_t id, parse_member_key(key));
    out.removed.emplace_back(id);
    return {};
  }));
  TRUSS_TRY(scan_bucket(tx, BucketId::kCluster, [&](ByteView key, ByteView value) -> Result<> {
    if (key == kClusterVersionKey) out.cluster_version = value;
    if (key == kDowngradeKey) {
      TRUSS_ASSIGN(out.downgrade, decode_downgrade(value));
    }
    return {};
  }));
  return out;
}

}  // namespace truss::schema
