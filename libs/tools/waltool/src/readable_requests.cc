#include "truss/waltool/readable_requests.h"

#include "truss/waltool/evidence.h"
#include "truss/waltool/log_coverage.h"

namespace truss::waltool {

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
  return found == effects_->end() ? Branch::kUnknown : found->second.branch;
}

bool ReadableRequests::is_committed(const LogEntry& entry) {
  if (entry.committed || (effects_ && effects_->contains(entry.index))) return true;
  if (!applied_)
    applied_.emplace(read_db(fs_, dir_.db).value_or(schema::Summary()).meta.consistent_index);
  return entry.index <= *applied_;
}

std::optional<std::string> ReadableRequests::text(const LogEntry& entry) {
  if (!shown_.readable) return std::nullopt;
  const LoggedRequest request = entry.request();
  if (const auto* put = std::get_if<mvcc::PutRequest>(&request))
    return display::put_text(*put, shown_);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request))
    return display::transaction_text(*txn, branch_of(entry), shown_);
  return std::nullopt;
}

void ReadableRequests::write(JsonWriter& json, const LogEntry& entry) {
  const LoggedRequest request = entry.request();
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request))
    display::write_transaction(json.key("txn"), *txn, branch_of(entry), shown_);
}

std::vector<std::optional<ByteView>> ReadableRequests::possible_writes(const LogEntry& entry,
                                                                       ByteView key) {
  using enum display::Branch;
  const display::Branch ran = branch_of(entry);
  std::vector<std::optional<ByteView>> out;
  for (const Touch& touch : decode_operation(entry.type, entry.data).touches) {
    const bool may_run =
        touch.reachable && (ran == kUnknown || ran == (touch.on_success ? kThen : kElse));
    if (may_run && touch.writes(key) && !touch.keeps_value)
      out.push_back(touch.kind == OperationKind::kPut ? std::optional(touch.value) : std::nullopt);
  }
  return out;
}

}  // namespace truss::waltool
