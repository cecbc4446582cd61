#include "truss/peer/bodies.h"

#include "json.h"
#include "truss/cluster/member_json.h"
#include "truss/common/coding.h"

namespace truss::peer {
namespace {

constexpr std::size_t kMaxBodyBytes = 4u << 20;
constexpr auto kWorstCondition = static_cast<std::uint64_t>(cluster::Condition::kFailing);
constexpr std::uint64_t kLongestDelayMs = 1'000'000'000;

Unexpected malformed(const char* what) {
  return fail(Code::kInvalidArgument, std::string(what) + ": malformed message");
}

std::int64_t as_signed(std::uint64_t value) { return static_cast<std::int64_t>(value); }
std::uint64_t as_unsigned(std::int64_t value) { return static_cast<std::uint64_t>(value); }

/// The bytes of field 1, the only one that matters.
Result<std::optional<ByteView>> inner_message(std::string_view bytes, const char* what) {
  std::optional<ByteView> inner;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) inner = in.bytes();
  }
  if (!in.ok()) return malformed(what);
  return inner;
}

void add_number(const char* name, std::int64_t value, std::string& out) {
  if (value == 0) return;
  out += out.ends_with('{') ? "\"" : ",\"";
  out.append(name).append("\":").append(std::to_string(value));
}

}  // namespace

Result<std::vector<Member>> parse_members(std::string_view json) {
  if (json.size() > kMaxBodyBytes) return malformed("members");
  auto members = cluster::parse_members_json(json);
  if (!members) return malformed("members");
  return members;
}

std::string versions_json(const PeerVersions& v) {
  const std::string cluster = v.cluster.empty() ? "not_decided" : v.cluster;
  std::string out = R"({"etcdserver":")" + v.server + R"(","etcdcluster":")" + cluster + "\"";
  if (v.storage) {
    out += R"(,"storage":")" + (v.storage->empty() ? std::string("unknown") : *v.storage) + "\"";
  }
  if (v.disk_full) out += R"(,"diskFull":true)";
  add_number("condition", static_cast<std::int64_t>(v.condition), out);
  add_number("delayMs", v.delay / std::chrono::milliseconds(1), out);
  return out + "}";
}

Result<PeerVersions> parse_versions(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse_json(json, kMaxBodyBytes));
  const auto server = json_string(document, "etcdserver");
  if (!server) return malformed("version");
  PeerVersions versions{*server, json_string(document, "etcdcluster").value_or(""),
                        json_string(document, "storage")};
  versions.disk_full = json_bool(document, "diskFull").value_or(false);
  versions.condition = static_cast<cluster::Condition>(
      std::min(json_uint(document, "condition").value_or(0), kWorstCondition));
  versions.delay = std::chrono::milliseconds(
      std::min(json_uint(document, "delayMs").value_or(0), kLongestDelayMs));
  if (versions.cluster == "not_decided") versions.cluster.clear();
  if (versions.storage == "unknown") versions.storage->clear();
  return versions;
}

std::string hash_kv_request_json(std::int64_t revision) {
  std::string out = "{";
  add_number("revision", revision, out);
  return out + "}";
}

Result<std::int64_t> parse_hash_kv_request(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse_json(json, kMaxBodyBytes));
  if (document.IsNull()) return 0;
  if (!document.IsObject()) return malformed("hashkv request");
  const auto* given = json_field(document, "revision");
  if (given == nullptr || given->IsNull()) return 0;
  const auto revision = json_int(document, "revision");
  if (!revision) return malformed("hashkv request");
  return *revision;
}

std::string hash_kv_json(const PeerHashKv& answer, bool with_hash_revision) {
  std::string header = "{";
  add_number("revision", answer.current_revision, header);
  std::string out = "{\"header\":" + header + "}";
  add_number("hash", answer.hash, out);
  add_number("compact_revision", answer.compact_revision, out);
  if (with_hash_revision) add_number("hash_revision", answer.hash_revision, out);
  return out + "}";
}

Result<PeerHashKv> parse_hash_kv(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse_json(json, kMaxBodyBytes));
  if (!document.IsObject()) return malformed("hashkv");
  PeerHashKv answer;
  if (const auto* header = json_field(document, "header")) {
    answer.current_revision = json_int(*header, "revision").value_or(0);
  }
  const std::uint64_t hash = json_uint(document, "hash").value_or(0);
  if (hash > UINT32_MAX) return malformed("hashkv");
  answer.hash = static_cast<std::uint32_t>(hash);
  answer.compact_revision = json_int(document, "compact_revision").value_or(0);
  answer.hash_revision = json_int(document, "hash_revision").value_or(0);
  return answer;
}

std::string renew_request(std::int64_t id) {
  std::string out;
  PbWriter(out).field_varint(1, as_unsigned(id));
  return out;
}

Result<std::int64_t> parse_renew_request(std::string_view bytes) {
  std::int64_t id = 0;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) id = as_signed(in.varint());
  }
  if (!in.ok()) return malformed("lease renewal");
  return id;
}

std::string renew_response(std::int64_t id, std::int64_t ttl_seconds) {
  std::string out;
  PbWriter w(out);
  w.field_varint(2, as_unsigned(id));
  w.field_varint(3, as_unsigned(ttl_seconds));
  return out;
}

Result<std::int64_t> parse_renew_response(std::string_view bytes, std::int64_t id) {
  std::int64_t answered = 0;
  std::int64_t ttl = 0;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 2) answered = as_signed(in.varint());
    if (in.field() == 3) ttl = as_signed(in.varint());
  }
  if (!in.ok() || answered != id) return malformed("lease renewal");
  return ttl;
}

std::string time_to_live_request(const TimeToLiveRequest& request) {
  std::string inner;
  PbWriter w(inner);
  w.field_varint(1, as_unsigned(request.id));
  w.field_varint(2, request.keys ? 1 : 0);
  std::string out;
  PbWriter(out).put_bytes(1, inner);
  return out;
}

Result<TimeToLiveRequest> parse_time_to_live_request(std::string_view bytes) {
  TRUSS_ASSIGN(const auto inner, inner_message(bytes, "lease time-to-live"));
  if (!inner) return malformed("lease time-to-live");
  TimeToLiveRequest request;
  PbReader in(*inner);
  while (in.next()) {
    if (in.field() == 1) request.id = as_signed(in.varint());
    if (in.field() == 2) request.keys = in.varint() != 0;
  }
  if (!in.ok()) return malformed("lease time-to-live");
  return request;
}

std::string time_to_live_response(const PeerLease& answer) {
  std::string inner;
  PbWriter w(inner);
  w.put_bytes(1, {});  // an empty header, as etcd sends it
  w.field_varint(2, as_unsigned(answer.id));
  w.field_varint(3, as_unsigned(answer.ttl_seconds));
  w.field_varint(4, as_unsigned(answer.granted_ttl_seconds));
  for (const std::string& key : answer.keys) w.put_bytes(5, key);
  std::string out;
  PbWriter(out).put_bytes(1, inner);
  return out;
}

Result<PeerLease> parse_time_to_live_response(std::string_view bytes) {
  TRUSS_ASSIGN(const auto inner, inner_message(bytes, "lease time-to-live"));
  if (!inner) return malformed("lease time-to-live");
  PeerLease answer;
  PbReader in(*inner);
  while (in.next()) {
    if (in.field() == 2) answer.id = as_signed(in.varint());
    if (in.field() == 3) answer.ttl_seconds = as_signed(in.varint());
    if (in.field() == 4) answer.granted_ttl_seconds = as_signed(in.varint());
    if (in.field() == 5) answer.keys.emplace_back(in.bytes());
  }
  if (!in.ok()) return malformed("lease time-to-live");
  return answer;
}

std::string slot_hashes_request(std::int64_t revision) {
  std::string out;
  PbWriter(out).field_varint(1, as_unsigned(revision));
  return out;
}

Result<std::int64_t> parse_slot_hashes_request(std::string_view bytes) {
  return parse_renew_request(bytes);  // one number as well
}

std::string slot_hashes_response(const SlotHashes& answer) {
  std::string hashes(answer.slots.size() * sizeof(std::uint32_t), '\0');
  for (std::size_t i = 0; i < answer.slots.size(); ++i) {
    store_le(hashes.data() + i * sizeof(std::uint32_t), answer.slots[i]);
  }
  std::string out;
  PbWriter w(out);
  w.field_varint(1, as_unsigned(answer.revision));
  w.field_bytes(2, hashes);
  w.field_varint(3, answer.started);
  return out;
}

Result<SlotHashes> parse_slot_hashes_response(std::string_view bytes) {
  SlotHashes answer{0, {}, 0};
  ByteView hashes;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) answer.revision = as_signed(in.varint());
    if (in.field() == 2) hashes = in.bytes();
    if (in.field() == 3) answer.started = in.varint();
  }
  const std::size_t whole = cluster::kSlots * sizeof(std::uint32_t);
  if (!in.ok() || (!hashes.empty() && hashes.size() != whole)) return malformed("slot hashes");
  for (; !hashes.empty(); hashes.remove_prefix(sizeof(std::uint32_t))) {
    answer.slots.push_back(load_le<std::uint32_t>(hashes.data()));
  }
  return answer;
}

std::string slot_keys_request(const SlotKeysRequest& request) {
  std::string out;
  PbWriter w(out);
  w.field_varint(1, as_unsigned(request.revision));
  for (const std::uint32_t slot : request.slots) w.put_varint(2, slot);
  return out;
}

Result<SlotKeysRequest> parse_slot_keys_request(std::string_view bytes) {
  SlotKeysRequest request;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) request.revision = as_signed(in.varint());
    if (in.field() != 2) continue;
    const std::uint64_t slot = in.varint();
    const bool fits = slot < cluster::kSlots && request.slots.size() < cluster::kSlots;
    if (!fits) return malformed("slots");
    request.slots.push_back(static_cast<std::uint32_t>(slot));
  }
  if (!in.ok()) return malformed("slots");
  return request;
}

std::string slot_keys_response(const SlotKeys& answer) {
  std::string out;
  std::string item;
  PbWriter w(out);
  for (const cluster::StoredKey& key : answer.keys) {
    item.clear();
    PbWriter inner(item);
    inner.field_bytes(1, key.key);
    inner.field_varint(2, key.key_hash);
    inner.field_varint(3, as_unsigned(key.revision));
    inner.field_varint(4, key.record_hash);
    inner.field_varint(5, as_unsigned(key.sub));
    w.put_bytes(1, item);
  }
  w.field_varint(2, answer.more ? 1 : 0);
  return out;
}

namespace {

Result<cluster::StoredKey> parse_stored_key(ByteView bytes) {
  cluster::StoredKey key;
  ByteView name;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) name = in.bytes();
    if (in.field() == 2) key.key_hash = static_cast<std::uint32_t>(in.varint());
    if (in.field() == 3) key.revision = as_signed(in.varint());
    if (in.field() == 4) key.record_hash = static_cast<std::uint32_t>(in.varint());
    if (in.field() == 5) key.sub = as_signed(in.varint());
  }
  if (!in.ok() || name.size() > cluster::StoredKey::kShownBytes) return malformed("slot keys");
  key.key = name;
  return key;
}

}  // namespace

Result<SlotKeys> parse_slot_keys_response(std::string_view bytes) {
  SlotKeys answer;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 2) answer.more = in.varint() != 0;
    if (in.field() != 1) continue;
    if (answer.keys.size() == SlotKeys::kMost) return malformed("slot keys");
    TRUSS_ASSIGN(cluster::StoredKey key, parse_stored_key(in.bytes()));
    answer.keys.push_back(std::move(key));
  }
  if (!in.ok()) return malformed("slot keys");
  return answer;
}

std::string stored_records(const StoredRecords& records) {
  std::string out;
  std::string item;
  PbWriter w(out);
  for (const cluster::StoredRecord& record : records.records) {
    item.clear();
    PbWriter inner(item);
    inner.field_bytes(1, record.key);
    inner.field_bytes(2, record.value);
    w.put_bytes(1, item);
  }
  return out;
}

Result<StoredRecords> parse_stored_records(std::string_view bytes) {
  StoredRecords out;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() != 1) continue;
    if (out.records.size() == StoredRecords::kMost) return malformed("records");
    cluster::StoredRecord& record = out.records.emplace_back();
    PbReader inner(in.bytes());
    while (inner.next()) {
      if (inner.field() == 1) record.key = inner.bytes();
      if (inner.field() == 2) record.value = inner.bytes();
    }
    if (!inner.ok()) return malformed("records");
  }
  if (!in.ok()) return malformed("records");
  return out;
}

}  // namespace truss::peer
