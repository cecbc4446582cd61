#include <algorithm>
#include <set>
#include <utility>

#include "history/history.h"
#include "truss/common/check.h"
#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"
#include "truss/schema/key_value.h"

// Implements read_history() in five steps, which read each file once:
// 1. read_position() reads the database's consistent index, revision, alarms and leases.
// 2. read_entries() converts the WAL's entries into Requests.
// 3. select_requests() leaves out those before a gap, and mark_obstacles() finds those that may
//    have been rejected.
// 4. read_records() reads the records that the requests may have created or read.
// 5. group_by_key() indexes the puts and the records.
namespace truss::waltool::history {
namespace {

/// After --force-new-cluster, a database may have applied this many entries that its WAL has
/// discarded. etcd also skips the new entries that have their indexes.
constexpr std::uint64_t kMaxDiscarded = 64;
/// The most steps and records that the 30 bits of Record::fields can count.
constexpr std::size_t kMaxElements = (1 << 30) - 1;

/// The state that can make the applier reject a request, at one point of the log: authentication,
/// alarms and missing leases. If the state is uncertain, a rejection is assumed to be possible.
struct Obstacles {
  bool auth = false;
  std::set<apply::AlarmMember> alarms{};
  absl::flat_hash_set<std::int64_t> leases{};  ///< these certainly exist
};

/// An entry that changes which later requests are rejected.
struct ObstacleChange {
  raft::Index index;
  std::function<void(Obstacles&)> apply;
};

bool needs_lease(const Step& step) { return step.kind == Step::Kind::kPut && step.number != 0; }

/// Whether the request only puts a key if that key has a certain revision, as Kubernetes does.
bool is_compare_and_swap(const Request& request) {
  if (request.step_count != 2) return false;
  const Step& compare = request.steps()[0];
  const Step& put = request.steps()[1];
  return compare.requires_equal(mvcc::CompareTarget::kMod) && put.kind == Step::Kind::kPut &&
         put.key == compare.key && put.on_success && !put.nested;
}

/// Returns the size and the checksum of a value.
std::uint64_t digest_of(ByteView value) {
  return std::uint64_t{value.size()} << 32 | crc32c(value);
}

/// Narrows an enumerator of a compare. All numbers that etcd does not define act alike.
std::uint8_t narrowed(auto enumerator) {
  return static_cast<std::uint8_t>(std::min(static_cast<std::uint32_t>(enumerator), 255U));
}

/// Lists the steps of an operation. `may_fail` is set if it can fail for a reason other than a
/// lease, an alarm or a permission.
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
    step.key = end.empty() ? *keys.find(key, true) : keys.add_range(key, end);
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

class HistoryReader {
 public:
  /// \param last  if it is set, it replaces the consistent index, and no entry counts as unreadable
  HistoryReader(FileSystem& fs, const DataDir& dir, raft::Index after,
                std::optional<raft::Index> last)
      : fs_(fs), dir_(dir), last_(last), skipped_(after) {}

  /// The database is opened twice, because a running member soon reuses a transaction's pages.
  Result<History> read() {
    TRUSS_TRY(read_position());
    TRUSS_TRY(read_entries());
    select_requests();
    mark_obstacles();
    TRUSS_TRY(read_records());
    if (std::max(past_.steps.size(), past_.records.size()) > kMaxElements)
      return fail(Code::kResourceExhausted, dir_.db + ": there are too many writes to compare");
    keys_.reset();
    group_by_key();
    return std::move(past_);
  }

 private:
  Result<> read_position() {
    TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs_, dir_.db));
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(db.tx));
    past_.applied = last_.value_or(raft::Index(meta.consistent_index));
    TRUSS_ASSIGN(past_.revision, schema::current_revision(db.tx));
    if (last_) return {};
    skipped_ =
        std::max(skipped_, past_.applied - std::min(past_.applied.value(), History::kMaxEntries));
    TRUSS_ASSIGN(obstacles_.auth, schema::read_auth_enabled(db.tx));
    TRUSS_ASSIGN(const auto alarms, schema::read_alarms(db.tx));
    for (const schema::Alarm& alarm : alarms)
      obstacles_.alarms.insert(
          {raft::NodeId(alarm.member_id), static_cast<apply::AlarmType>(alarm.type)});
    TRUSS_ASSIGN(const auto leases, schema::read_leases(db.tx));
    for (const schema::LeaseRecord& lease : leases) obstacles_.leases.insert(lease.id);
    if (obstacles_.auth || !alarms.empty()) hindered_ = hindered_newer_ = raft::Index(UINT64_MAX);
    return {};
  }

  Result<> read_entries() {
    past_.after = skipped_ = std::min(skipped_, past_.applied);
    // Unused capacity takes no memory, whereas growing would copy the elements.
    const std::size_t expected =
        std::min(past_.applied.value() - skipped_.value(), History::kMaxEntries);
    past_.all_requests.reserve(expected + 1024);
    past_.steps.reserve(2 * expected + 1024);
    raft::Index previous{};
    std::optional<std::size_t> corrupt_segment;
    const auto take = [&](const ScannedRecord& scanned) {
      const auto entry = entry_in(scanned.record);
      if (!entry) return;
      const raft::Index index = entry->index;
      drop_from(index);
      add(*entry);
      if (index > past_.applied || last_) return;
      if (index > previous + 1) past_.after = std::max(past_.after, index - 1);
      if (scanned.trust != Trust::kGood) past_.after = std::max(past_.after, index);
      past_.near_fault = corrupt_segment == scanned.segment;
      previous = index;
    };
    const auto note = [&](const Fault& fault) {
      // Only an unreadable record counts, not one that contradicts the others.
      if (lies_in_one_segment(fault.kind) && fault.kind != FaultKind::kBadType)
        corrupt_segment = fault.segment;
    };
    TRUSS_ASSIGN(const auto names, segments_of(fs_, dir_.wal));
    TRUSS_TRY(scan(fs_, dir_.wal, names, {take, note, {}}));
    if (!last_ && previous != past_.applied) past_.after = past_.applied;
    return {};
  }

  /// An entry replaces the earlier ones from its index on.
  void drop_from(raft::Index index) {
    std::vector<Request>& requests = past_.all_requests;
    for (; !requests.empty() && requests.back().index >= index; requests.pop_back())
      past_.steps.resize(past_.steps.size() - requests.back().step_count);
    while (!changes_.empty() && changes_.back().index >= index) changes_.pop_back();
    if (first_opaque_newer_ && *first_opaque_newer_ >= index) first_opaque_newer_.reset();
  }

  void add(const LogEntry& entry) {
    if (entry.index <= skipped_ || (last_ && entry.index > *last_)) return;
    if (entry.type != raft::EntryType::kNormal) {
      const auto change = raft::decode_conf_change(entry.data);
      if (!change || is_forced(*change)) add_opaque(entry.index, change ? kMaxDiscarded : 0);
      return;
    }
    if (entry.data.empty()) return;
    const auto logged = apply::decode_log_request(entry.data);
    if (!logged || std::holds_alternative<apply::DeepTxn>(logged->op))
      return add_opaque(entry.index, logged ? 1 : 0);
    std::visit([&](const auto& op) { note_change(entry.index, op); }, logged->op);
    if (entry.index > past_.applied + History::kMaxEntries) return add_opaque(entry.index, 0);
    const std::size_t before = past_.steps.size();
    bool may_fail = false;
    std::visit(StepCollector{*keys_, past_.steps, may_fail}, logged->op);
    const auto count = static_cast<std::uint32_t>(past_.steps.size() - before);
    if (count > 0 && past_.steps.back().kind != Step::Kind::kCompare) {
      past_.all_requests.push_back(
          {.index = entry.index, .step_count = count, .may_fail = may_fail});
    } else {
      past_.steps.resize(before);
    }
  }

  /// Adds an entry with unknown effects, which may have created up to `revisions` revisions.
  void add_opaque(raft::Index index, std::size_t revisions) {
    if (index > past_.applied) {
      first_opaque_newer_ = first_opaque_newer_.value_or(index);
    } else if (!last_) {
      last_opaque_ = std::max(last_opaque_, index);
      past_.all_requests.insert(past_.all_requests.end(), revisions, {.index = index});
    }
  }

  /// Notes an entry that changes alarms, users or roles. etcd 3.4 stores the removal of an alarm
  /// without advancing its consistent index, so entries shortly after `applied` count too.
  void hinder_through(raft::Index index) {
    constexpr std::uint64_t kLookAhead = 1024;
    if (index <= past_.applied + kLookAhead) hindered_ = std::max(hindered_, index);
    hindered_newer_ = std::max(hindered_newer_, index);
  }
  // Each note_change() also widens `obstacles_`, so that it is valid before the entry too.
  void note_change(raft::Index index, const apply::AlarmRequest& op) {
    if (op.action != apply::AlarmAction::kGet) hinder_through(index);
    if (op.action == apply::AlarmAction::kDeactivate) obstacles_.alarms.insert(op.alarm);
    changes_.emplace_back(index, [op](Obstacles& now) {
      if (op.action == apply::AlarmAction::kActivate) now.alarms.insert(op.alarm);
      if (op.action == apply::AlarmAction::kDeactivate) now.alarms.erase(op.alarm);
    });
  }
  void note_change(raft::Index index, const auth::Request& op) {
    hinder_through(index);
    obstacles_.auth |= std::holds_alternative<auth::DisableRequest>(op);
    if (std::holds_alternative<auth::EnableRequest>(op))
      changes_.emplace_back(index, [](Obstacles& now) { now.auth = true; });
  }
  void note_change(raft::Index index, const apply::LeaseGrantRequest& op) {
    obstacles_.leases.erase(op.id);
    changes_.emplace_back(index, [op](Obstacles& now) {
      if (now.alarms.empty() && op.ttl_seconds <= lease::kMaxTtl) now.leases.insert(op.id);
    });
  }
  void note_change(raft::Index index, const apply::LeaseRevokeRequest& op) {
    changes_.emplace_back(index, [op](Obstacles& now) { now.leases.erase(op.id); });
  }
  void note_change(raft::Index, const auto&) {}

  /// The entry after which all effects are known.
  raft::Index start() const { return std::max(past_.after, last_opaque_); }

  void select_requests() {
    const Step* step = past_.steps.data();
    for (Request& request : past_.all_requests) {
      request.first_step = std::exchange(step, step + request.step_count);
      request.unhindered =
          !request.may_fail && std::ranges::none_of(request.steps(), needs_lease) &&
          request.index > (request.index > past_.applied ? hindered_newer_ : hindered_);
    }
    const auto after = [&](raft::Index index) {
      return std::ranges::upper_bound(past_.all_requests, index, {}, &Request::index);
    };
    past_.readable = {after(past_.after), after(past_.applied)};
    past_.requests = {after(start()), after(past_.applied)};
    past_.newer = {after(past_.applied), past_.all_requests.end()};
    past_.newer_opaque = first_opaque_newer_.has_value();
    past_.complete = start() == raft::Index(0) && (past_.applied > start() || past_.revision == 1);
  }

  /// Returns `past_.requests` and `past_.newer`.
  std::span<Request> known_requests() {
    return std::span(past_.all_requests).last(past_.requests.size() + past_.newer.size());
  }

  void mark_obstacles() {
    if (past_.complete) obstacles_ = {};
    const raft::Index doubtful =
        last_opaque_ > raft::Index(0) ? last_opaque_ + kMaxDiscarded : last_opaque_;
    const auto lacks_lease = [&](const Step& step) {
      return needs_lease(step) && !obstacles_.leases.contains(step.number);
    };
    auto change = std::ranges::upper_bound(changes_, start(), {}, &ObstacleChange::index);
    const Request* previous = nullptr;
    for (Request& request : known_requests()) {
      for (; change != changes_.end() && change->index < request.index; ++change)
        change->apply(obstacles_);
      request.under_alarm = !obstacles_.alarms.empty();
      request.may_fail |= request.under_alarm || obstacles_.auth || request.index <= doubtful ||
                          std::ranges::any_of(request.steps(), lacks_lease);
      request.futile = previous != nullptr && !obstacles_.auth && is_compare_and_swap(request) &&
                       previous->index + 1 == request.index &&
                       previous->may_fail == request.may_fail &&
                       std::ranges::equal(previous->steps(), request.steps());
      previous = &request;
    }
    changes_ = std::vector<ObstacleChange>();
  }

  Result<> read_records() {
    TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs_, dir_.db));
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(db.tx));
    past_.floor = std::max(past_.floor, meta.compacted().value_or(0));
    const std::int64_t old =
        past_.revision - std::max<std::int64_t>(std::ssize(past_.readable), History::kMaxNewest);
    past_.records.reserve(2 * past_.steps.size());
    past_.record_fields.reserve(2 * past_.steps.size());
    return db.each_record([&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      const std::int64_t revision = at.revision.main;
      if (pair.value.empty() || revision > past_.revision) return {};
      if (!past_.records.empty() && revision < past_.records.back().revision)
        return fail(Code::kCorruption, dir_.db + ": the revisions are out of order");
      TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
      if (!at.tombstone) ++past_.values;
      // Skip a record that is older than all requests, unless one can touch it by key or by lease.
      const std::optional<KeyId> key = keys_->find(kv.key, revision > old || kv.lease != 0);
      if (key) add_record(at, *key, kv);
      return {};
    });
  }

  void add_record(const schema::DecodedRevision& at, KeyId key, const schema::KeyValueView& kv) {
    Record record{.revision = at.revision.main,
                  .digest = digest_of(kv.value),
                  .key = key,
                  .tombstone = at.tombstone,
                  .wrong_mod_revision = !at.tombstone && kv.mod_revision != at.revision.main};
    const RecordFields fields{kv.create_revision, kv.version, kv.lease};
    if (fields != past_.fields_of(record)) {
      past_.record_fields.push_back(fields);
      record.fields = past_.record_fields.size() & kMaxElements;
    }
    past_.records.push_back(record);
    if (at.tombstone && !past_.keys.ranges.empty()) past_.deleted_names.add(key, kv.key);
  }

  void group_by_key() {
    const std::vector<Step>& steps = past_.steps;
    const Requests known = known_requests();
    const Step* first = known.empty() ? steps.data() + steps.size() : known.front().first_step;
    past_.puts_by_key = KeyGroups(past_.keys, steps.size(), [&](std::size_t n) {
      const Step& step = steps[n];
      const bool is_put = &step >= first && step.kind == Step::Kind::kPut;
      if (is_put && step.keeps_value) past_.keeping.insert(step.key);
      return is_put && !step.keeps_value ? std::optional(step.key) : std::nullopt;
    });
    past_.puts_by_key.sort(
        [&](std::uint32_t n) { return std::pair(steps[n].digest, steps[n].number); });
    past_.records_by_key = KeyGroups(past_.keys, past_.records.size(),
                                     [&](std::size_t n) { return past_.records[n].key; });
    for (std::int64_t at = past_.revision; at > 1 && past_.revision - at < History::kMaxNewest;) {
      const auto records = past_.records_of(at--);
      if (records.empty()) break;
      past_.newest.push_back(&records.front());
    }
  }

  FileSystem& fs_;
  const DataDir& dir_;
  const std::optional<raft::Index> last_;
  raft::Index skipped_;  ///< the entries up to this one are not decoded
  History past_;
  std::optional<KeyIndex> keys_{std::in_place, past_.keys};
  Obstacles obstacles_;
  std::vector<ObstacleChange> changes_;
  raft::Index hindered_{};        ///< no applied request up to this index is `unhindered`
  raft::Index hindered_newer_{};  ///< the same for the requests after `applied`
  raft::Index last_opaque_{};     ///< the last applied entry with unknown effects
  std::optional<raft::Index> first_opaque_newer_;
};

}  // namespace

Result<History> read_history(FileSystem& fs, const DataDir& dir, raft::Index after) {
  return HistoryReader(fs, dir, after, std::nullopt).read();
}

Result<History> read_history(FileSystem& fs, const Evidence& evidence) {
  return read_history(fs, evidence.paths,
                      std::max(founded_through(evidence), superseded_through(evidence)));
}

Result<History> read_history(FileSystem& fs, const DataDir& dir, IndexRange range) {
  TRUSS_CHECK(range.first > raft::Index(0) && range.first <= range.last);
  return HistoryReader(fs, dir, range.first - 1, range.last).read();
}

Result<KeyNames> read_names(FileSystem& fs, const DataDir& dir, const Keys& keys,
                            std::span<const KeyId> wanted) {
  absl::flat_hash_map<schema::Fingerprint, KeyId, schema::FingerprintHash> missing;
  for (const KeyId key : wanted) missing.emplace(keys.fingerprints[key], key);
  KeyNames out;
  const auto offer = [&](ByteView name) {
    if (const auto found = missing.extract(schema::fingerprint(name)))
      out.add(found.mapped(), name);
  };
  if (missing.empty()) return out;
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, dir.db));
  TRUSS_TRY(db.each_record([&](const auto&, const bolt::KeyValue& pair) -> Result<> {
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
    offer(kv.key);
    return {};
  }));
  if (missing.empty()) return out;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    for (const Touch& touch : decode_operation(entry.type, entry.data).touches) offer(touch.key);
    return !missing.empty();
  }));
  return out;
}

}  // namespace truss::waltool::history
