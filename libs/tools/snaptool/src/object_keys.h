#pragma once

#include <string>
#include <vector>

#include "truss/display/object_metadata.h"

/// The keys under which kube-apiserver stores objects: `ROOT/RESOURCE/[NAMESPACE/]NAME`. ROOT is
/// the value of its --etcd-prefix. RESOURCE is one segment, or `GROUP/PLURAL`, or `services/specs`
/// and `services/endpoints`.
namespace truss::snaptool {

/// Returns the part after the last slash.
ByteView last_segment(ByteView key);
/// Returns the part before the last slash, or an empty string.
ByteView without_last_segment(ByteView key);

/// Returns the namespace of the object at `key`, as far as the key shows it. The result is empty
/// for a cluster-scoped object and for a key outside `root`.
ByteView namespace_in_key(ByteView root, ByteView key);

/// A namespace or a CustomResourceDefinition, whose deletion deletes an object too.
struct EnclosingObject {
  std::string key;
  bool required = false;  ///< If false, the key is a guess, and its absence means nothing.
};
/// Returns the namespace and the resource definition that the object at `key` belongs to.
std::vector<EnclosingObject> enclosing_objects(ByteView key,
                                               const display::ObjectMetadata& metadata);

/// Returns whether an object whose metadata cannot be read may be `owner`, judging by its key.
/// `namespace_name` is the namespace of the object that names the owner.
bool may_be_owner(ByteView key, const display::OwnerReference& owner, ByteView namespace_name);

}  // namespace truss::snaptool
