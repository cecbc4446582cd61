#include <algorithm>
#include <set>

#include "history/history.h"
#include "replay_start.h"
#include "truss/apply/log_request.h"
#include "truss/raft/codec.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/frame.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/history_match.h"

// Implements read_history() in four steps:
// 1. read_position() reads the database's consistent index, revision, alarms and leases.
// 2. find_start() scans the WAL for the oldest entry from which all requests are known.
// 3. add() converts each later entry into a Request.
// 4. read_records() reads the records that those requests may have created or read.
namespace truss::waltool::history {
namespace {

/// The state that can make the applier reject a request, at one point of the log: authentication,
/// alarms and missing leases. If the state is uncertain, a rejection is assumed to be possible.
struct Obstacles {
  bool auth = false;
  std::set<apply::AlarmMember> alarms{};
  std::set<std::int64_t> leases{};  ///< these certainly exist

  /// Widens the state so that it is also valid before `op`. The order of the calls does not matter.
  void rewind(const apply::AlarmRequest& op) {
    if (op.action == apply::AlarmAction::kDeactivate) alarms.insert(op.alarm);
  }
  void rewind(const apply::LeaseGrantRequest& op) { leases.erase(op.id); }
  void rewind(const auth::Request& op) { auth |= std::holds_alternative<auth::DisableRequest>(op); }
  void rewind(const auto&) {}

  void advance(const apply::AlarmRequest& op) {
    if (op.action == apply::AlarmAction::kActivate) alarms.insert(op.alarm);
    if (op.action == apply::AlarmAction::kDeactivate) alarms.erase(op.alarm);
  }
  void advance(const apply::LeaseGrantRequest& op) {
    if (alarms.empty() && op.ttl_seconds <= lease::kMaxTtl) leases.insert(op.id);
  }
  void advance(const apply::LeaseRevokeRequest& op) { leases.erase(op.id); }
  void advance(const auth::Request& op) { auth |= std::holds_alternative<auth::EnableRequest>(op); }
  void advance(const auto&) {}
};

/// Lists the steps of an operation.
struct StepCollector {
  Keys& keys;
  const Obstacles& obstacles;
  Request& out;
  int depth = 0;
  bool on_success = true;

  const Key* intern(ByteView name) const { return &*keys.try_emplace(std::string(name)).first; }
  void add(Step step, ByteView key, ByteView end = {}) const {
    step.on_success = on_success;
    step.nested = depth > 1;
    step.key = intern(key);
    if (!end.empty()) step.end = intern(end);
    out.may_fail |= step.nested;
    out.steps.push_back(step);
  }
  void operator()(const mvcc::PutRequest& put) const {
    const auto lease = static_cast<std::int64_t>(put.lease);
    out.may_fail |=
        put.ignore_value || put.ignore_lease || (lease != 0 && !obstacles.leases.contains(lease));
    add({.kind = Step::Kind::kPut,
         .keeps_value = put.ignore_value,
         .keeps_lease = put.ignore_lease,
         .digest = digest_of(put.value),
         .number = lease},
        put.key);
  }
  void operator()(const mvcc::DeleteRangeRequest& op) const {
    add({.kind = Step::Kind::kDelete}, op.key, op.range_end);
  }
  void operator()(const apply::LeaseRevokeRequest& op) const {
    if (op.id != 0) add({.kind = Step::Kind::kRevoke, .number = op.id}, {});
  }
  void operator()(const mvcc::RangeRequest& op) const { out.may_fail |= op.revision != 0; }
  void operator()(const mvcc::TxnRequest& txn) const {
    for (const mvcc::Compare& c : txn.compare) {
      if (depth > 0) break;
      add({.kind = Step::Kind::kCompare,
           .target = c.target,
           .result = c.result,
           .digest = digest_of(c.value),
           .number = c.number},
          c.key, c.range_end);
    }
    for (const bool success : {true, false}) {
      const StepCollector branch{keys, obstacles, out, depth + 1, depth > 0 ? on_success : success};
      for (const mvcc::RequestOp& op : success ? txn.success : txn.failure)
        std::visit(branch, op.op);
    }
  }
  void operator()(const auto&) const {}
};

/// Decodes the entry's request, which is empty if the entry cannot change keys. Returns nullopt if
/// the effects are unknown: the entry cannot be decoded, or it comes from --force-new-cluster,
/// which may have discarded the entries before it.
std::optional<apply::LogRequest> transparent_request(const LogEntry& entry) {
  if (entry.type != raft::EntryType::kNormal) {
    if (raft::decode_conf_change(entry.data).map(is_forced).value_or(true)) return std::nullopt;
    return apply::LogRequest();
  }
  if (entry.data.empty()) return apply::LogRequest();
  auto request = apply::decode_log_request(entry.data);
  if (!request || std::holds_alternative<apply::DeepTxn>(request->op)) return std::nullopt;
  return *std::move(request);
}

/// Whether the request only puts a key if that key has a certain revision, as Kubernetes does.
bool is_compare_and_swap(const Request& request) {
  if (request.steps.size() != 2 || !request.conditional()) return false;
  const Step& compare = request.steps[0];
  const Step& put = request.steps[1];
  return compare.target == mvcc::CompareTarget::kMod &&
         compare.result == mvcc::CompareResult::kEqual && compare.end == nullptr &&
         put.kind == Step::Kind::kPut && put.key == compare.key && put.on_success && !put.nested;
}

class HistoryReader {
 public:
  HistoryReader(FileSystem& fs, const DataDir& dir) : fs_(fs), dir_(dir) {}

  /// The database is opened twice, because a running member soon reuses a transaction's pages.
  Result<History> read(const Evidence& evidence) {
    TRUSS_TRY(with_db(&HistoryReader::read_position));
    TRUSS_TRY(find_start(evidence));
    TRUSS_TRY(each_entry(fs_, dir_, [&](const LogEntry& entry) {
      if (entry.index > start_) add(entry);
      return past_.newer.size() < History::kMaxEntries;
    }));
    past_.newer_opaque |= past_.newer.size() == History::kMaxEntries;
    TRUSS_TRY(with_db(&HistoryReader::read_records));
    return std::move(past_);
  }

 private:
  Result<> with_db(Result<> (HistoryReader::*step)(bolt::Tx&)) {
    tool::UnlockedFiles files(fs_);
    TRUSS_ASSIGN(const auto db,
                 bolt::DB::open(files, dir_.db, {.read_only = true, .low_memory = true}));
    TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
    return (this->*step)(tx);
  }

  Result<> read_position(bolt::Tx& tx) {
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
    past_.applied = raft::Index(meta.consistent_index);
    TRUSS_ASSIGN(past_.revision, schema::current_revision(tx));
    TRUSS_ASSIGN(obstacles_.auth, schema::read_auth_enabled(tx));
    TRUSS_ASSIGN(const auto alarms, schema::read_alarms(tx));
    for (const schema::Alarm& alarm : alarms)
      obstacles_.alarms.insert(
          {raft::NodeId(alarm.member_id), static_cast<apply::AlarmType>(alarm.type)});
    TRUSS_ASSIGN(const auto leases, schema::read_leases(tx));
    for (const schema::LeaseRecord& lease : leases) obstacles_.leases.insert(lease.id);
    return {};
  }

  /// Finds the entry after which the log is known without a gap, and the obstacles at that entry.
  Result<> find_start(const Evidence& evidence) {
    // After --force-new-cluster, etcd skips new entries whose indexes its database already has.
    constexpr std::uint64_t kMaxSkipped = 64;
    const raft::Index applied = past_.applied;
    // Skip the bootstrap entries of a restored cluster, and those that a leader's snapshot
    // replaced.
    start_ = std::max({founded_through(evidence), superseded_through(evidence),
                       applied - std::min(applied.value(), History::kMaxEntries)});
    raft::Index last{};
    const auto take = [&](const ScannedRecord& scanned) {
      const auto entry = scanned.record.type == wal::RecordType::kEntry
                             ? peek_entry(scanned.record.data)
                             : std::nullopt;
      if (!entry) return;
      const raft::Index index = entry->head.index;
      const auto request =
          transparent_request({index, entry->head.term, entry->head.type, entry->data});
      if (request) std::visit([&](const auto& op) { obstacles_.rewind(op); }, request->op);
      if (index > applied) return;
      if (index > last + 1) start_ = std::max(start_, index - 1);
      last = index;
      if (!request || scanned.trust != Trust::kGood) start_ = std::max(start_, index);
      if (!request) doubtful_through_ = index + kMaxSkipped;
    };
    TRUSS_ASSIGN(const auto names, segments_of(fs_, dir_.wal));
    TRUSS_TRY(scan(fs_, dir_.wal, names, {take, [](const Fault&) {}, {}}));
    if (last != applied || start_ > applied) start_ = applied;
    past_.complete = start_ == raft::Index(0) && (applied > start_ || past_.revision == 1);
    if (past_.complete) obstacles_ = {};
    return {};
  }

  void add(const LogEntry& entry) {
    const auto logged = transparent_request(entry);
    past_.newer_opaque |= !logged;
    if (!logged) return;
    Request request{.index = entry.index, .under_alarm = !obstacles_.alarms.empty()};
    request.may_fail = request.under_alarm || obstacles_.auth || entry.index <= doubtful_through_;
    std::visit(StepCollector{past_.keys, obstacles_, request}, logged->op);
    std::visit([&](const auto& op) { obstacles_.advance(op); }, logged->op);
    if (!request.may_write()) return;
    // An immediate repetition of a compare-and-swap is `futile`: it cannot write.
    if (!past_.requests.empty() && !obstacles_.auth && is_compare_and_swap(request)) {
      const Request& previous = past_.requests.back();
      request.futile = previous.index + 1 == entry.index && previous.steps == request.steps &&
                       previous.may_fail == request.may_fail;
    }
    (entry.index <= past_.applied ? past_.requests : past_.newer).push_back(std::move(request));
  }

  Result<> read_records(bolt::Tx& tx) {
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
    past_.floor = std::max(past_.floor, meta.compacted().value_or(0));
    return each_record(tx, 0, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      const std::int64_t revision = at.revision.main;
      if (pair.value.empty() || revision > past_.revision) return {};
      if (!past_.records.empty() && revision < past_.records.back().revision)
        return fail(Code::kCorruption, dir_.db + ": the revisions are out of order");
      TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
      if (!at.tombstone) ++past_.values;
      std::string name(kv.key);
      // Skip a record that is older than all requests, unless one can touch it by key or by lease.
      if (revision <= past_.horizon() && kv.lease == 0 && !past_.keys.contains(name)) return {};
      Key& key = *past_.keys.try_emplace(std::move(name)).first;
      key.second.push_back(past_.records.size());
      past_.records.push_back({&key, revision, kv.create_revision, kv.version, kv.lease,
                               digest_of(kv.value), at.tombstone,
                               !at.tombstone && kv.mod_revision != revision});
      return {};
    });
  }

  FileSystem& fs_;
  const DataDir& dir_;
  History past_;
  Obstacles obstacles_;
  raft::Index start_{};
  raft::Index doubtful_through_{};  ///< the requests up to this index may have been skipped
};

}  // namespace

Request steps_of(const LoggedRequest& op, Keys& keys) {
  Request request;
  std::visit(StepCollector{keys, Obstacles(), request}, op);
  return request;
}

Result<History> read_history(FileSystem& fs, const DataDir& dir, const Evidence& evidence) {
  return HistoryReader(fs, dir).read(evidence);
}

}  // namespace truss::waltool::history
