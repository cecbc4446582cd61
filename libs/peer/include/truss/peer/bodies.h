#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/error.h"
#include "truss/peer/types.h"
#include "truss/snap/db_receiver.h"

/// Bodies of the short requests between members, both ways: JSON as Go writes it, and the few
/// Protobuf messages of the lease requests.
///
/// Readers are bounds-checked and take bodies of at most 4 MiB. *Errors:* kInvalidArgument.
/// *Thread:* any.
namespace truss::peer {

/// The answer of `GET /members`.
Result<std::vector<Member>> parse_members(std::string_view json);

/// `{"etcdserver":"3.4.23","etcdcluster":"3.4.0"}`, from 3.6 on with `"storage":"3.6.0"`.
std::string versions_json(const PeerVersions& versions);
/// `not_decided` and `unknown` become empty.
Result<PeerVersions> parse_versions(std::string_view json);

/// `{"revision":7}`, or `{}` of 0.
std::string hash_kv_request_json(std::int64_t revision);
Result<std::int64_t> parse_hash_kv_request(std::string_view json);
/// Zeros are left out; `hash_revision` only `with_hash_revision` (3.6 and later).
std::string hash_kv_json(const PeerHashKv& answer, bool with_hash_revision);
Result<PeerHashKv> parse_hash_kv(std::string_view json);

/// LeaseKeepAliveRequest and LeaseKeepAliveResponse (without its header).
std::string renew_request(std::int64_t id);
Result<std::int64_t> parse_renew_request(std::string_view bytes);
std::string renew_response(std::int64_t id, std::int64_t ttl_seconds);
/// The TTL. *Errors:* also if it speaks of another lease.
Result<std::int64_t> parse_renew_response(std::string_view bytes, std::int64_t id);

/// LeaseInternalRequest and LeaseInternalResponse.
struct TimeToLiveRequest {
  std::int64_t id = 0;
  bool keys = false;

  friend bool operator==(const TimeToLiveRequest&, const TimeToLiveRequest&) = default;
};
std::string time_to_live_request(const TimeToLiveRequest& request);
/// *Errors:* also without the inner request, on which etcd's handler panics.
Result<TimeToLiveRequest> parse_time_to_live_request(std::string_view bytes);
std::string time_to_live_response(const PeerLease& answer);
Result<PeerLease> parse_time_to_live_response(std::string_view bytes);

/// The hashes by which our members find where their data differ, and the keys of some slots.
/// Format: Protobuf {1 revision}; {1 revision, 2 u32le of each slot, 3 started}; {1 revision, 2
/// slot…}; {1 {1 key, 2 its hash, 3 revision, 4 its record's hash, 5 sub}…, 2 more}.
std::string slot_hashes_request(std::int64_t revision);
Result<std::int64_t> parse_slot_hashes_request(std::string_view bytes);
std::string slot_hashes_response(const SlotHashes& answer);
Result<SlotHashes> parse_slot_hashes_response(std::string_view bytes);
std::string slot_keys_request(const SlotKeysRequest& request);
Result<SlotKeysRequest> parse_slot_keys_request(std::string_view bytes);
std::string slot_keys_response(const SlotKeys& answer);
Result<SlotKeys> parse_slot_keys_response(std::string_view bytes);

}  // namespace truss::peer
