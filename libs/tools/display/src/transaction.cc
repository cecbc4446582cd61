#include "truss/display/transaction.h"

#include <array>

#include "node.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/mvcc/requests.h"

namespace truss::display {
namespace {

constexpr std::array kTargetNames = {"version", "create", "mod", "value", "lease"};
constexpr std::array kOperatorNames = {"=", ">", "<", "!="};
constexpr std::array kBranchNames = {"", "then", "else", "rejected"};
constexpr std::array kBranchTexts = {"branch unknown", "then ran", "else ran", "rejected"};
constexpr std::array kRequestNames = {"empty", "range", "put", "delete-range", "txn"};

/// Returns the name of an enumerator. A client can send any number, so the value may be unknown.
std::string name_in(const auto& names, auto value) {
  const auto index = static_cast<std::size_t>(value);
  return index < names.size() ? names[index] : "unknown-" + std::to_string(static_cast<int>(value));
}

std::string keys_text(const auto& request) {
  if (request.range_end.empty()) return truss::quoted(request.key);
  return "[" + truss::quoted(request.key) + ", " + truss::quoted(request.range_end) + ")";
}

std::string comparison_text(const mvcc::Compare& compare, const ValueDisplay& display) {
  const std::string left = name_in(kTargetNames, compare.target) + "(" + keys_text(compare) + ") " +
                           name_in(kOperatorNames, compare.result) + " ";
  if (compare.target == mvcc::CompareTarget::kValue)
    return left + clipped(display.text(compare.key, compare.value, Quotes::kYes), 200);
  if (compare.target == mvcc::CompareTarget::kLease)
    return left + hex_text(static_cast<std::uint64_t>(compare.number));
  return left + std::to_string(compare.number);
}

/// Formats a request as text. The recursion is bounded, because the request decoder limits the
/// depth of nested transactions.
struct RequestText {
  std::string operator()(std::monostate) const { return "empty"; }
  std::string operator()(const mvcc::PutRequest& put) const { return put_text(put, display); }
  std::string operator()(const mvcc::DeleteRangeRequest& range) const {
    return "delete " + keys_text(range);
  }
  std::string operator()(const mvcc::RangeRequest& range) const {
    return "get " + keys_text(range) +
           (range.revision > 0 ? " at revision " + std::to_string(range.revision) : "");
  }
  std::string operator()(const mvcc::TxnRequest& txn) const {
    std::string out = "txn ";
    for (const mvcc::Compare& compare : txn.compare)
      out += (&compare == txn.compare.data() ? "if " : "and ") + comparison_text(compare, display) +
             " ";
    out += (txn.compare.empty() ? "" : "then ") + block(txn.success);
    return txn.failure.empty() ? out : out + " else " + block(txn.failure);
  }
  std::string block(const std::vector<mvcc::RequestOp>& requests) const {
    std::vector<std::string> texts;
    texts.reserve(requests.size());
    for (const mvcc::RequestOp& request : requests) texts.push_back(std::visit(*this, request.op));
    return std::string("{").append(join_words(texts, "; ")).append("}");
  }

  const ValueDisplay& display;
};

struct RequestJson {
  void operator()(std::monostate) const {}
  void operator()(const mvcc::TxnRequest& txn) const {
    write_transaction(json.key("txn"), txn, Branch::kUnknown, display);
  }
  void operator()(const mvcc::PutRequest& put) const {
    json.bytes("key", put.key)
        .field("valueBytes", put.value.size())
        .field_if_set("lease", static_cast<std::int64_t>(put.lease));
    json.field_if_set("ignoreValue", put.ignore_value)
        .field_if_set("ignoreLease", put.ignore_lease);
  }
  void operator()(const auto& range) const {
    json.bytes("key", range.key);
    if (!range.range_end.empty()) json.bytes("rangeEnd", range.range_end);
  }

  JsonWriter& json;
  const ValueDisplay& display;
};

}  // namespace

std::string put_text(const mvcc::PutRequest& put, const ValueDisplay& display) {
  std::string out = "put " + truss::quoted(put.key) + " ";
  out += put.ignore_value ? "(same value)" : std::to_string(put.value.size()) + " B";
  if (const std::string title = display.title(put.key, put.value); !title.empty())
    out += " (" + title + ")";
  if (put.ignore_lease) out += " (same lease)";
  if (put.lease != mvcc::kNoLease)
    out += " lease " + hex_text(static_cast<std::uint64_t>(put.lease));
  return out;
}

std::string transaction_text(const mvcc::TxnRequest& txn, Branch branch,
                             const ValueDisplay& display) {
  std::string out = RequestText{display}(txn);
  if (!txn.compare.empty() || branch == Branch::kRejected)
    out += " -> " + name_in(kBranchTexts, branch);
  return out;
}

void write_transaction(JsonWriter& json, const mvcc::TxnRequest& txn, Branch branch,
                       const ValueDisplay& display) {
  const RequestJson write{json, display};
  json.begin_object().key("compare").begin_array();
  for (const mvcc::Compare& compare : txn.compare) {
    json.begin_object().field("target", name_in(kTargetNames, compare.target));
    json.field("operator", name_in(kOperatorNames, compare.result));
    write(compare);
    if (compare.target == mvcc::CompareTarget::kValue) {
      tool::write_value(json, "value", compare.value, display.values);
    } else {
      json.field("number", compare.number);
    }
    json.end_object();
  }
  json.end_array();
  for (const auto* requests : {&txn.success, &txn.failure}) {
    json.key(requests == &txn.success ? "then" : "else").begin_array();
    for (const mvcc::RequestOp& request : *requests) {
      json.begin_object().field("operation", name_in(kRequestNames, request.op.index()));
      std::visit(write, request.op);
      json.end_object();
    }
    json.end_array();
  }
  json.field_if_set("branch", name_in(kBranchNames, branch)).end_object();
}

}  // namespace truss::display
