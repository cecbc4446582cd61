// Requests and responses are read in their encoded form, by protobuf field number (see rpc.proto):
// - RangeRequest, DeleteRangeRequest and WatchCreateRequest: 1 is the key and 2 the range end.
// - PutRequest: 1 is the key and 3 the lease. WatchRequest: 1 is the create request.
// - TxnResponse: 2 is `succeeded` and 3 the responses. DeleteRangeResponse: 2 is `deleted`.
// - LeaseGrantResponse: 2 is the ID. MemberAddResponse: 2 is the member, whose field 1 is its ID.

#include "audit/audit_fields.h"

#include "codec/wire_peek.h"
#include "truss/api/forwarded_for.h"
#include "truss/common/prefix_end.h"

namespace truss::api {
namespace {

/// A line stops listing keys at this size, and then has the field `truncated`.
constexpr std::size_t kMaxAuditLineBytes = 256U << 10;
constexpr std::size_t kMaxAuditedKeyBytes = 4096;

/// One key range that covers all deletions that a truncated line omits or shortens. A search of the
/// log for a deleted key can then still find the line.
class UnlistedDeletions {
 public:
  void add(ByteView key, ByteView range_end) {
    first_ = std::min(first_.value_or(key), key);
    last_ = std::max({last_, key, range_end});
    is_unbounded_ |= range_end == kOpenRangeEnd;
  }

  void write(AuditLine& line) const {
    if (!first_) return;
    line.json().key("unlisted_deletions").begin_object();
    line.text("key", first_->substr(0, kMaxAuditedKeyBytes));
    line.text("range_end", end());
    line.json().end_object();
  }

 private:
  /// Returns a range end of bounded size that is above `last_`.
  std::string end() const {
    if (is_unbounded_) return std::string(kOpenRangeEnd);
    return prefix_end(last_.substr(0, kMaxAuditedKeyBytes));
  }

  std::optional<ByteView> first_;
  ByteView last_;
  bool is_unbounded_ = false;
};

/// Writes the list `keys` of a line from its construction to end().
class AuditKeyList {
 public:
  explicit AuditKeyList(AuditLine& line) : line_(line) { line_.json().key("keys").begin_array(); }

  void add(std::string_view op, ByteView key, ByteView range_end = {}, std::int64_t lease = 0,
           std::optional<std::int64_t> deleted = std::nullopt) {
    empty_ = false;
    const bool is_full = line_.view().size() >= kMaxAuditLineBytes;
    if (is_full || std::max(key.size(), range_end.size()) > kMaxAuditedKeyBytes) {
      truncated_ = true;
      // `deleted` is nullopt without a response. Such a deletion may have been applied.
      if (op == "delete" && deleted != 0) unlisted_.add(key, range_end);
    }
    if (is_full) return;
    line_.json().begin_object();
    line_.field("op", op).text("key", key.substr(0, kMaxAuditedKeyBytes));
    line_.text("range_end", range_end.substr(0, kMaxAuditedKeyBytes));
    add_lease_field(line_, lease);
    if (deleted) line_.field("deleted", *deleted);
    line_.json().end_object();
  }

  /// `type` is the field number of the operation in a RequestOp. The depth of the recursion is
  /// bounded by WireSchema::kMaxDepth.
  void add_operation(std::uint32_t type, ByteView request, std::optional<ByteView> response) {
    if (type == txn_field::kTxn) return add_txn(request, response);
    const ByteView key = peek_text(request, 1);
    if (type == txn_field::kPut) return add("put", key, {}, peek_number(request, 3));
    if (type == txn_field::kRange) return add("get", key, peek_text(request, 2));
    add("delete", key, peek_text(request, 2), 0,
        response ? std::optional(peek_number(*response, 2)) : std::nullopt);
  }

  bool empty() const { return empty_; }

  void end() {
    line_.json().end_array();
    if (truncated_) line_.field("truncated", true);
    unlisted_.write(line_);
  }

 private:
  // Lists the operations of the branch that ran, or of both branches if there is no response.
  void add_txn(ByteView request, std::optional<ByteView> response) {
    const bool succeeded = response && peek_number(*response, 2) != 0;
    PbReader results(response.value_or(ByteView()));
    for (PbReader in(request); in.next();) {
      if (in.field() == txn_field::kCompare) continue;
      if (response && succeeded != (in.field() == txn_field::kSuccess)) continue;
      const ByteView result = next_result(results);
      PbReader op(in.bytes());
      if (op.next()) add_operation(op.field(), op.bytes(), peek_bytes(result, op.field()));
    }
  }

  static ByteView next_result(PbReader& txn_response) {
    while (txn_response.next()) {
      if (txn_response.field() == 3) return txn_response.bytes();
    }
    return {};
  }

  AuditLine& line_;
  UnlistedDeletions unlisted_;
  bool empty_ = true;
  bool truncated_ = false;
};

void add_listed_field(AuditLine& line, const AuditedField& field, ByteView request) {
  const bool is_nested = field.inner_number != 0;
  const ByteView message = is_nested ? peek_text(request, field.number) : request;
  const std::uint32_t number = is_nested ? field.inner_number : field.number;
  const std::int64_t value = peek_number(message, number);
  switch (field.type) {
    case AuditedField::Type::kText:
      line.text(field.label, peek_text(message, number).substr(0, kMaxLoggedName));
      break;
    case AuditedField::Type::kNumber:
      line.field(field.label, value);
      break;
    case AuditedField::Type::kLeaseId:
      add_lease_field(line, value);
      break;
    case AuditedField::Type::kMemberId:
      if (value != 0) line.field(field.label, hex_text(static_cast<std::uint64_t>(value), 0));
      break;
  }
}

void add_forwarded_for(AuditLine& line, const Caller& caller) {
  if (caller.forwarded_for.empty()) return;
  const ForwardedFor client = ForwardedFor::decode(caller.forwarded_for);
  line.json().key("forwarded_for").begin_object();
  line.text("certificate", client.certificate)
      .text("address", client.address)
      .text("user_agent", client.user_agent);
  line.json().end_object();
}

/// Adds the ID that the server has chosen for a new lease or member.
void add_created_id(AuditLine& line, const FinishedCall& call) {
  if (call.method.profile.shape == RpcShape::kLeaseGrant) {
    add_lease_field(line, peek_number(call.response, 2));
  } else if (call.method.profile.shape == RpcShape::kMemberAdd) {
    add_listed_field(line, {"target_member", AuditedField::Type::kMemberId, 2, 1}, call.response);
  }
}

/// Returns the field number of a KV method in a RequestOp, or 0 for another method.
std::uint32_t operation_type(RpcShape shape) {
  switch (shape) {
    case RpcShape::kRange:
      return txn_field::kRange;
    case RpcShape::kPut:
      return txn_field::kPut;
    case RpcShape::kDelete:
      return txn_field::kDelete;
    case RpcShape::kTxn:
      return txn_field::kTxn;
    default:
      return 0;
  }
}

}  // namespace

void add_lease_field(AuditLine& line, std::int64_t lease) {
  if (lease != 0) line.field("lease", hex_text(static_cast<std::uint64_t>(lease), 16));
}

void add_request_fields(AuditLine& line, const FinishedCall& call) {
  const Method& method = call.method;
  if (method.profile.shape == RpcShape::kHealth) {
    line.field("operation", "Health" + method.name);
  } else {
    line.field("operation", method.name);
  }
  if (call.on_behalf_of != nullptr) line.field("via", call.on_behalf_of->name);
  line.text("user", call.user.substr(0, kMaxLoggedName))
      .text("certificate", call.caller.certificate.substr(0, kMaxLoggedName))
      .text("address", call.caller.address)
      .text("user_agent", call.caller.user_agent.substr(0, kMaxLoggedName));
  add_forwarded_for(line, call.caller);
  for (const AuditedField& field : method.profile.fields) {
    if (!field.label.empty()) add_listed_field(line, field, call.request);
  }
  add_created_id(line, call);
}

void add_request_keys(AuditLine& line, const FinishedCall& call) {
  const RpcProfile& profile = call.method.profile;
  const auto watch = profile.shape == RpcShape::kWatch ? peek_bytes(call.request, 1) : std::nullopt;
  const std::uint32_t type = operation_type(profile.shape);
  if (call.request.empty() || (!watch && type == 0)) return;
  AuditKeyList keys(line);
  if (watch) {
    keys.add("watch", peek_text(*watch, 1), peek_text(*watch, 2));
  } else {
    keys.add_operation(type, call.request,
                       call.response.empty() ? std::nullopt : std::optional(call.response));
  }
  // A transaction without operations is logged with the first key that it compares.
  if (keys.empty()) keys.add("compare", summarize(profile, call.request).first_key);
  keys.end();
  if (type == txn_field::kTxn && !call.response.empty()) {
    line.field("succeeded", peek_number(call.response, 2) != 0);
  }
}

void add_change_fields(AuditLine& line, const server::Change& change) {
  line.field("revision", change.revision);
  if (change.revoked_lease == 0) return;
  AuditKeyList keys(line);
  for (const std::string& key : change.lease_keys) keys.add("delete", key, {}, 0, 1);
  keys.end();
}

}  // namespace truss::api
