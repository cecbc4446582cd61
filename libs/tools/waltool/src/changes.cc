#include "changes.h"

#include <algorithm>
#include <variant>

#include "request.h"
#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

bool cannot_fail(const mvcc::PutRequest& put) {
  return put.lease == mvcc::kNoLease && !put.ignore_value && !put.ignore_lease;
}

bool only_plain_puts(const std::vector<mvcc::RequestOp>& branch) {
  return !branch.empty() && std::ranges::all_of(branch, [](const mvcc::RequestOp& op) {
    const auto* put = std::get_if<mvcc::PutRequest>(&op.op);
    return put != nullptr && cannot_fail(*put);
  });
}

std::optional<LoggedChange::Guard> guard_of(const mvcc::TxnRequest& txn) {
  if (txn.compare.size() != 1 || !only_plain_puts(txn.success)) return std::nullopt;
  const mvcc::Compare& c = txn.compare.front();
  const bool absent = c.number == 0 && (c.target == mvcc::CompareTarget::kVersion ||
                                        c.target == mvcc::CompareTarget::kCreate);
  if (c.result != mvcc::CompareResult::kEqual || !c.range_end.empty() ||
      (c.target != mvcc::CompareTarget::kMod && !absent))
    return std::nullopt;
  return LoggedChange::Guard{std::string(c.key), c.number};
}

struct AddWrites {
  LoggedChange& to;
  void operator()(const mvcc::PutRequest& put) const {
    to.puts.push_back(
        {std::string(put.key), put.ignore_value ? std::nullopt : std::optional(crc32c(put.value))});
  }
  void operator()(const mvcc::DeleteRangeRequest& range) const {
    to.deletes.emplace_back(range.key, range.range_end);
  }
  void operator()(const mvcc::TxnRequest& txn) const {
    to.conditional |= !txn.compare.empty();
    for (const auto* branch : {&txn.success, &txn.failure})
      for (const mvcc::RequestOp& op : *branch) std::visit(*this, op.op);
  }
  void operator()(const apply::LeaseRevokeRequest&) const { to.revokes = true; }
  void operator()(const apply::AlarmRequest& alarm) const {
    to.sets_rules = alarm.action != apply::AlarmAction::kGet;
  }
  void operator()(const auth::Request&) const { to.sets_rules = true; }
  void operator()(const auto&) const {}
};

Result<bool> may_refuse_puts(bolt::Tx& tx) {
  TRUSS_ASSIGN(const bool auth, schema::read_auth_enabled(tx));
  TRUSS_ASSIGN(const auto alarms, schema::read_alarms(tx));
  return auth || !alarms.empty();
}

}  // namespace

Result<StoredWrite> stored_write(const bolt::KeyValue& record) {
  TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  return StoredWrite{std::string(kv.key), crc32c(kv.value), at.tombstone, kv.lease != 0,
                     at.revision.main};
}

Result<std::optional<StoredWrite>> first_write_of(const bolt::Bucket& keys, std::int64_t revision) {
  TRUSS_ASSIGN(const auto record, keys.cursor().seek(schema::RevisionKey({revision, 0}).view()));
  if (!record || record->value.empty())
    return std::nullopt;  // --bump-revision writes an empty record
  TRUSS_ASSIGN(StoredWrite write, stored_write(*record));
  return write.revision == revision ? std::optional(std::move(write)) : std::nullopt;
}

bool LoggedChange::may_have_made(const StoredWrite& write) const {
  if (discarded) return true;
  if (!write.tombstone) {
    return std::ranges::any_of(puts, [&](const Put& put) {
      return put.value_sum.value_or(write.value_sum) == write.value_sum && put.key == write.key;
    });
  }
  return revokes || std::ranges::any_of(deletes, [&](const auto& range) {
           if (range.second.empty()) return write.key == range.first;
           return write.key >= range.first &&
                  (range.second == ByteView("\0", 1) || write.key < range.second);
         });
}

LoggedChange logged_change(const LogEntry& entry) {
  LoggedChange out{entry.index};
  if (entry.type != raft::EntryType::kNormal) return out;
  const LoggedRequest request = decode_request(entry.data);
  std::visit(AddWrites{out}, request);
  if (const auto* put = std::get_if<mvcc::PutRequest>(&request)) out.sure = cannot_fail(*put);
  if (const auto* one = std::get_if<mvcc::DeleteRangeRequest>(&request);
      one && one->range_end.empty())
    out.guard = LoggedChange::Guard{std::string(one->key), LoggedChange::Guard::kAny};
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request)) {
    out.sure = txn->compare.empty() && only_plain_puts(txn->success);
    out.guard = guard_of(*txn);
  }
  return out;
}

Result<LoggedChanges> read_changes(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                   raft::Index start, raft::Index after, raft::Index through) {
  // etcd 3.4 stores the removal of an alarm without advancing the consistent index, so entries
  // after `through` must be examined too.
  constexpr std::uint64_t kLookAhead = 1024;
  constexpr std::size_t kMaxDiscarded = 64;
  LoggedChanges out{after, after};
  raft::Index last{}, last_rules{};
  const auto read = Follower(fs, dir, start).poll([&](const LogEntry& entry) {
    if (entry.index > last + 1 && entry.index <= through)
      out = {std::max(after, entry.index - 1), after};
    while (!out.changes.empty() && out.changes.back().index >= entry.index) out.changes.pop_back();
    last = entry.index;
    if (entry.index <= through) out.through = entry.index;
    if (entry.index <= after || entry.index > through + kLookAhead) return true;
    if (entry.type == raft::EntryType::kConfChange && entry.index <= through &&
        raft::decode_conf_change(entry.data).map(is_forced).value_or(false)) {
      out.changes.insert(out.changes.end(), kMaxDiscarded,
                         {.index = entry.index, .discarded = true});
    }
    LoggedChange change = logged_change(entry);
    if (change.sets_rules) last_rules = std::max(last_rules, entry.index);
    if (change.writes() && entry.index <= through) out.changes.push_back(std::move(change));
    return true;
  });
  if (!read) return LoggedChanges{after, after};
  TRUSS_ASSIGN(const bool refuses, may_refuse_puts(tx));
  for (LoggedChange& change : out.changes) {
    if (!refuses && change.index > last_rules) break;
    change.sure = false;
    change.guard.reset();
  }
  return out;
}

}  // namespace truss::waltool
