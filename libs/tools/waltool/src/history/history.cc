#include "history/history.h"

#include <algorithm>

#include "truss/common/crc32c.h"
#include "truss/mvcc/compare.h"

// A Step is one compare or write of a request in the WAL. Before the revision `floor`, records are
// compacted.
namespace truss::waltool::history {
namespace {

/// Evaluates a compare against the key's record, which is null if the key does not exist. Returns
/// nullopt for an ordering comparison of values, because only their digests are known.
std::optional<bool> holds(const History& past, const Step& step, const Record* record) {
  const mvcc::Compare compare = step.compare();
  if (record == nullptr) return mvcc::holds_without_keys(compare);
  if (compare.target != mvcc::CompareTarget::kValue) {
    const auto [create_revision, version, lease] = past.fields_of(*record);
    return mvcc::holds_for(compare, {{}, create_revision, record->revision, version, {}, lease});
  }
  if (compare.result == mvcc::CompareResult::kEqual) return step.digest == record->digest;
  if (compare.result == mvcc::CompareResult::kNotEqual) return step.digest != record->digest;
  return std::nullopt;
}

/// Narrows an enumerator of a compare. All numbers that etcd does not define act alike.
std::uint8_t narrowed(auto enumerator) {
  return static_cast<std::uint8_t>(std::min(static_cast<std::uint32_t>(enumerator), 255U));
}

/// Lists the steps of an operation.
struct StepCollector {
  KeyIndex& keys;
  std::vector<Step>& out;
  bool& may_fail;
  int depth = 0;
  bool on_success = true;

  void add(Step step, ByteView key, ByteView end = {}) const {
    step.on_success = on_success;
    step.nested = depth > 1;
    step.is_range = !end.empty();
    step.key = end.empty() ? keys.add(key) : keys.add_range(key, end);
    may_fail |= step.nested;
    out.push_back(step);
  }
  void operator()(const mvcc::PutRequest& put) const {
    may_fail |= put.ignore_value || put.ignore_lease;
    add({.digest = digest_of(put.value),
         .number = static_cast<std::int64_t>(put.lease),
         .kind = Step::Kind::kPut,
         .keeps_value = put.ignore_value,
         .keeps_lease = put.ignore_lease},
        put.key);
  }
  void operator()(const mvcc::DeleteRangeRequest& op) const {
    add({.kind = Step::Kind::kDelete}, op.key, op.range_end);
  }
  void operator()(const apply::LeaseRevokeRequest& op) const {
    if (op.id != 0) out.push_back({.number = op.id, .kind = Step::Kind::kRevoke});
  }
  void operator()(const mvcc::RangeRequest& op) const { may_fail |= op.revision != 0; }
  void operator()(const mvcc::TxnRequest& txn) const {
    for (const mvcc::Compare& c : txn.compare) {
      if (depth > 0) break;
      add({.digest = digest_of(c.value),
           .number = c.number,
           .kind = Step::Kind::kCompare,
           .target = narrowed(c.target),
           .result = narrowed(c.result)},
          c.key, c.range_end);
    }
    for (const bool success : {true, false}) {
      const StepCollector branch{keys, out, may_fail, depth + 1, depth > 0 ? on_success : success};
      for (const mvcc::RequestOp& op : success ? txn.success : txn.failure)
        std::visit(branch, op.op);
    }
  }
  void operator()(const auto&) const {}
};

}  // namespace

std::uint64_t digest_of(ByteView value) {
  return std::uint64_t{value.size()} << 32 | crc32c(value);
}

bool add_steps(const LoggedRequest& op, KeyIndex& keys, std::vector<Step>& out) {
  bool may_fail = false;
  std::visit(StepCollector{keys, out, may_fail}, op);
  return may_fail;
}

bool Step::covers(const Keys& keys, ByteView name) const {
  if (is_range) return keys.ranges[key].contains(name);
  return kind != Kind::kRevoke && keys.fingerprints[key] == schema::fingerprint(name);
}

bool Request::puts_unconditionally() const {
  const auto puts = [](const Step& step) {
    return step.kind == Step::Kind::kPut && step.on_success;
  };
  return !conditional() && std::ranges::any_of(steps(), puts);
}

std::span<const Record> History::records_of(std::int64_t at) const {
  const auto first = std::ranges::lower_bound(records, at, {}, &Record::revision);
  const auto is_later = [&](const Record& record) { return record.revision != at; };
  return {first, std::find_if(first, records.end(), is_later)};
}

/// `record.fields` counts from 1 in `record_fields`. A tombstone and the creation of a key without
/// a lease need no element there.
RecordFields History::fields_of(const Record& record) const {
  if (record.fields > 0) return record_fields[record.fields - 1U];
  return record.tombstone ? RecordFields() : RecordFields{record.revision, 1, 0};
}

KeyGroups::Positions History::puts_of(const Record& record) const {
  const KeyGroups::Positions puts = puts_by_key[record.key];
  const auto digest = [&](std::uint32_t n) { return steps[n].digest; };
  const auto first = std::ranges::lower_bound(puts, record.digest, {}, digest);
  // Most values are put only once, which spares the second search.
  if (puts.end() - first > 1 && digest(first[1]) == record.digest)
    return {first, std::ranges::upper_bound(first, puts.end(), record.digest, {}, digest)};
  return {first, first != puts.end() && digest(*first) == record.digest ? first + 1 : first};
}

const Record* History::live(KeyId key, std::int64_t at) const {
  const KeyGroups::Positions positions = records_by_key[key];
  const auto later = std::ranges::partition_point(
      positions, [&](std::uint32_t n) { return records[n].revision <= at; });
  if (later == positions.begin()) return nullptr;
  const Record& record = records[*(later - 1)];
  return record.tombstone ? nullptr : &record;
}

std::optional<bool> History::succeeds(const Request& request, std::int64_t at) const {
  bool known = true;
  for (const Step& step : request.steps()) {
    if (step.kind != Step::Kind::kCompare) break;
    const auto result =
        at < floor || step.is_range ? std::nullopt : holds(*this, step, live(step.key, at));
    if (result && !*result) return false;
    known = known && result.has_value();
  }
  return known ? std::optional(true) : std::nullopt;
}

}  // namespace truss::waltool::history
