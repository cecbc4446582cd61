#include "truss/waltool/operation.h"

#include <algorithm>
#include <array>
#include <span>

#include "truss/apply/log_request.h"
#include "truss/apply/proposal.h"
#include "truss/cluster/member.h"
#include "truss/common/message.h"
#include "truss/mvcc/request_codec.h"
#include "truss/proto/raft_internal.pb.h"
#include "truss/raft/codec.h"

namespace truss::waltool {
namespace {

std::string lease_text(std::int64_t id) { return cluster::id_text(static_cast<std::uint64_t>(id)); }

std::string key_text(ByteView key, ByteView end) {
  return end.empty() ? truss::quoted(key)
                     : "[" + truss::quoted(key) + ", " + truss::quoted(end) + ")";
}

std::string touch_text(const Touch& touch) {
  switch (touch.kind) {
    case OperationKind::kPut:
      return "put " + truss::quoted(touch.key) + " " +
             (touch.keeps_value ? "(same value)" : std::to_string(touch.value.size()) + " B") +
             (touch.lease != 0 ? " lease " + lease_text(touch.lease) : "");
    case OperationKind::kDeleteRange:
      return "delete " + key_text(touch.key, touch.range_end);
    default:
      return "range " + key_text(touch.key, touch.range_end);
  }
}

Touch touch_of(const mvcc::PutRequest& r) {
  return {OperationKind::kPut, r.key, {}, r.value, static_cast<std::int64_t>(r.lease),
          r.ignore_value};
}
Touch touch_of(const mvcc::DeleteRangeRequest& r) {
  return {OperationKind::kDeleteRange, r.key, r.range_end, {}, 0};
}
Touch touch_of(const mvcc::RangeRequest& r) {
  return {OperationKind::kRange, r.key, r.range_end, {}, 0};
}

void add_touches(const mvcc::TxnRequest& txn, std::vector<Touch>& out) {
  for (const bool success : {true, false}) {
    const std::size_t first = out.size();
    for (const mvcc::RequestOp& op : success ? txn.success : txn.failure) {
      const auto add = [&](const auto& request) {
        if constexpr (requires { request.compare; }) add_touches(request, out);
        if constexpr (requires { request.key; }) out.push_back(touch_of(request));
      };
      std::visit(add, op.op);
    }
    for (Touch& touch : std::span(out).subspan(first)) {
      touch.on_success = success;
      touch.reachable &= success || !txn.compare.empty();
    }
  }
}

/// Returns the user or the role that an auth request is about. It never returns a password.
template <class Request>
ByteView subject_of(const Request& request) {
  if constexpr (requires { request.name; }) {
    return request.name;
  } else if constexpr (requires { request.user; }) {
    return request.user;
  } else if constexpr (requires { request.role; }) {
    return request.role;
  } else {
    return {};
  }
}

/// Returns the role or the permission that an auth request grants or revokes, or an empty string.
template <class Request>
std::string grant_of(const Request& request) {
  if constexpr (requires { request.user; }) {
    return "role " + truss::quoted(request.role);
  } else if constexpr (requires { request.permission; }) {
    if (!request.permission) return {};
    constexpr std::array kTypes = {"read ", "write ", "readwrite "};
    const auto type = static_cast<std::size_t>(request.permission->type);
    return (type < kTypes.size() ? kTypes[type] : "unknown ") +
           key_text(request.permission->key, request.permission->range_end);
  } else if constexpr (requires { request.range_end; }) {
    return key_text(request.key, request.range_end);
  } else {
    return {};
  }
}

/// Fills in the kind, the text and the keys of an operation. Other requests stay kUnknown.
struct Describer {
  void operator()(const mvcc::PutRequest& put) const { keyed(touch_of(put)); }
  void operator()(const mvcc::DeleteRangeRequest& range) const { keyed(touch_of(range)); }
  void operator()(const mvcc::TxnRequest& txn) const {
    add_touches(txn, out.touches);
    set(OperationKind::kTxn, "txn if " + std::to_string(txn.compare.size()) + " then " +
                                 std::to_string(txn.success.size()) + " else " +
                                 std::to_string(txn.failure.size()));
    for (const Touch& touch : out.touches) out.text += "; " + touch_text(touch);
  }
  void operator()(const apply::CompactionRequest& request) const {
    set(OperationKind::kCompaction, "compact revision=" + std::to_string(request.revision) +
                                        " physical=" + (request.physical ? "1" : "0"));
  }
  void operator()(const apply::LeaseGrantRequest& request) const {
    set(OperationKind::kLeaseGrant,
        "lease grant ttl=" + std::to_string(request.ttl_seconds) + " id=" + lease_text(request.id));
  }
  void operator()(const apply::LeaseRevokeRequest& request) const {
    set(OperationKind::kLeaseRevoke, "lease revoke id=" + lease_text(request.id));
  }
  void operator()(const apply::LeaseCheckpointRequest& request) const {
    const std::size_t count = request.checkpoints.size();
    set(OperationKind::kLeaseCheckpoint,
        "lease checkpoint for " + std::to_string(count) + (count == 1 ? " lease" : " leases"));
  }
  void operator()(const apply::AlarmRequest& request) const {
    const auto member = static_cast<std::int64_t>(request.alarm.member.value());
    set(OperationKind::kAlarm, "alarm action=" + std::to_string(static_cast<int>(request.action)) +
                                   " member=" + std::to_string(member) + " alarm=" +
                                   std::to_string(static_cast<int>(request.alarm.alarm)));
  }
  void operator()(const auth::Request& request) const {
    named(OperationKind::kAuth, auth::field_of(request),
          std::visit([](const auto& one) { return subject_of(one); }, request));
    out.detail = std::visit([](const auto& one) { return grant_of(one); }, request);
  }
  void operator()(const apply::ClusterVersionSet& request) const {
    named(OperationKind::kCluster, apply::Op::kClusterVersionSet, request.version);
  }
  void operator()(const apply::MemberAttributesSet&) const {
    named(OperationKind::kCluster, apply::Op::kMemberAttributesSet);
  }
  void operator()(const apply::DowngradeInfoSet&) const {
    named(OperationKind::kCluster, apply::Op::kDowngradeInfoSet);
  }
  void operator()(const apply::NoChange& request) const {
    if (request.field != apply::NoChange::kRangeField) {
      const auto version = decode_proto<ByteView>(request.encoded, kSingleField);
      return named(OperationKind::kCluster, request.field, version.value_or(""));
    }
    mvcc::RangeRequest range;
    FieldReader root(ByteView{});
    mvcc::read(range, request.encoded, root);
    keyed(touch_of(range));
  }
  void operator()(const apply::LegacyRequest& request) const {
    const auto is_capital = [](char c) { return c >= 'A' && c <= 'Z'; };
    if (request.method.empty() || !std::ranges::all_of(request.method, is_capital)) return;
    set(OperationKind::kRequest,
        "method=" + request.method + " path=" + truss::quoted(request.path));
    if (request.value.empty()) return;
    out.text += " value=" + truss::quoted(ByteView(request.value).substr(0, 256));
  }
  void operator()(const auto&) const {}

  void set(OperationKind kind, std::string text) const {
    out.kind = kind;
    out.text = std::move(text);
  }
  void keyed(const Touch& touch) const {
    out.touches.push_back(touch);
    set(touch.kind, touch_text(touch));
  }
  void named(OperationKind kind, auto field, ByteView subject = {}) const {
    const auto* known =
        etcdserverpb::InternalRaftRequest::descriptor()->FindFieldByNumber(static_cast<int>(field));
    if (known == nullptr) return;
    out.name = known->name();
    set(kind, out.name + (subject.empty() ? "" : " " + truss::quoted(subject)));
  }

  Operation& out;
};

void describe_request(ByteView data, Operation& out) {
  const auto request = apply::decode_log_request(data);
  if (request) std::visit(Describer{out}, request->op);
  out.internal = request && !request->is_bare;
  if (out.kind == OperationKind::kUnknown) {
    out.text = "undecodable entry of " + std::to_string(data.size()) + " B";
    return;
  }
  out.id = request->id;
  out.user = request->by.user;
}

void describe_conf_change(ByteView data, Operation& out) {
  const auto change = raft::decode_conf_change(data);
  out.text = "undecodable membership change";
  if (!change) return;
  constexpr std::array kMethods = {"ConfChangeAddNode", "ConfChangeRemoveNode",
                                   "ConfChangeUpdateNode", "ConfChangeAddLearnerNode"};
  out.kind = OperationKind::kConfChange;
  out.id = change->id;
  out.text = std::string("method=") + kMethods.at(static_cast<std::size_t>(change->type)) +
             " id=" + cluster::id_text(change->node_id);
  if (!change->context.empty()) out.text += " context=" + truss::quoted(change->context.view());
}

}  // namespace

std::string operation_name(OperationKind kind) {
  constexpr std::array kNames = {
      "empty",       "put",          "delete-range",     "txn",   "range", "compaction",
      "lease-grant", "lease-revoke", "lease-checkpoint", "alarm", "auth",  "cluster",
      "request",     "conf-change",  "unknown"};
  return kNames.at(static_cast<std::size_t>(kind));
}

Operation decode_operation(raft::EntryType type, ByteView data) {
  Operation out;
  if (type == raft::EntryType::kConfChange) {
    describe_conf_change(data, out);
  } else if (type == raft::EntryType::kConfChangeV2) {
    out.kind = OperationKind::kConfChange;
    out.text = "ConfChangeV2";
  } else if (data.empty()) {
    out.kind = OperationKind::kEmpty;
    out.internal = true;
    out.text = "a new leader's empty entry";
  } else {
    describe_request(data, out);
  }
  if (out.name.empty()) out.name = operation_name(out.kind);
  return out;
}

}  // namespace truss::waltool
