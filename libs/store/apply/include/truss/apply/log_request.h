#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "truss/apply/response.h"
#include "truss/auth/auth_info.h"
#include "truss/auth/requests.h"
#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/requests.h"
#include "truss/schema/membership.h"

/// What one normal log entry asks for. All views point into the entry's bytes.
namespace truss::apply {

struct CompactionRequest {
  std::int64_t revision = 0;
  bool physical = false;
};
struct LeaseGrantRequest {
  std::int64_t ttl_seconds = 0;
  std::int64_t id = 0;
};
struct LeaseRevokeRequest {
  std::int64_t id = 0;
};
struct LeaseCheckpointRequest {
  std::vector<lease::Checkpoint> checkpoints;
};
struct AlarmRequest {
  static constexpr std::uint32_t kDiskFullField = 1000;  ///< etcd ignores this field

  AlarmAction action = AlarmAction::kGet;
  AlarmMember alarm;
  bool disk_full = false;  ///< a member raises the alarm because its disk is full
};
struct ClusterVersionSet {
  std::string version;  ///< `3.6.0`
};
struct MemberAttributesSet {
  raft::NodeId member;
  std::string name;
  std::vector<std::string> client_urls;
};
struct DowngradeInfoSet {
  schema::Downgrade info;
};
/// The bare v2 Request that 3.4 and 3.5 log for attributes and the cluster version.
struct LegacyRequest {
  std::uint64_t id = 0;
  std::string method;
  std::string path;
  std::string value;
};
/// A known operation that changes nothing: a read, a test of etcd's own.
struct NoChange {
  static constexpr std::uint32_t kRangeField = 3;

  std::uint32_t field = 0;  ///< of InternalRaftRequest
  ByteView encoded{};
};

/// A txn nested too deeply to be decoded as a tree; etcd takes such with a high `--max-txn-ops`.
struct DeepTxn {
  ByteView encoded;
};

struct LogRequest {
  std::uint64_t id = 0;  ///< finds the waiter
  auth::AuthInfo by;     ///< who asked; nobody while authentication is off
  std::variant<std::monostate, mvcc::PutRequest, mvcc::DeleteRangeRequest, mvcc::TxnRequest,
               CompactionRequest, LeaseGrantRequest, LeaseRevokeRequest, LeaseCheckpointRequest,
               AlarmRequest, ClusterVersionSet, MemberAttributesSet, DowngradeInfoSet,
               LegacyRequest, NoChange, auth::Request, DeepTxn>
      op;
  bool is_bare = false;  ///< a LegacyRequest that is not inside an InternalRaftRequest
};

/// Decodes an entry's data as etcd does: strictly as an InternalRaftRequest (every nested message
/// eagerly), and if that fails as a bare legacy Request.
/// Errors: kCorruption if it is neither.
Result<LogRequest> decode_log_request(ByteView data);

/// Encodes an operation for Proposer::propose() or encode_internal_request().
std::string encode_body(const CompactionRequest& op);
std::string encode_body(const LeaseGrantRequest& op);
std::string encode_body(const LeaseRevokeRequest& op);
std::string encode_body(const LeaseCheckpointRequest& op);
std::string encode_body(const AlarmRequest& op);
std::string encode_body(const ClusterVersionSet& op);
std::string encode_body(const MemberAttributesSet& op);
std::string encode_body(const DowngradeInfoSet& op);

/// Returns the name and the client URLs that `request` publishes, in either encoding.
std::optional<MemberAttributesSet> attributes_set_by(const LogRequest& request);
/// Returns the cluster version that `request` sets, or an empty string if it sets none.
std::string version_set_by(const LogRequest& request);

/// The request inside a txn's op field. Errors: kCorruption.
Result<mvcc::TxnRequest> decode_txn_request(ByteView body);
Result<mvcc::PutRequest> decode_put_request(ByteView body);

}  // namespace truss::apply
