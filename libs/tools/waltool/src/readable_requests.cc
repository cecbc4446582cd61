#include "truss/waltool/readable_requests.h"

#include <utility>

#include "request.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/log_coverage.h"

namespace truss::waltool {
namespace {

struct WritesToKey {
  void operator()(const mvcc::PutRequest& put) {
    if (put.key == key && !put.ignore_value) found.emplace_back(put.value);
  }
  void operator()(const mvcc::DeleteRangeRequest& range) {
    const bool below_end = range.range_end == ByteView("\0", 1) || key < range.range_end;
    if (range.range_end.empty() ? key == range.key : key >= range.key && below_end)
      found.emplace_back();
  }
  void operator()(const mvcc::TxnRequest& txn) {
    // The branch is known only for the outermost transaction, so nested ones include both.
    const display::Branch ran = std::exchange(branch, display::Branch::kUnknown);
    if (ran != display::Branch::kElse)
      for (const mvcc::RequestOp& request : txn.success) std::visit(*this, request.op);
    if (ran != display::Branch::kThen && !txn.compare.empty())
      for (const mvcc::RequestOp& request : txn.failure) std::visit(*this, request.op);
  }
  void operator()(const auto&) {}

  ByteView key;
  display::Branch branch;  ///< of the outermost transaction
  std::vector<std::optional<ByteView>> found{};
};

}  // namespace

display::Branch ReadableRequests::branch_of(const LogEntry& entry) {
  using display::Branch;
  if (!shown_.readable) return Branch::kUnknown;
  if (!effects_) {
    auto effects = entry_effects(fs_, dir_);
    if (!effects)
      coverage_.add_note("the branches of transactions are unknown: " + effects.error().message);
    effects_ = std::move(effects).value_or(EntryEffects());
  }
  const auto found = effects_->find(entry.index);
  if (found == effects_->end()) return Branch::kUnknown;
  const EntryEffect& effect = found->second;
  if (effect.rejected) return Branch::kRejected;
  if (!effect.succeeded) return Branch::kUnknown;
  return *effect.succeeded ? Branch::kThen : Branch::kElse;
}

bool ReadableRequests::is_committed(const LogEntry& entry) {
  if (entry.committed || (effects_ && effects_->contains(entry.index))) return true;
  if (!applied_)
    applied_.emplace(read_db(fs_, dir_.db).value_or(schema::Summary()).meta.consistent_index);
  return entry.index <= *applied_;
}

std::optional<std::string> ReadableRequests::text(const LogEntry& entry) {
  if (!shown_.readable || entry.type != raft::EntryType::kNormal) return std::nullopt;
  const LoggedRequest request = decode_request(entry.data);
  if (const auto* put = std::get_if<mvcc::PutRequest>(&request))
    return display::put_text(*put, shown_);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request))
    return display::transaction_text(*txn, branch_of(entry), shown_);
  return std::nullopt;
}

void ReadableRequests::write(JsonWriter& json, const LogEntry& entry) {
  const LoggedRequest request = decode_request(entry.data);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request))
    display::write_transaction(json.key("txn"), *txn, branch_of(entry), shown_);
}

std::vector<std::optional<ByteView>> ReadableRequests::possible_writes(const LogEntry& entry,
                                                                       ByteView key) {
  WritesToKey writes{key, branch_of(entry)};
  if (writes.branch != display::Branch::kRejected) std::visit(writes, decode_request(entry.data));
  return std::move(writes.found);
}

}  // namespace truss::waltool
