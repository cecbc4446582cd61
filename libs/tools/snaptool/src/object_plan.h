#pragma once

#include <map>
#include <string>
#include <vector>

#include "truss/display/object_metadata.h"
#include "truss/snaptool/key_source.h"

/// Decides which Kubernetes objects can be restored, and in which order.
namespace truss::snaptool {

/// What Kubernetes would do with an object after its restore.
enum class Fate : std::uint8_t {
  kKept,
  kMarked,       ///< It has a deletionTimestamp, or depends on a restored owner that has one.
  kTerminating,  ///< The cluster is deleting its namespace or its resource definition.
  kOwnerless,    ///< The garbage collector deletes it.
};

struct PlannedObject {
  std::string key;
  display::ObjectMetadata metadata;
  std::int64_t create_revision = 0;
  std::uint64_t value_bytes = 0;
  bool by_namespace = false;  ///< selected as part of a namespace
  Fate fate = Fate::kKept;
  std::size_t position = 0;  ///< in the order of writing

  /// The owner of an object may be stored in another etcd cluster, so the user can insist on it.
  bool is_written() const {
    return fate == Fate::kKept || (fate == Fate::kOwnerless && !by_namespace);
  }
};

/// Bounds the memory of decoded metadata, which can be a thousand times as large as a compressed
/// value. Each object may use 1 KiB, and the larger objects share another 64 MiB.
class MetadataBudget {
 public:
  /// Errors: kFailedPrecondition if the budget has no room for the object at `key`.
  Result<> charge(ByteView key, const display::ObjectMetadata& metadata);

 private:
  std::uint64_t shared_bytes_ = 0;
};

/// The objects in the cluster on which the restored ones may depend.
struct ExistingObjects {
  std::map<std::string, display::ObjectMetadata> by_key{};
  bool complete = true;  ///< false if the user may not read all of them
};

/// Reads the enclosing objects (namespaces and CustomResourceDefinitions) and the possible owners
/// of `objects`. *Errors:* those of `cluster` and of MetadataBudget.
Result<ExistingObjects> find_related(const KeyReader& cluster,
                                     const std::vector<PlannedObject>& objects);

/// Sets `fate` and `position`. An object follows its enclosing objects and its owners. Otherwise
/// objects keep the order of their creation, which is the best guess for those that are encrypted.
/// Returns a bounded number of notes for the user.
std::vector<std::string> plan_objects(std::vector<PlannedObject>& objects,
                                      const ExistingObjects& existing);

}  // namespace truss::snaptool
