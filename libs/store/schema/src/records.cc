#include "truss/schema/records.h"

#include "json.h"
#include "truss/common/message.h"

namespace truss::schema {
namespace {

constexpr auto kLeaseLayout = [](auto& lease, auto& field) {
  field(1, lease.id);
  field(2, lease.ttl);
  field(3, lease.remaining_ttl);
};
constexpr auto kAlarmLayout = [](auto& alarm, auto& field) {
  field(1, alarm.member_id);
  field(2, alarm.type);
};

}  // namespace

std::string encode_u64(std::uint64_t value) {
  std::string out(8, '\0');
  store_be64(out.data(), value);
  return out;
}

Result<std::uint64_t> decode_u64(ByteView bytes) {
  if (bytes.size() != 8)
    return fail(Code::kCorruption,
                "stored integer has " + std::to_string(bytes.size()) + " bytes, expected 8");
  return load_be64(bytes.data());
}

std::string lease_key(std::int64_t id) { return encode_u64(static_cast<std::uint64_t>(id)); }

std::string encode_lease(const LeaseRecord& lease) { return encode_proto(lease, kLeaseLayout); }

Result<LeaseRecord> decode_lease(ByteView bytes) {
  if (const auto lease = decode_proto<LeaseRecord>(bytes, kLeaseLayout)) return *lease;
  return fail(Code::kCorruption, "malformed lease record " + to_hex(bytes.substr(0, 64)));
}

std::string encode_alarm(const Alarm& alarm) { return encode_proto(alarm, kAlarmLayout); }

Result<Alarm> decode_alarm(ByteView bytes) {
  if (const auto alarm = decode_proto<Alarm>(bytes, kAlarmLayout)) return *alarm;
  return fail(Code::kCorruption, "malformed alarm " + to_hex(bytes.substr(0, 64)));
}

std::string encode_conf_state(const ConfState& state) {
  std::string out = "{";
  append_id_list(out, "voters", state.voters);
  append_id_list(out, "learners", state.learners);
  append_id_list(out, "voters_outgoing", state.voters_outgoing);
  append_id_list(out, "learners_next", state.learners_next);
  out += state.auto_leave ? "\"auto_leave\":true}" : "\"auto_leave\":false}";
  return out;
}

Result<ConfState> decode_conf_state(ByteView json) {
  TRUSS_ASSIGN(const auto object, JsonObject::parse(json, "confState"));
  ConfState state;
  TRUSS_ASSIGN(state.voters, object.ids("voters"));
  TRUSS_ASSIGN(state.learners, object.ids("learners"));
  TRUSS_ASSIGN(state.voters_outgoing, object.ids("voters_outgoing"));
  TRUSS_ASSIGN(state.learners_next, object.ids("learners_next"));
  TRUSS_ASSIGN(state.auto_leave, object.flag("auto_leave"));
  return state;
}

}  // namespace truss::schema
