#include "truss/snaptool/undelete.h"

#include <absl/container/flat_hash_map.h>
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "object_plan.h"
#include "truss/client/error_kind.h"
#include "truss/client/txn.h"
#include "truss/common/json_writer.h"
#include "truss/proto/rpc.pb.h"
#include "truss/snaptool/diff.h"
#include "truss/snaptool/lease_origin.h"

namespace truss::snaptool {
namespace {

using client::Client;
using Kind = UndeleteStep::Kind;

// Below etcd's defaults for one transaction: 128 operations, 1.5 MiB.
constexpr std::size_t kMaxOps = 64;
constexpr std::uint64_t kMaxBytes = 512u << 10;

/// A put that applies only if its key still has `mod_revision`, which is 0 for an absent key.
struct GuardedPut {
  std::string key;
  std::string value;
  std::int64_t mod_revision = 0;
  std::int64_t lease = 0;
};

void add_put(GuardedPut put, client::Txn& txn) {
  txn.when.push_back(client::Compare::mod_revision(put.key, client::Is::kEqual, put.mod_revision));
  txn.then.emplace_back(client::Put{std::move(put.key), std::move(put.value), put.lease});
}

/// A write that waits for its transaction.
struct Write {
  GuardedPut put;
  Kind kind = Kind::kRestore;
  bool lost_lease = false;
  bool unreadable = false;

  /// The guard repeats the key.
  std::uint64_t bytes() const { return 2 * put.key.size() + put.value.size(); }
};

enum class LeaseState : std::uint8_t { kUsable, kEnded, kUnknown };

/// Asks for the state of each lease once.
class LeaseStates {
 public:
  LeaseStates(const UndeleteSource& from, Client& cluster) : from_(from), cluster_(cluster) {}

  /// Returns kUsable for a key without a lease.
  Result<LeaseState> of(const schema::KeyValueView& kv) {
    constexpr std::size_t kMaxRemembered = 1'000'000;
    if (kv.lease == 0) return LeaseState::kUsable;
    if (const auto found = states_.find(kv.lease); found != states_.end()) return found->second;
    if (states_.size() >= kMaxRemembered) states_.clear();
    TRUSS_ASSIGN(const LeaseState state, ask(kv));
    return states_[kv.lease] = state;
  }
  void set_ended(std::int64_t id) { states_[id] = LeaseState::kEnded; }

 private:
  Result<LeaseState> ask(const schema::KeyValueView& kv) {
    TRUSS_ASSIGN(const bool present, has_lease(cluster_, kv.lease));
    if (present) return LeaseState::kUsable;
    TRUSS_ASSIGN(const bool ended, from_.lease_has_ended(kv));
    return ended ? LeaseState::kEnded : LeaseState::kUnknown;
  }

  const UndeleteSource& from_;
  Client& cluster_;
  absl::flat_hash_map<std::int64_t, LeaseState> states_;
};

/// Returns what to do about a key of the source (A), apart from the plan for Kubernetes objects.
Kind first_decision(const Difference& d, LeaseState lease, const UndeleteOptions& options) {
  const bool lacks_lease = lease != LeaseState::kUsable && !options.is_named(d.a.key);
  // The leased objects of a namespace are its Events, which must not prevent its restore.
  if (lacks_lease && (lease == LeaseState::kEnded || options.by_namespace(d.a.key)))
    return Kind::kLeased;
  const bool absent = d.kind == Difference::Kind::kRemoved;
  if (absent || options.if_changed == IfChanged::kOverwrite) {
    if (lacks_lease) return Kind::kLeaseUnknown;
    return absent ? Kind::kRestore : Kind::kOverwrite;
  }
  if (options.if_changed == IfChanged::kRefuse) return Kind::kChanged;
  const auto present = display::object_metadata(d.b.value);
  return present && present->marked ? Kind::kTerminating : Kind::kChanged;
}

bool writes(Kind kind) { return kind == Kind::kRestore || kind == Kind::kOverwrite; }

/// Returns whether the key keeps all others from being written. A namespace cannot be selected in
/// parts, so it is restored without the objects that Kubernetes would delete again.
bool is_obstacle(Kind kind, ByteView key, const UndeleteOptions& options) {
  if (kind == Kind::kMarked || kind == Kind::kTerminating || kind == Kind::kOwnerless)
    return !options.by_namespace(key);
  return kind == Kind::kTooLarge || kind == Kind::kLeaseUnknown || kind == Kind::kLeaseDenied;
}

/// Returns the encoded size of a number in a protobuf message, without the field's tag.
std::size_t number_bytes(std::uint64_t number) {
  return google::protobuf::io::CodedOutputStream::VarintSize64(number);
}

/// Returns by how much a transaction with one guarded put is larger than the plain put.
std::size_t guard_bytes(const GuardedPut& put) {
  const auto field = [](std::size_t bytes) { return 1 + number_bytes(bytes) + bytes; };
  const auto number = [](std::int64_t n) {
    return 1 + number_bytes(static_cast<std::uint64_t>(n));
  };
  const std::size_t key = field(put.key.size());
  const std::size_t plain =
      key + field(put.value.size()) + (put.lease == 0 ? 0 : number(put.lease));
  const std::size_t compare = number(etcdserverpb::Compare::MOD) + key + number(put.mod_revision);
  return field(compare) + field(field(plain)) - plain;
}

/// Calls `visit` for each key of the source that the member lacks or has with another value.
Result<DiffCounts> for_each_difference(const UndeleteSource& from, Client& to, const KeySet& range,
                                       const DiffSink& visit,
                                       const std::function<void(ByteView)>& on_added = {}) {
  auto opened = from.open();
  TRUSS_TRY(from.unchanged());
  TRUSS_ASSIGN(const auto source, std::move(opened));
  TRUSS_ASSIGN(const auto member, live_keys({to}, range, 0));
  auto compared = diff_sources(*source, *member, false, [&](const Difference& d) {
    if (d.kind != Difference::Kind::kAdded) return visit(d);
    if (on_added) on_added(d.b.key);
    return Result<>();
  });
  TRUSS_TRY(from.unchanged());
  return compared;
}

/// What a comparison that writes nothing has found.
struct Survey {
  std::vector<PlannedObject> objects;  ///< in key order
  std::uint64_t changed = 0;
  DiffCounts compared;
};

Result<Survey> survey_keys(const UndeleteSource& from, Client& to, LeaseStates& leases,
                           const UndeleteOptions& options) {
  constexpr std::size_t kMaxObjects = 2'000'000;
  Survey out;
  MetadataBudget budget;
  const auto add = [&](const Difference& d) -> Result<> {
    TRUSS_ASSIGN(const LeaseState lease, leases.of(d.a));
    const Kind kind = first_decision(d, lease, options);
    if (kind == Kind::kChanged) ++out.changed;
    auto metadata = writes(kind) ? display::object_metadata(d.a.value) : std::nullopt;
    if (!metadata) return {};
    if (out.objects.size() == kMaxObjects)
      return fail(Code::kFailedPrecondition,
                  "more than 2 million Kubernetes objects are selected; restore them in parts");
    TRUSS_TRY(budget.charge(d.a.key, *metadata));
    out.objects.push_back({std::string(d.a.key), *std::move(metadata), d.a.create_revision,
                           d.a.value.size(), options.by_namespace(d.a.key)});
    return {};
  };
  TRUSS_ASSIGN(out.compared, for_each_difference(from, to, options.range, add, options.on_added));
  return out;
}

class Undeleter {
 public:
  Undeleter(const UndeleteSource& from, Client& to, LeaseStates& leases,
            const UndeleteOptions& options, const std::vector<PlannedObject>& objects,
            const UndeleteSink& sink)
      : from_(from), to_(to), leases_(leases), options_(options), objects_(objects), sink_(sink) {}

  /// Reads the source once for each batch of objects that fits into memory.
  Result<> run() {
    std::vector<std::uint64_t> sizes(objects_.size());
    for (const PlannedObject& object : objects_) sizes[object.position] = object.value_bytes;
    std::size_t end = 0;
    do {
      const std::size_t first = end;
      for (std::uint64_t bytes = 0; end < sizes.size() && bytes < options_.object_budget_bytes;)
        bytes += sizes[end++];
      TRUSS_TRY(pass(first, end));
    } while (end < sizes.size());
    return {};
  }

  UndeleteCounts counts;

 private:
  const PlannedObject* planned(ByteView key) const {
    const auto found = std::ranges::partition_point(
        objects_, [&](const PlannedObject& object) { return object.key < key; });
    return found != objects_.end() && found->key == key ? &*found : nullptr;
  }

  Kind decide(const Difference& d, LeaseState lease, const PlannedObject* object) const {
    const Kind kind = first_decision(d, lease, options_);
    if (!writes(kind)) return kind;
    // An object that the plan lacks was deleted or changed after the survey.
    if (object == nullptr) return display::object_metadata(d.a.value) ? Kind::kRaced : kind;
    if (object->fate == Fate::kMarked) return Kind::kMarked;
    if (object->fate == Fate::kTerminating) return Kind::kTerminating;
    return object->fate == Fate::kKept || options_.is_named(d.a.key) ? kind : Kind::kOwnerless;
  }

  /// Handles the objects at positions [first, end). The first pass also handles all other keys.
  Result<> pass(std::size_t first, std::size_t end) {
    std::map<std::size_t, Write> ordered;
    TRUSS_TRY(for_each_difference(from_, to_, options_.range, [&](const Difference& d) -> Result<> {
      const PlannedObject* object = planned(d.a.key);
      if (object == nullptr ? first > 0 : object->position < first || object->position >= end)
        return {};
      TRUSS_ASSIGN(const LeaseState lease, leases_.of(d.a));
      const bool lost_lease = lease != LeaseState::kUsable;
      Write write{{std::string(d.a.key), std::string(d.a.value), d.b.mod_revision,
                   lost_lease ? 0 : d.a.lease},
                  decide(d, lease, object),
                  lost_lease,
                  object != nullptr && !object->metadata.readable};
      if (object != nullptr && object->fate == Fate::kOwnerless) ++counts.ownerless;
      if (object == nullptr) return add(std::move(write));
      ordered.emplace(object->position, std::move(write));
      return {};
    }));
    for (auto& [position, write] : ordered) TRUSS_TRY(add(std::move(write)));
    return flush();
  }

  Result<> leave_out(const Write& write) {
    TRUSS_TRY(from_.unchanged());
    const Kind kind = write.kind;
    if (kind == Kind::kChanged) ++counts.changed;
    if (kind == Kind::kRaced) ++counts.raced;
    if (kind == Kind::kLeased) ++counts.leased;
    if (kind == Kind::kMarked) ++counts.marked;
    if (kind == Kind::kTerminating) ++counts.terminating;
    // An object that was being deleted before its namespace is no part of that namespace's state.
    if (kind == Kind::kMarked && !options_.by_namespace(write.put.key)) counts.doomed = true;
    tell(write, kind);
    return {};
  }

  Result<> add(Write write) {
    if (!writes(write.kind)) return leave_out(write);
    const std::uint64_t bytes = write.bytes();
    if (batch_.size() == kMaxOps || bytes_ + bytes > kMaxBytes) TRUSS_TRY(flush());
    bytes_ += bytes;
    batch_.push_back(std::move(write));
    return {};
  }

  Result<> flush() {
    const std::vector<Write> batch = std::exchange(batch_, {});
    bytes_ = 0;
    TRUSS_TRY(from_.unchanged());  // nothing of a page that was written over goes to the cluster
    return batch.empty() ? Result<>() : write_batch(batch);
  }

  void tell(const Write& write, Kind kind) {
    if (is_obstacle(kind, write.put.key, options_)) {
      UndeleteObstacle& obstacle = counts.obstacles[kind];
      if (obstacle.keys++ == 0) obstacle.first_key = write.put.key;
    }
    sink_({kind, write.put.key, write.put.value.size(), write.put.mod_revision});
  }
  void settle(const Write& write, bool done) {
    if (!done) {
      ++counts.raced;
      return tell(write, Kind::kRaced);
    }
    ++(write.kind == Kind::kRestore ? counts.restored : counts.overwritten);
    counts.had_lease += write.lost_lease ? 1 : 0;
    counts.unreadable += write.unreadable ? 1 : 0;
    tell(write, write.kind);
  }
  /// Halves a batch until its guards hold, its leases can be used, and it fits the member's limits,
  /// which may be lowered.
  Result<> write_batch(std::span<const Write> batch) {
    auto done = options_.dry_run ? rehearse(batch) : commit(batch);
    if (client::failed_with(done, client::ErrorKind::kTooLarge) && batch.size() == 1 &&
        options_.unguarded)
      done =
          options_.dry_run ? rehearse_unguarded(batch.front()) : put_unguarded(batch.front().put);
    const Code code = done ? Code::kOk : done.error().code;
    const bool lease_ended =
        code == Code::kNotFound &&
        std::ranges::any_of(batch, [](const Write& write) { return write.put.lease != 0; });
    const bool denied = code == Code::kPermissionDenied;
    if (!done && !lease_ended && !denied &&
        !client::failed_with(done, client::ErrorKind::kTooLarge))
      return Unexpected(done.error());
    if (batch.size() > 1 && !done.value_or(false)) {
      TRUSS_TRY(write_batch(batch.first(batch.size() / 2)));
      return write_batch(batch.subspan(batch.size() / 2));
    }
    if (lease_ended) return handle_ended_lease(batch.front());
    if (denied) return handle_denial(batch.front(), done.error());
    if (!done) return handle_too_large(batch.front());
    for (const Write& write : batch) settle(write, *done);
    return {};
  }
  /// Writes a named key without its lease, and leaves any other key out as `otherwise`.
  Result<> drop_lease(Write write, Kind otherwise) {
    write.put.lease = 0;
    write.lost_lease = true;
    if (options_.is_named(write.put.key)) return write_batch({&write, 1});
    write.kind = otherwise;
    return leave_out(write);
  }
  /// Decides again about a key whose lease has ended since the first decision.
  Result<> handle_ended_lease(const Write& write) {
    leases_.set_ended(write.put.lease);
    return drop_lease(write, Kind::kLeased);
  }
  /// To attach a key to a lease, the user must be allowed to write every key of that lease.
  Result<> handle_denial(const Write& write, const Error& error) {
    const Write bare{{write.put.key, "", 0, 0}};
    if (write.put.lease != 0 && rehearse({&bare, 1})) return drop_lease(write, Kind::kLeaseDenied);
    return fail("cannot write " + printable(write.put.key) +
                    ", so select other keys, or log in as a user who may write it",
                error);
  }
  Result<> handle_too_large(const Write& write) {
    ++counts.too_large;
    if (!options_.unguarded && rehearse_unguarded(write)) ++counts.needs_unguarded;
    tell(write, Kind::kTooLarge);
    return {};
  }
  /// Returns the key at a revision. An absent key has the mod revision 0.
  Result<client::KeyValue> key_at(const std::string& key, std::int64_t revision) {
    TRUSS_ASSIGN(auto found, to_.range(key, {}, 0, revision));
    return found.kvs.empty() ? client::KeyValue() : std::move(found.kvs.front());
  }
  /// Checks the guard before and after a plain put, and returns whether the put stands.
  Result<bool> put_unguarded(const GuardedPut& put) {
    TRUSS_ASSIGN(const auto before, key_at(put.key, 0));
    if (before.mod_revision != put.mod_revision) return false;
    TRUSS_ASSIGN(const client::Header header, to_.put(put.key, put.value, put.lease));
    ++counts.transactions;
    counts.revision = header.revision;
    TRUSS_ASSIGN(const auto replaced, key_at(put.key, header.revision - 1));
    if (replaced.mod_revision == put.mod_revision || replaced.mod_revision == 0) return true;
    TRUSS_ASSIGN(const auto now, key_at(put.key, 0));
    if (now.mod_revision == header.revision)
      TRUSS_TRY(to_.put(put.key, replaced.value, replaced.lease));
    return false;
  }
  Result<bool> commit(std::span<const Write> batch) {
    client::Txn txn;
    for (const Write& write : batch) add_put(write.put, txn);
    TRUSS_ASSIGN(const client::TxnResult result, client::commit(to_, txn));
    if (!result.succeeded) return false;
    ++counts.transactions;
    counts.revision = result.header.revision;
    return true;
  }
  /// Has the member check a batch without applying it. The request enters the WAL, so it carries no
  /// values. Only a write that is larger than all accepted ones gets a filler of its size.
  Result<bool> rehearse(std::span<const Write> batch) {
    constexpr std::int64_t kImpossibleRevision = -1;
    const Write& largest = *std::ranges::max_element(batch, {}, &Write::bytes);
    // A negative number has a longer encoding.
    const std::size_t extra = number_bytes(static_cast<std::uint64_t>(kImpossibleRevision)) -
                              number_bytes(static_cast<std::uint64_t>(largest.put.mod_revision));
    client::Txn txn;
    for (const Write& write : batch) {
      GuardedPut put{write.put.key, "", kImpossibleRevision, write.put.lease};
      if (&write == &largest && write.bytes() > largest_accepted_)
        put.value.resize(std::max(write.put.value.size(), extra) - extra);
      add_put(std::move(put), txn);
    }
    TRUSS_TRY(client::commit(to_, txn));
    largest_accepted_ = std::max(largest_accepted_, largest.bytes());
    return true;
  }
  /// Rehearses a guarded write whose request is as large as the plain put.
  Result<bool> rehearse_unguarded(Write write) {
    std::string& value = write.put.value;
    value.resize(value.size() - std::min(value.size(), guard_bytes(write.put)));
    return rehearse({&write, 1});
  }

  const UndeleteSource& from_;
  Client& to_;
  LeaseStates& leases_;
  const UndeleteOptions& options_;
  const std::vector<PlannedObject>& objects_;
  const UndeleteSink& sink_;
  std::vector<Write> batch_;
  std::uint64_t bytes_ = 0;
  std::uint64_t largest_accepted_ = 0;  ///< in a dry run
};

/// Reports only the keys that keep the others from being written.
Result<UndeleteCounts> refuse(const UndeleteSource& from, Client& to, LeaseStates& leases,
                              const UndeleteOptions& options, const UndeleteSink& sink) {
  UndeleteCounts out;
  const auto report = [&](const Difference& d) -> Result<> {
    TRUSS_ASSIGN(const LeaseState lease, leases.of(d.a));
    if (first_decision(d, lease, options) != Kind::kChanged) return {};
    TRUSS_TRY(from.unchanged());
    ++out.changed;
    sink({Kind::kChanged, std::string(d.a.key), d.a.value.size(), d.b.mod_revision});
    return {};
  };
  TRUSS_ASSIGN(const DiffCounts compared, for_each_difference(from, to, options.range, report));
  out.revision = compared.revision_b;
  out.source_has_keys = out.refused = true;
  return out;
}

Result<UndeleteCounts> write_keys(const UndeleteSource& from, Client& to, LeaseStates& leases,
                                  const UndeleteOptions& options, const Survey& survey,
                                  const UndeleteSink& sink) {
  Undeleter undeleter(from, to, leases, options, survey.objects, sink);
  UndeleteCounts& counts = undeleter.counts;
  counts.source_has_keys = survey.compared.a_has_keys;
  counts.revision = survey.compared.revision_b;
  const Result<> done = undeleter.run();
  counts.doomed |= counts.terminating + counts.ownerless > 0;
  counts.blocked = options.dry_run && !counts.obstacles.empty();
  if (done) return counts;
  const std::uint64_t written = counts.restored + counts.overwritten;
  if (options.dry_run || written == 0) return Unexpected(done.error());
  return fail("stopped after restoring " + std::to_string(written) + " keys", done.error());
}

/// Makes a dry run that reports only its obstacles, and writes the keys if there are none.
Result<UndeleteCounts> check_and_write_keys(const UndeleteSource& from, Client& to,
                                            LeaseStates& leases, const UndeleteOptions& options,
                                            const Survey& survey, const UndeleteSink& sink) {
  UndeleteOptions dry = options;
  dry.dry_run = true;
  const auto report = [&](const UndeleteStep& step) {
    if (is_obstacle(step.kind, step.key, options)) sink(step);
  };
  TRUSS_ASSIGN(UndeleteCounts checked, write_keys(from, to, leases, dry, survey, report));
  if (!checked.blocked) return write_keys(from, to, leases, options, survey, sink);
  checked.restored = checked.overwritten = checked.had_lease = checked.unreadable = 0;
  return checked;
}

}  // namespace

Result<UndeleteCounts> undelete(const UndeleteSource& from, client::Client& to,
                                const UndeleteOptions& options, const UndeleteSink& sink) {
  LeaseStates leases(from, to);
  TRUSS_ASSIGN(Survey survey, survey_keys(from, to, leases, options));
  if (survey.compared.a_has_keys) TRUSS_TRY(from.complete());
  const bool refused = options.if_changed == IfChanged::kRefuse && survey.changed > 0;
  if (refused && !options.dry_run) return refuse(from, to, leases, options, sink);
  TRUSS_ASSIGN(const ExistingObjects existing, find_related(key_reader({to}), survey.objects));
  std::vector<std::string> notes = plan_objects(survey.objects, existing);
  const auto run = options.dry_run ? write_keys : check_and_write_keys;
  TRUSS_ASSIGN(UndeleteCounts counts, run(from, to, leases, options, survey, sink));
  counts.notes = std::move(notes);
  counts.refused = refused;
  return counts;
}

}  // namespace truss::snaptool
