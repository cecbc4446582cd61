#include "truss/peer/bodies.h"

#include <algorithm>

#include "truss/cluster/member_json.h"
#include "truss/common/json_writer.h"
#include "truss/common/message.h"
#include "truss/json/json.h"

namespace truss::peer {
namespace {

constexpr std::size_t kMaxBodyBytes = 4u << 20;
constexpr auto kWorstCondition = static_cast<std::uint64_t>(cluster::Condition::kFailing);
constexpr std::uint64_t kLongestDelayMs = 1'000'000'000;

Unexpected malformed(const char* what) {
  return fail(Code::kInvalidArgument, std::string(what) + ": malformed message");
}

struct Renewal {
  std::int64_t id = 0;
  std::int64_t ttl_seconds = 0;
};
constexpr auto kRenewalLayout = [](auto& renewal, auto& field) {
  field(2, renewal.id);
  field(3, renewal.ttl_seconds);
};

constexpr auto kTimeToLiveLayout = [](auto& request, auto& field) {
  field(1, request.id);
  field(2, request.keys);
};
constexpr auto kLeaseLayout = [](auto& lease, auto& field) {
  std::optional<ByteView> header = ByteView();  // etcd sends an empty header.
  field(1, header);
  field(2, lease.id);
  field(3, lease.ttl_seconds);
  field(4, lease.granted_ttl_seconds);
  field(5, lease.keys);
};
// etcd wraps both lease messages in another message.
constexpr auto kWrappedTimeToLiveLayout = [](auto& request, auto& field) {
  field(1, request, kTimeToLiveLayout);
};
constexpr auto kWrappedLeaseLayout = [](auto& lease, auto& field) {
  field(1, lease, kLeaseLayout);
};

struct PackedSlotHashes {
  std::int64_t revision = 0;
  std::string hashes{};  ///< four bytes for each slot
  std::uint64_t started = 0;
};
constexpr auto kSlotHashesLayout = [](auto& packed, auto& field) {
  field(1, packed.revision);
  field(2, packed.hashes);
  field(3, packed.started);
};

constexpr auto kSlotKeysRequestLayout = [](auto& request, auto& field) {
  field(1, request.revision);
  field(2, request.slots, Scalar(), cluster::kSlots);
};
constexpr auto kStoredKeyLayout = [](auto& key, auto& field) {
  field(1, key.key);
  field(2, key.key_hash);
  field(3, key.revision);
  field(4, key.record_hash);
  field(5, key.sub);
};
constexpr auto kSlotKeysLayout = [](auto& keys, auto& field) {
  field(1, keys.keys, kStoredKeyLayout, SlotKeys::kMost);
  field(2, keys.more);
};

template <class T, class Layout>
Result<T> parse_body(std::string_view bytes, const Layout& layout, const char* what) {
  auto message = decode_proto<T>(bytes, layout);
  if (!message) return malformed(what);
  return *std::move(message);
}

template <class T, class Layout>
Result<T> parse_wrapped(std::string_view bytes, const Layout& layout) {
  std::optional<T> message;
  FieldReader root(ByteView{});
  merge_proto(message, layout, bytes, root);
  if (!root.ok() || !message) return malformed("lease time-to-live");
  return *std::move(message);
}

}  // namespace

Result<std::vector<Member>> parse_members(std::string_view json) {
  if (json.size() > kMaxBodyBytes) return malformed("members");
  auto members = cluster::parse_members_json(json);
  if (!members) return malformed("members");
  return members;
}

std::string versions_json(const PeerVersions& v) {
  return json_object([&](JsonWriter& json) {
    json.field("etcdserver", v.server);
    json.field("etcdcluster", v.cluster.empty() ? "not_decided" : v.cluster);
    if (v.storage) json.field("storage", v.storage->empty() ? "unknown" : *v.storage);
    json.field_if_set("diskFull", v.disk_full)
        .field_if_set("condition", static_cast<std::int64_t>(v.condition))
        .field_if_set("delayMs", v.delay / std::chrono::milliseconds(1));
  });
}

Result<PeerVersions> parse_versions(std::string_view json) {
  TRUSS_ASSIGN(const auto document, Json::parse_body(json, kMaxBodyBytes));
  const auto server = document["etcdserver"].text();
  if (!server) return malformed("version");
  PeerVersions versions{*server, document["etcdcluster"].text().value_or(""),
                        document["storage"].text()};
  versions.disk_full = document["diskFull"].flag().value_or(false);
  versions.condition = static_cast<cluster::Condition>(
      std::min(document["condition"].uint64().value_or(0), kWorstCondition));
  versions.delay = std::chrono::milliseconds(
      std::min(document["delayMs"].uint64().value_or(0), kLongestDelayMs));
  if (versions.cluster == "not_decided") versions.cluster.clear();
  if (versions.storage == "unknown") versions.storage->clear();
  return versions;
}

std::string hash_kv_request_json(std::int64_t revision) {
  return json_object([&](JsonWriter& json) { json.field_if_set("revision", revision); });
}

Result<std::int64_t> parse_hash_kv_request(std::string_view json) {
  TRUSS_ASSIGN(const auto document, Json::parse_body(json, kMaxBodyBytes));
  if (document.is_null()) return 0;
  if (!document.is_object()) return malformed("hashkv request");
  if (document["revision"].is_null()) return 0;
  const auto revision = document["revision"].int64();
  if (!revision) return malformed("hashkv request");
  return *revision;
}

std::string hash_kv_json(const PeerHashKv& answer, bool with_hash_revision) {
  return json_object([&](JsonWriter& json) {
    json.key("header")
        .begin_object()
        .field_if_set("revision", answer.current_revision)
        .end_object();
    json.field_if_set("hash", answer.hash)
        .field_if_set("compact_revision", answer.compact_revision);
    if (with_hash_revision) json.field_if_set("hash_revision", answer.hash_revision);
  });
}

Result<PeerHashKv> parse_hash_kv(std::string_view json) {
  TRUSS_ASSIGN(const auto document, Json::parse_body(json, kMaxBodyBytes));
  if (!document.is_object()) return malformed("hashkv");
  PeerHashKv answer;
  answer.current_revision = document["header"]["revision"].int64().value_or(0);
  const std::uint64_t hash = document["hash"].uint64().value_or(0);
  if (hash > UINT32_MAX) return malformed("hashkv");
  answer.hash = static_cast<std::uint32_t>(hash);
  answer.compact_revision = document["compact_revision"].int64().value_or(0);
  answer.hash_revision = document["hash_revision"].int64().value_or(0);
  return answer;
}

std::string renew_request(std::int64_t id) { return encode_proto(id, kSingleField); }

Result<std::int64_t> parse_renew_request(std::string_view bytes) {
  return parse_body<std::int64_t>(bytes, kSingleField, "lease renewal");
}

std::string renew_response(std::int64_t id, std::int64_t ttl_seconds) {
  return encode_proto(Renewal{id, ttl_seconds}, kRenewalLayout);
}

Result<std::int64_t> parse_renew_response(std::string_view bytes, std::int64_t id) {
  const auto renewal = decode_proto<Renewal>(bytes, kRenewalLayout);
  if (!renewal || renewal->id != id) return malformed("lease renewal");
  return renewal->ttl_seconds;
}

std::string time_to_live_request(const TimeToLiveRequest& request) {
  return encode_proto(std::optional(request), kWrappedTimeToLiveLayout);
}

Result<TimeToLiveRequest> parse_time_to_live_request(std::string_view bytes) {
  return parse_wrapped<TimeToLiveRequest>(bytes, kWrappedTimeToLiveLayout);
}

std::string time_to_live_response(const PeerLease& answer) {
  return encode_proto(answer, kWrappedLeaseLayout);
}

Result<PeerLease> parse_time_to_live_response(std::string_view bytes) {
  return parse_wrapped<PeerLease>(bytes, kWrappedLeaseLayout);
}

std::string slot_hashes_request(std::int64_t revision) {
  return encode_proto(revision, kSingleField);
}

Result<std::int64_t> parse_slot_hashes_request(std::string_view bytes) {
  return parse_body<std::int64_t>(bytes, kSingleField, "slot hashes");
}

std::string slot_hashes_response(const SlotHashes& answer) {
  std::string hashes(answer.slots.size() * sizeof(std::uint32_t), '\0');
  for (std::size_t i = 0; i < answer.slots.size(); ++i) {
    store_le(hashes.data() + i * sizeof(std::uint32_t), answer.slots[i]);
  }
  return encode_proto(PackedSlotHashes{answer.revision, std::move(hashes), answer.started},
                      kSlotHashesLayout);
}

Result<SlotHashes> parse_slot_hashes_response(std::string_view bytes) {
  TRUSS_ASSIGN(const auto packed,
               parse_body<PackedSlotHashes>(bytes, kSlotHashesLayout, "slot hashes"));
  ByteView hashes = packed.hashes;
  const std::size_t whole = cluster::kSlots * sizeof(std::uint32_t);
  if (!hashes.empty() && hashes.size() != whole) return malformed("slot hashes");
  SlotHashes answer{packed.revision, {}, packed.started};
  for (; !hashes.empty(); hashes.remove_prefix(sizeof(std::uint32_t))) {
    answer.slots.push_back(load_le<std::uint32_t>(hashes.data()));
  }
  return answer;
}

std::string slot_keys_request(const SlotKeysRequest& request) {
  return encode_proto(request, kSlotKeysRequestLayout);
}

Result<SlotKeysRequest> parse_slot_keys_request(std::string_view bytes) {
  auto request = parse_body<SlotKeysRequest>(bytes, kSlotKeysRequestLayout, "slots");
  const auto is_invalid = [](std::uint32_t slot) { return slot >= cluster::kSlots; };
  if (request && std::ranges::any_of(request->slots, is_invalid)) return malformed("slots");
  return request;
}

std::string slot_keys_response(const SlotKeys& answer) {
  return encode_proto(answer, kSlotKeysLayout);
}

Result<SlotKeys> parse_slot_keys_response(std::string_view bytes) {
  auto answer = parse_body<SlotKeys>(bytes, kSlotKeysLayout, "slot keys");
  const auto is_too_long = [](const cluster::StoredKey& key) {
    return key.key.size() > cluster::StoredKey::kShownBytes;
  };
  if (answer && std::ranges::any_of(answer->keys, is_too_long)) return malformed("slot keys");
  return answer;
}

}  // namespace truss::peer
