#include "object_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "object_keys.h"
#include "truss/common/json_writer.h"

namespace truss::snaptool {
namespace {

/// Sorts the Kubernetes objects to restore, so that each follows its owners and its enclosing
/// objects (its namespace and CustomResourceDefinition). Among the objects that are ready, the
/// oldest comes first. An object's "fate" says whether Kubernetes would keep it after the restore.
/// It is decided when the object is placed, because it depends on the fates of the earlier objects.
/// Metadata is `marked` if it has a deletionTimestamp, and not `readable` if it is encrypted or
/// malformed.
class ObjectPlanner {
 public:
  ObjectPlanner(std::vector<PlannedObject>& objects, const ExistingObjects& existing)
      : objects_(objects), existing_(existing) {
    for (std::size_t i = 0; i < objects.size(); ++i) {
      const PlannedObject& object = objects[i];
      by_key_.emplace(object.key, i);
      if (!object.metadata.uid.empty()) by_uid_.emplace(object.metadata.uid, i);
      if (!object.metadata.readable) unreadable_[last_segment(object.key)].push_back(i);
    }
    for (const auto& [key, metadata] : existing.by_key) {
      if (by_key_.contains(key) || metadata.marked) continue;
      if (metadata.readable) existing_uids_.insert(metadata.uid);
      if (!metadata.readable) existing_unreadable_[last_segment(key)].push_back(key);
    }
  }

  std::vector<std::string> run() {
    std::vector<std::vector<std::size_t>> dependents(objects_.size());
    std::vector<std::size_t> waits_for(objects_.size());
    std::set<Rank> ready, waiting;
    for (std::size_t i = 0; i < objects_.size(); ++i) {
      for (const std::size_t needed : dependencies(objects_[i])) {
        dependents[needed].push_back(i);
        ++waits_for[i];
      }
      (waits_for[i] == 0 ? ready : waiting).insert(rank(i));
    }
    for (std::size_t position = 0; position < objects_.size(); ++position) {
      // If no object is ready, the owner references form a cycle.
      std::set<Rank>& from = ready.empty() ? waiting : ready;
      const std::size_t i = from.extract(from.begin()).value().second;
      objects_[i].position = position;
      objects_[i].fate = fate_of(objects_[i]);
      for (const std::size_t next : dependents[i]) {
        if (--waits_for[next] == 0) ready.insert(waiting.extract(rank(next)));
      }
    }
    return std::move(notes_);
  }

 private:
  using Rank = std::pair<std::int64_t, std::size_t>;
  Rank rank(std::size_t i) const { return {objects_[i].create_revision, i}; }

  /// Returns the planned objects that are, or may be, owners of `object`.
  std::vector<std::size_t> planned_owners(const PlannedObject& object) const {
    std::set<std::size_t> out;
    for (const display::OwnerReference& owner : object.metadata.owners) {
      if (const auto known = by_uid_.find(owner.uid); known != by_uid_.end()) {
        out.insert(known->second);
      } else if (const auto named = unreadable_.find(owner.name); named != unreadable_.end()) {
        std::ranges::copy_if(named->second, std::inserter(out, out.end()), [&](std::size_t i) {
          return may_be_owner(objects_[i].key, owner, object.metadata.namespace_name);
        });
      }
    }
    return {out.begin(), out.end()};
  }

  std::vector<std::size_t> dependencies(const PlannedObject& object) const {
    std::vector<std::size_t> out = planned_owners(object);
    for (const EnclosingObject& enclosing : enclosing_objects(object.key, object.metadata)) {
      if (const auto found = by_key_.find(enclosing.key); found != by_key_.end())
        out.push_back(found->second);
    }
    return out;
  }

  /// Whether the owner may exist in the cluster. It is assumed to exist if some keys were
  /// unreadable.
  bool exists(const display::OwnerReference& owner, ByteView namespace_name) const {
    if (!existing_.complete || existing_uids_.contains(owner.uid)) return true;
    const auto named = existing_unreadable_.find(owner.name);
    return named != existing_unreadable_.end() &&
           std::ranges::any_of(named->second, [&](ByteView key) {
             return may_be_owner(key, owner, namespace_name);
           });
  }

  /// The garbage collector deletes an object when none of its owners exists.
  Fate fate_by_owners(const PlannedObject& object) const {
    if (object.metadata.owners.empty()) return Fate::kKept;
    for (const display::OwnerReference& owner : object.metadata.owners) {
      if (exists(owner, object.metadata.namespace_name)) return Fate::kKept;
    }
    Fate fate = Fate::kOwnerless;
    for (const std::size_t owner : planned_owners(object)) {
      if (objects_[owner].fate == Fate::kKept) return Fate::kKept;
      if (objects_[owner].fate == Fate::kMarked && object.by_namespace) fate = Fate::kMarked;
    }
    return fate;
  }

  /// Returns false if the cluster is deleting the enclosing object.
  bool check_enclosing(const EnclosingObject& enclosing) {
    const auto planned = by_key_.find(enclosing.key);
    if (planned != by_key_.end() && objects_[planned->second].is_written()) return true;
    const auto found = existing_.by_key.find(enclosing.key);
    if (found == existing_.by_key.end()) {
      if (enclosing.required && existing_.complete)
        note(enclosing.key,
             "does not exist, so Kubernetes cannot use the objects that belong to it" +
                 namespace_advice(enclosing.key));
      return true;
    }
    if (found->second.marked)
      note(enclosing.key,
           "is terminating; wait until it is gone, and then restore it with its contents");
    return !found->second.marked;
  }

  Fate fate_of(const PlannedObject& object) {
    if (object.metadata.marked) return Fate::kMarked;
    for (const EnclosingObject& enclosing : enclosing_objects(object.key, object.metadata)) {
      if (!check_enclosing(enclosing)) return Fate::kTerminating;
    }
    if (!object.by_namespace && object.metadata.kind == "Namespace" &&
        !std::exchange(namespace_noted_, true))
      note(object.key, "is a namespace" + namespace_advice(object.key));
    const Fate fate = fate_by_owners(object);
    if (fate != Fate::kOwnerless) return fate;
    const display::OwnerReference& owner = object.metadata.owners.front();
    constexpr std::size_t kMaxShownBytes = 512;
    note(object.key, "has lost its owner " +
                         printable((owner.kind + "/" + owner.name).substr(0, kMaxShownBytes)) +
                         (object.by_namespace ? ", and is left out"
                                              : ", so Kubernetes will delete it again unless the "
                                                "owner is restored first"));
    return fate;
  }

  static std::string namespace_advice(ByteView key) {
    if (!without_last_segment(key).ends_with("/namespaces")) return {};
    return "; --namespace " + printable(last_segment(key)) +
           " restores it with exactly the objects that it had";
  }

  void note(const std::string& key, const std::string& what) {
    constexpr std::size_t kMaxNotes = 20;
    if (notes_.size() > kMaxNotes || !noted_.insert(key).second) return;
    notes_.push_back(notes_.size() < kMaxNotes ? printable(key) + " " + what
                                               : "further notes about single objects are omitted");
  }

  std::vector<PlannedObject>& objects_;
  const ExistingObjects& existing_;
  std::map<ByteView, std::size_t> by_key_;
  std::map<ByteView, std::size_t> by_uid_;
  std::map<ByteView, std::vector<std::size_t>> unreadable_;  ///< by name
  std::set<ByteView> existing_uids_;
  std::map<ByteView, std::vector<ByteView>> existing_unreadable_;  ///< keys, by name
  std::set<std::string> noted_;
  bool namespace_noted_ = false;
  std::vector<std::string> notes_;
};

/// Adds the keys in the cluster that have the name of an owner that is not being restored. A search
/// by name is necessary, because an owner reference has a kind, from which the key cannot be
/// derived.
Result<> add_possible_owners(const KeyReader& cluster, const std::vector<PlannedObject>& objects,
                             std::set<std::string>& keys) {
  std::set<ByteView> uids, names;
  for (const PlannedObject& object : objects) uids.insert(object.metadata.uid);
  std::vector<KeyRange> roots;
  for (const PlannedObject& object : objects) {
    for (const display::OwnerReference& owner : object.metadata.owners) {
      if (uids.contains(owner.uid)) continue;
      names.insert(owner.name);
      const std::string root = object.key.substr(0, object.key.find('/', 1) + 1);
      if (roots.empty() || roots.back().first != root) roots.push_back(prefix_range(root));
    }
  }
  if (roots.empty()) return {};
  TRUSS_ASSIGN(const auto all, cluster(KeySet::of(std::move(roots)), 0, Fields::kNoValues));
  return for_each_key(*all, [&](const schema::KeyValueView& kv) {
    if (names.contains(last_segment(kv.key))) keys.emplace(kv.key);
    return Result<>();
  });
}

}  // namespace

Result<> MetadataBudget::charge(ByteView key, const display::ObjectMetadata& metadata) {
  constexpr std::uint64_t kBytesPerObject = 1024;
  constexpr std::uint64_t kSharedBytes = 64U << 20;
  std::uint64_t bytes = metadata.api_version.size() + metadata.kind.size() +
                        metadata.namespace_name.size() + metadata.name.size() +
                        metadata.uid.size() +
                        metadata.owners.capacity() * sizeof(display::OwnerReference);
  for (const display::OwnerReference& owner : metadata.owners)
    bytes += owner.kind.size() + owner.name.size() + owner.uid.size();
  shared_bytes_ += bytes - std::min(bytes, kBytesPerObject);
  if (shared_bytes_ <= kSharedBytes) return {};
  return fail(
      Code::kFailedPrecondition,
      "the names and owners of the Kubernetes objects up to " + printable(key) +
          " need more than 64 MiB of memory; restore the keys in parts, with --prefix or --only");
}

Result<ExistingObjects> find_related(const KeyReader& cluster,
                                     const std::vector<PlannedObject>& objects) {
  ExistingObjects out;
  const auto tolerate_denial = [&](const Result<>& read) {
    if (read || read.error().code != Code::kPermissionDenied) return read;
    out.complete = false;
    return Result<>();
  };
  MetadataBudget budget;
  const auto add = [&](const schema::KeyValueView& kv) -> Result<> {
    const auto all = display::object_metadata(kv.value);
    if (!all) return {};
    display::ObjectMetadata needed{
        .readable = all->readable, .uid = all->uid, .marked = all->marked};
    TRUSS_TRY(budget.charge(kv.key, needed));
    out.by_key.emplace(kv.key, std::move(needed));
    return {};
  };
  std::set<std::string> keys;
  for (const PlannedObject& object : objects) {
    for (EnclosingObject& enclosing : enclosing_objects(object.key, object.metadata))
      keys.insert(std::move(enclosing.key));
  }
  TRUSS_TRY(tolerate_denial(add_possible_owners(cluster, objects, keys)));
  for (const std::string& key : keys) {
    const auto found = cluster(single_key(key), 0, Fields::kAll);
    TRUSS_TRY(tolerate_denial(found ? for_each_key(**found, add) : Unexpected(found.error())));
  }
  return out;
}

std::vector<std::string> plan_objects(std::vector<PlannedObject>& objects,
                                      const ExistingObjects& existing) {
  return ObjectPlanner(objects, existing).run();
}

}  // namespace truss::snaptool
