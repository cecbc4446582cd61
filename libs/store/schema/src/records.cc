#include "truss/schema/records.h"

#include "truss/common/json_writer.h"
#include "truss/common/message.h"
#include "truss/json/json.h"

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
  return json_object([&](JsonWriter& json) {
    json.field_if_set("voters", state.voters)
        .field_if_set("learners", state.learners)
        .field_if_set("voters_outgoing", state.voters_outgoing)
        .field_if_set("learners_next", state.learners_next)
        .field("auto_leave", state.auto_leave);
  });
}

Result<ConfState> decode_conf_state(ByteView json) {
  TRUSS_ASSIGN(const auto object, Json::parse_record(json, "confState"));
  ConfState state;
  for (const auto& [name, ids] : {std::pair("voters", &state.voters),
                                  {"learners", &state.learners},
                                  {"voters_outgoing", &state.voters_outgoing},
                                  {"learners_next", &state.learners_next}}) {
    if (object[name].read(*ids)) continue;
    return fail(Code::kCorruption, std::string("confState: field ") + name + " is not a list" +
                                       (object[name].is_array() ? " of ids" : ""));
  }
  if (!object["auto_leave"].read(state.auto_leave))
    return fail(Code::kCorruption, "confState: field auto_leave is not a bool");
  return state;
}

}  // namespace truss::schema
