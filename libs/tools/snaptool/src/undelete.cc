#include "truss/snaptool/undelete.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "object_plan.h"
#include "truss/client/error_kind.h"
#include "truss/proto/rpc.pb.h"
#include "truss/snaptool/diff.h"

namespace truss::snaptool {
namespace {

using client::Client;
using Kind = UndeleteStep::Kind;

// Below etcd's defaults for one transaction: 128 operations, 1.5 MiB.
constexpr std::size_t kMaxOps = 64;
constexpr std::uint64_t kMaxBytes = 512u << 10;

/// A write that waits for its transaction.
struct Write {
  Client::GuardedPut put;
  Kind kind = Kind::kRestore;
  bool lease_ended = false;
  bool unreadable = false;

  /// The guard repeats the key.
  std::uint64_t bytes() const { return 2 * put.key.size() + put.value.size(); }
};

/// Asks the cluster which leases have ended, once for each lease.
class EndedLeases {
 public:
  explicit EndedLeases(Client& cluster) : cluster_(cluster) {}

  /// Returns false for the ID 0, which is no lease.
  Result<bool> contains(std::int64_t id) {
    constexpr std::size_t kMaxRemembered = 1'000'000;
    if (id == 0) return false;
    if (const auto found = ended_.find(id); found != ended_.end()) return found->second;
    if (ended_.size() >= kMaxRemembered) ended_.clear();
    TRUSS_ASSIGN(const bool ended, ask(id));
    return ended_[id] = ended;
  }
  void add(std::int64_t id) { ended_[id] = true; }

 private:
  Result<bool> ask(std::int64_t id) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    TRUSS_ASSIGN(const SharedBytes bytes,
                 cluster_.call("/etcdserverpb.Lease/LeaseTimeToLive", request.SerializeAsString()));
    etcdserverpb::LeaseTimeToLiveResponse response;
    if (!response.ParseFromArray(bytes.view().data(), static_cast<int>(bytes.view().size())))
      return fail(Code::kInternal, "the member sent a malformed LeaseTimeToLive response");
    return response.ttl() < 0;
  }

  Client& cluster_;
  absl::flat_hash_map<std::int64_t, bool> ended_;
};

/// Returns what to do about a key of the source (A), apart from the plan for Kubernetes objects.
Kind first_decision(const Difference& d, bool lease_ended, const UndeleteOptions& options) {
  if (lease_ended && !options.is_named(d.a.key)) return Kind::kLeased;
  if (d.kind == Difference::Kind::kRemoved) return Kind::kRestore;
  if (options.if_changed == IfChanged::kOverwrite) return Kind::kOverwrite;
  if (options.if_changed == IfChanged::kRefuse) return Kind::kChanged;
  const auto present = display::object_metadata(d.b.value);
  return present && present->marked ? Kind::kTerminating : Kind::kChanged;
}

bool writes(Kind kind) { return kind == Kind::kRestore || kind == Kind::kOverwrite; }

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

Result<Survey> survey_keys(const UndeleteSource& from, Client& to, EndedLeases& ended,
                           const UndeleteOptions& options) {
  constexpr std::size_t kMaxObjects = 2'000'000;
  Survey out;
  MetadataBudget budget;
  const auto add = [&](const Difference& d) -> Result<> {
    TRUSS_ASSIGN(const bool lease_ended, ended.contains(d.a.lease));
    const Kind kind = first_decision(d, lease_ended, options);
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
  Undeleter(const UndeleteSource& from, Client& to, EndedLeases& ended,
            const UndeleteOptions& options, const std::vector<PlannedObject>& objects,
            const UndeleteSink& sink)
      : from_(from), to_(to), ended_(ended), options_(options), objects_(objects), sink_(sink) {}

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

  Kind decide(const Difference& d, bool lease_ended, const PlannedObject* object) const {
    const Kind kind = first_decision(d, lease_ended, options_);
    if (!writes(kind)) return kind;
    // An object that the plan lacks was deleted or changed after the survey.
    if (object == nullptr) return display::object_metadata(d.a.value) ? Kind::kRaced : kind;
    if (object->fate == Fate::kMarked) return Kind::kMarked;
    if (object->fate == Fate::kTerminating) return Kind::kTerminating;
    return object->is_written() ? kind : Kind::kOwnerless;
  }

  /// Handles the objects at positions [first, end). The first pass also handles all other keys.
  Result<> pass(std::size_t first, std::size_t end) {
    std::map<std::size_t, Write> ordered;
    TRUSS_TRY(for_each_difference(from_, to_, options_.range, [&](const Difference& d) -> Result<> {
      const PlannedObject* object = planned(d.a.key);
      if (object == nullptr ? first > 0 : object->position < first || object->position >= end)
        return {};
      TRUSS_ASSIGN(const bool lease_ended, ended_.contains(d.a.lease));
      Write write{{std::string(d.a.key), std::string(d.a.value), d.b.mod_revision,
                   lease_ended ? 0 : d.a.lease},
                  decide(d, lease_ended, object),
                  lease_ended,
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
    sink_({kind, write.put.key, write.put.value.size(), write.put.mod_revision});
  }
  void settle(const Write& write, bool done) {
    if (!done) {
      ++counts.raced;
      return tell(write, Kind::kRaced);
    }
    ++(write.kind == Kind::kRestore ? counts.restored : counts.overwritten);
    counts.had_lease += write.lease_ended ? 1 : 0;
    counts.unreadable += write.unreadable ? 1 : 0;
    tell(write, write.kind);
  }
  /// Halves a batch until its guards hold, its leases exist, and it fits the member's limits, which
  /// may be lowered.
  Result<> write_batch(std::span<const Write> batch) {
    auto done = options_.dry_run ? rehearse(batch) : commit(batch);
    if (client::failed_with(done, client::ErrorKind::kTooLarge) && batch.size() == 1 &&
        options_.unguarded)
      done =
          options_.dry_run ? rehearse_unguarded(batch.front()) : put_unguarded(batch.front().put);
    const bool lease_ended =
        !done && done.error().code == Code::kNotFound &&
        std::ranges::any_of(batch, [](const Write& write) { return write.put.lease != 0; });
    if (!done && !lease_ended && !client::failed_with(done, client::ErrorKind::kTooLarge))
      return Unexpected(done.error());
    if (batch.size() == 1 && lease_ended) return handle_ended_lease(batch.front());
    if (batch.size() > 1 && !done.value_or(false)) {
      TRUSS_TRY(write_batch(batch.first(batch.size() / 2)));
      return write_batch(batch.subspan(batch.size() / 2));
    }
    if (done) {
      for (const Write& write : batch) settle(write, *done);
    } else {
      ++counts.too_large;
      tell(batch.front(), Kind::kTooLarge);
    }
    return {};
  }
  /// Decides again about a key whose lease has ended since the first decision.
  Result<> handle_ended_lease(Write write) {
    ended_.add(std::exchange(write.put.lease, 0));
    write.lease_ended = true;
    if (options_.is_named(write.put.key)) return write_batch({&write, 1});
    write.kind = Kind::kLeased;
    return leave_out(write);
  }
  /// Returns the key at a revision. An absent key has the mod revision 0.
  Result<client::KeyValue> key_at(const std::string& key, std::int64_t revision) {
    TRUSS_ASSIGN(auto found, to_.range(key, {}, 0, revision));
    return found.kvs.empty() ? client::KeyValue() : std::move(found.kvs.front());
  }
  /// Checks the guard before and after a plain put, and returns whether the put stands.
  Result<bool> put_unguarded(const Client::GuardedPut& put) {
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
    std::vector<Client::GuardedPut> puts;
    for (const Write& write : batch) puts.push_back(write.put);
    TRUSS_ASSIGN(const auto header, to_.put_guarded(puts));
    if (!header) return false;
    ++counts.transactions;
    counts.revision = header->revision;
    return true;
  }
  /// Has the member check a batch without applying it. The request enters the WAL, so it carries no
  /// values. Only a write that is larger than all accepted ones gets a filler of its size.
  Result<bool> rehearse(std::span<const Write> batch) {
    constexpr std::int64_t kImpossibleRevision = -1;
    constexpr std::size_t kExtraGuardBytes = 9;  // A negative number has a longer encoding.
    const Write& largest = *std::ranges::max_element(batch, {}, &Write::bytes);
    std::vector<Client::GuardedPut> puts;
    for (const Write& write : batch) {
      puts.push_back({write.put.key, "", kImpossibleRevision, write.put.lease});
      if (&write == &largest && write.bytes() > largest_accepted_)
        puts.back().value.resize(std::max(write.put.value.size(), kExtraGuardBytes) -
                                 kExtraGuardBytes);
    }
    TRUSS_TRY(to_.put_guarded(puts));
    largest_accepted_ = std::max(largest_accepted_, largest.bytes());
    return true;
  }
  /// Rehearses a guarded write whose request is about as large as the plain put.
  Result<bool> rehearse_unguarded(Write write) {
    constexpr std::size_t kTransactionBytes = 16;
    std::string& value = write.put.value;
    value.resize(value.size() - std::min(value.size(), write.put.key.size() + kTransactionBytes));
    return rehearse({&write, 1});
  }

  const UndeleteSource& from_;
  Client& to_;
  EndedLeases& ended_;
  const UndeleteOptions& options_;
  const std::vector<PlannedObject>& objects_;
  const UndeleteSink& sink_;
  std::vector<Write> batch_;
  std::uint64_t bytes_ = 0;
  std::uint64_t largest_accepted_ = 0;  ///< in a dry run
};

/// Reports only the keys that keep the others from being written.
Result<UndeleteCounts> refuse(const UndeleteSource& from, Client& to, EndedLeases& ended,
                              const UndeleteOptions& options, const UndeleteSink& sink) {
  UndeleteCounts out;
  const auto report = [&](const Difference& d) -> Result<> {
    TRUSS_ASSIGN(const bool lease_ended, ended.contains(d.a.lease));
    if (first_decision(d, lease_ended, options) != Kind::kChanged) return {};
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

}  // namespace

Result<UndeleteCounts> undelete(const UndeleteSource& from, client::Client& to,
                                const UndeleteOptions& options, const UndeleteSink& sink) {
  EndedLeases ended(to);
  TRUSS_ASSIGN(Survey survey, survey_keys(from, to, ended, options));
  if (survey.compared.a_has_keys) TRUSS_TRY(from.complete());
  const bool refused = options.if_changed == IfChanged::kRefuse && survey.changed > 0;
  if (refused && !options.dry_run) return refuse(from, to, ended, options, sink);
  TRUSS_ASSIGN(const ExistingObjects existing, find_related(key_reader({to}), survey.objects));
  Undeleter undeleter(from, to, ended, options, survey.objects, sink);
  UndeleteCounts& counts = undeleter.counts;
  counts.notes = plan_objects(survey.objects, existing);
  counts.refused = refused;
  counts.source_has_keys = survey.compared.a_has_keys;
  counts.revision = survey.compared.revision_b;
  const Result<> done = undeleter.run();
  counts.doomed |= counts.terminating + counts.ownerless > 0;
  if (done) return counts;
  const std::uint64_t written = counts.restored + counts.overwritten;
  if (options.dry_run || written == 0) return Unexpected(done.error());
  return fail("stopped after restoring " + std::to_string(written) + " keys", done.error());
}

}  // namespace truss::snaptool
