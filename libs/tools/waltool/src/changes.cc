#include "changes.h"

#include <algorithm>
#include <variant>

#include "request.h"
#include "truss/raft/codec.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

using history::Step;

/// Returns the condition under which the request writes: the deleted key exists, or the compared
/// key has a certain mod revision (0 if absent). Returns nullopt for any other request.
std::optional<LoggedChange::Guard> guard_of(const history::Request& request) {
  const Step& first = request.steps.front();
  if (request.may_fail || first.end != nullptr || !first.on_success) return std::nullopt;
  if (first.kind == Step::Kind::kDelete)
    return LoggedChange::Guard{first.key->first, LoggedChange::Guard::kAny};
  if (!request.conditional() || request.steps[1].kind != Step::Kind::kPut ||
      !request.steps[1].on_success || first.result != mvcc::CompareResult::kEqual)
    return std::nullopt;
  const bool absent = first.number == 0 && (first.target == mvcc::CompareTarget::kVersion ||
                                            first.target == mvcc::CompareTarget::kCreate);
  if (first.target != mvcc::CompareTarget::kMod && !absent) return std::nullopt;
  return LoggedChange::Guard{first.key->first, first.number};
}

/// Whether the request changes alarms, users or roles.
bool sets_rules(const LoggedRequest& op) {
  const auto* alarm = std::get_if<apply::AlarmRequest>(&op);
  return alarm != nullptr ? alarm->action != apply::AlarmAction::kGet
                          : std::holds_alternative<auth::Request>(op);
}

/// Whether authentication or an active alarm can reject a put.
Result<bool> may_reject_puts(bolt::Tx& tx) {
  TRUSS_ASSIGN(const bool auth, schema::read_auth_enabled(tx));
  TRUSS_ASSIGN(const auto alarms, schema::read_alarms(tx));
  return auth || !alarms.empty();
}

/// \param read_entries  calls its argument with the WAL's entries, in order
Result<LoggedChanges> collect_changes(
    bolt::Tx& tx, raft::Index after, raft::Index through,
    const std::function<Result<>(const Follower::Visit&)>& read_entries) {
  // etcd 3.4 stores the removal of an alarm without advancing the consistent index, so entries
  // after `through` must be examined too.
  constexpr std::uint64_t kLookAhead = 1024;
  // etcd's --force-new-cluster discards the end of the WAL, even if the database has applied it.
  // This many placeholders, which match any write, represent the discarded entries.
  constexpr std::size_t kMaxDiscarded = 64;
  LoggedChanges out{after, after};
  raft::Index last{}, last_rules{};
  const Result<> read = read_entries([&](const LogEntry& entry) {
    // The entries must be consecutive, so start again after a gap.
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
    if (entry.type != raft::EntryType::kNormal) return true;
    const LoggedRequest op = decode_request(entry.data);
    if (sets_rules(op)) last_rules = std::max(last_rules, entry.index);
    const history::Request request = history::steps_of(op, out.keys);
    if (request.may_write() && entry.index <= through)
      out.changes.push_back({entry.index, request, guard_of(request), request.always_writes()});
    return true;
  });
  if (!read) return LoggedChanges{after, after};
  TRUSS_ASSIGN(const bool refuses, may_reject_puts(tx));
  // A change need not have created a revision if an alarm or auth may have rejected it.
  for (LoggedChange& change : out.changes) {
    if (!refuses && change.index > last_rules) break;
    change.must_create_revision = false;
    change.guard.reset();
  }
  return out;
}

}  // namespace

Result<StoredWrite> stored_write(const bolt::KeyValue& record) {
  TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  return StoredWrite{std::string(kv.key), history::digest_of(kv.value), at.tombstone,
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
  return std::ranges::any_of(request.steps, [&](const Step& step) {
    if (write.tombstone)
      return step.kind == Step::Kind::kRevoke ||
             (step.kind == Step::Kind::kDelete && step.covers(write.key));
    return step.kind == Step::Kind::kPut && (step.keeps_value || step.digest == write.digest) &&
           step.covers(write.key);
  });
}

Result<LoggedChanges> read_changes(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                   raft::Index start, raft::Index after, raft::Index through) {
  return collect_changes(tx, after, through,
                         [&](const auto& visit) { return Follower(fs, dir, start).poll(visit); });
}

Result<LoggedChanges> read_changes_past_corruption(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                                   raft::Index after, raft::Index through) {
  return collect_changes(tx, after, through,
                         [&](const auto& visit) { return each_entry(fs, dir, visit); });
}

}  // namespace truss::waltool
