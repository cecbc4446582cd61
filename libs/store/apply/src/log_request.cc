#include "truss/apply/log_request.h"

#include "truss/apply/proposal.h"
#include "truss/cluster/member_json.h"
#include "truss/common/message.h"
#include "truss/mvcc/request_codec.h"

/// Decodes the payload of a raft entry, which is etcd's InternalRaftRequest or, failing that, a
/// request of the v2 API ("legacy"). The numbers are protobuf field numbers, and each layout lists
/// the fields of one message; see truss/common/message.h.
namespace truss::apply {
namespace {

/// Written by etcd's own tests.
constexpr std::uint32_t kDowngradeVersionTestField = 9900;

constexpr auto kCompactionLayout = [](auto& request, auto& field) {
  field(1, request.revision);
  field(2, request.physical);
};
constexpr auto kLeaseGrantLayout = [](auto& request, auto& field) {
  field(1, request.ttl_seconds);
  field(2, request.id);
};
constexpr auto kLeaseRevokeLayout = [](auto& request, auto& field) { field(1, request.id); };
constexpr auto kCheckpointLayout = [](auto& checkpoint, auto& field) {
  field(1, checkpoint.id);
  field(2, checkpoint.remaining_ttl);
};
constexpr auto kLeaseCheckpointLayout = [](auto& request, auto& field) {
  field(1, request.checkpoints, kCheckpointLayout);
};
constexpr auto kAlarmLayout = [](auto& request, auto& field) {
  field(1, request.action);
  field(2, request.alarm.member);
  field(3, request.alarm.alarm);
  field(AlarmRequest::kDiskFullField, request.disk_full);
};
constexpr auto kVersionLayout = [](auto& request, auto& field) { field(1, request.version); };
constexpr auto kAttributesLayout = [](auto& request, auto& field) {
  field(1, request.name);
  field(2, request.client_urls);
};
constexpr auto kMemberAttributesLayout = [](auto& request, auto& field) {
  field(1, request.member);
  field.required(2, request, kAttributesLayout);
};
constexpr auto kDowngradeLayout = [](auto& request, auto& field) {
  field(1, request.info.enabled);
  field(2, request.info.target_version);
};

constexpr auto kRequestHeaderLayout = [](auto& request, auto& field) {
  field(1, request.id);
  field(2, request.by.user);
  field(3, request.by.revision);
};
/// All fields of the v2 Request. The unused ones are listed because etcd's decoder insists on their
/// wire types. Only decoding uses this layout; see encode_legacy_put().
constexpr auto kLegacyLayout = [](auto& request, auto& field) {
  field(1, request.id);
  field(2, request.method);
  field(3, request.path);
  field(4, request.value);
  std::uint64_t unused_number = 0;
  ByteView unused_text;
  field(5, unused_number);
  field(6, unused_text);
  for (std::uint32_t number = 7; number <= 17; ++number) field(number, unused_number);
};

/// Reads into the alternative T, keeping what an earlier occurrence of the field left there.
template <class T>
void read_op(LogRequest& out, FieldReader& in) {
  if (!std::holds_alternative<T>(out.op)) out.op = T{};
  read(std::get<T>(out.op), in.bytes(), in);
}

template <class T, class Layout>
void read_op(LogRequest& out, const Layout& layout, FieldReader& in) {
  if (!std::holds_alternative<T>(out.op)) out.op = T{};
  merge_proto(std::get<T>(out.op), layout, in.bytes(), in);
}

/// Reads an auth request or etcd's test request. Skips any other field.
void read_other(LogRequest& out, FieldReader& in) {
  const std::uint32_t field = in.field();
  if (field == kDowngradeVersionTestField) {
    out.op = NoChange{field, in.bytes()};
    return;
  }
  auto request = auth::request_of(field);
  if (!request) return;
  const auto* before = std::get_if<auth::Request>(&out.op);
  if (before == nullptr || auth::field_of(*before) != field) out.op = *std::move(request);
  auth::read(std::get<auth::Request>(out.op), in.bytes(), in);
}

void read_field(LogRequest& out, std::uint64_t& bare_id, FieldReader& in) {
  switch (in.field()) {
    case 1:
      bare_id = in.uint64();
      break;
    case 2:
      read_op<LegacyRequest>(out, kLegacyLayout, in);
      break;
    case NoChange::kRangeField: {
      mvcc::RangeRequest ignored;
      read(ignored, in.bytes(), in);
      out.op = NoChange{NoChange::kRangeField, in.bytes()};
      break;
    }
    case 4:
      read_op<mvcc::PutRequest>(out, in);
      break;
    case 5:
      read_op<mvcc::DeleteRangeRequest>(out, in);
      break;
    case 6:
      read_op<mvcc::TxnRequest>(out, in);
      break;
    case 7:
      read_op<CompactionRequest>(out, kCompactionLayout, in);
      break;
    case 8:
      read_op<LeaseGrantRequest>(out, kLeaseGrantLayout, in);
      break;
    case 9:
      read_op<LeaseRevokeRequest>(out, kLeaseRevokeLayout, in);
      break;
    case 10:
      read_op<AlarmRequest>(out, kAlarmLayout, in);
      break;
    case 11:
      read_op<LeaseCheckpointRequest>(out, kLeaseCheckpointLayout, in);
      break;
    case 100:
      merge_proto(out, kRequestHeaderLayout, in.bytes(), in);
      break;
    case 1300:
      read_op<ClusterVersionSet>(out, kVersionLayout, in);
      break;
    case 1301:
      read_op<MemberAttributesSet>(out, kMemberAttributesLayout, in);
      break;
    case 1302:
      read_op<DowngradeInfoSet>(out, kDowngradeLayout, in);
      break;
    default:
      read_other(out, in);
      break;
  }
}

/// If a transaction is nested too deeply, decodes again with `deep`, which keeps it encoded.
/// `bare_id` is the top-level ID field, which applies if the header has no ID.
Result<LogRequest> decode_internal(ByteView data, bool deep = false) {
  LogRequest out;
  std::uint64_t bare_id = 0;
  FieldReader in(data);
  while (in.next()) {
    if (deep && in.field() == static_cast<std::uint32_t>(Op::kTxn)) {
      out.op = DeepTxn{in.bytes()};
    } else {
      read_field(out, bare_id, in);
    }
  }
  if (in.too_deep() && !deep) return decode_internal(data, true);
  if (!in.ok()) return fail(Code::kCorruption, "log entry: malformed InternalRaftRequest");
  if (out.id == 0) out.id = bare_id;
  if (const auto* legacy = std::get_if<LegacyRequest>(&out.op); legacy != nullptr) {
    out.id = legacy->id;
  }
  return out;
}

template <class T>
Result<T> decode_body(ByteView body, std::string_view what) {
  T out;
  FieldReader root(ByteView{});
  read(out, body, root);
  if (!root.ok()) return fail(Code::kCorruption, "malformed " + std::string(what));
  return out;
}

}  // namespace

Result<LogRequest> decode_log_request(ByteView data) {
  Result<LogRequest> internal = decode_internal(data);
  if (internal) return internal;
  auto legacy = decode_proto<LegacyRequest>(data, kLegacyLayout);
  if (!legacy) {
    return fail(Code::kCorruption, "log entry: neither an InternalRaftRequest nor a v2 Request (" +
                                       std::to_string(data.size()) + " bytes)");
  }
  const std::uint64_t id = legacy->id;
  return LogRequest{.id = id, .by = {}, .op = *std::move(legacy), .is_bare = true};
}

std::string encode_body(const CompactionRequest& op) { return encode_proto(op, kCompactionLayout); }
std::string encode_body(const LeaseGrantRequest& op) { return encode_proto(op, kLeaseGrantLayout); }
std::string encode_body(const LeaseRevokeRequest& op) {
  return encode_proto(op, kLeaseRevokeLayout);
}
std::string encode_body(const LeaseCheckpointRequest& op) {
  return encode_proto(op, kLeaseCheckpointLayout);
}
std::string encode_body(const AlarmRequest& op) { return encode_proto(op, kAlarmLayout); }
std::string encode_body(const ClusterVersionSet& op) { return encode_proto(op, kVersionLayout); }
std::string encode_body(const MemberAttributesSet& op) {
  return encode_proto(op, kMemberAttributesLayout);
}
std::string encode_body(const DowngradeInfoSet& op) { return encode_proto(op, kDowngradeLayout); }

std::optional<MemberAttributesSet> attributes_set_by(const LogRequest& request) {
  constexpr std::string_view kPrefix = "/0/members/";
  constexpr std::string_view kSuffix = "/attributes";
  if (const auto* member = std::get_if<MemberAttributesSet>(&request.op)) return *member;
  const auto* legacy = std::get_if<LegacyRequest>(&request.op);
  if (legacy == nullptr || legacy->method != "PUT" || !legacy->path.starts_with(kPrefix)) return {};
  std::string_view path = std::string_view(legacy->path).substr(kPrefix.size());
  if (!path.ends_with(kSuffix)) return {};
  path.remove_suffix(kSuffix.size());
  const auto id = schema::parse_member_key(path);
  const auto attributes = cluster::parse_attributes_json(legacy->value);
  if (!id || !attributes) return {};
  return MemberAttributesSet{raft::NodeId(*id), attributes->name, attributes->client_urls};
}

std::string version_set_by(const LogRequest& request) {
  if (const auto* set = std::get_if<ClusterVersionSet>(&request.op)) return set->version;
  const auto* legacy = std::get_if<LegacyRequest>(&request.op);
  const bool sets = legacy != nullptr && legacy->method == "PUT" && legacy->path == "/0/version";
  return sets ? legacy->value : std::string();
}

Result<mvcc::TxnRequest> decode_txn_request(ByteView body) {
  return decode_body<mvcc::TxnRequest>(body, "TxnRequest");
}
Result<mvcc::PutRequest> decode_put_request(ByteView body) {
  return decode_body<mvcc::PutRequest>(body, "PutRequest");
}

}  // namespace truss::apply
