#include "object_keys.h"

#include <algorithm>

#include "truss/common/spelling.h"

// kube-apiserver stores objects under `ROOT/RESOURCE/[NAMESPACE/]NAME`, where RESOURCE is one
// segment, `GROUP/PLURAL` or `services/...`.
namespace truss::snaptool {
namespace {

/// Returns whether a resource that starts with this segment has more segments.
bool is_resource_group(ByteView segment) {
  return segment == "services" || segment.find('.') != ByteView::npos;
}

EnclosingObject enclosing_namespace(ByteView root, ByteView name, bool required) {
  return {std::string(root) + "/namespaces/" + std::string(name), required};
}

}  // namespace

ByteView last_segment(ByteView key) { return key.substr(key.rfind('/') + 1); }

ByteView without_last_segment(ByteView key) {
  const std::size_t slash = key.rfind('/');
  return key.substr(0, slash == ByteView::npos ? 0 : slash);
}

ByteView namespace_in_key(ByteView root, ByteView key) {
  if (!key.starts_with(root) || !key.substr(root.size()).starts_with('/')) return {};
  const ByteView rest = key.substr(root.size() + 1);
  const auto slashes = std::ranges::count(rest, '/');
  const bool grouped = is_resource_group(rest.substr(0, rest.find('/')));
  if (grouped ? slashes < 3 : slashes != 2) return {};
  return last_segment(without_last_segment(key));
}

std::vector<EnclosingObject> enclosing_objects(ByteView key,
                                               const display::ObjectMetadata& metadata) {
  const ByteView directory = without_last_segment(key);
  const ByteView name = last_segment(directory);
  const bool namespaced = !metadata.readable || name == metadata.namespace_name;
  const ByteView resource = namespaced ? without_last_segment(directory) : directory;
  const ByteView above = without_last_segment(resource);
  // The key of an encrypted object does not show whether its resource has one segment or two.
  if (!metadata.readable)
    return {enclosing_namespace(above, name, false),
            enclosing_namespace(without_last_segment(above), name, false)};
  const ByteView group = without_last_segment(metadata.api_version);
  const bool custom = !group.empty() && last_segment(above) == group;
  const ByteView root =
      custom || last_segment(above) == "services" ? without_last_segment(above) : above;
  std::vector<EnclosingObject> out;
  if (namespaced && !name.empty()) out.push_back(enclosing_namespace(root, name, true));
  // Some groups of Kubernetes itself are stored like custom resources, but have no definition.
  if (custom)
    out.push_back({std::string(root) + "/apiextensions.k8s.io/customresourcedefinitions/" +
                       std::string(last_segment(resource)) + "." + std::string(group),
                   !group.ends_with(".k8s.io")});
  return out;
}

bool may_be_owner(ByteView key, const display::OwnerReference& owner, ByteView namespace_name) {
  if (last_segment(key) != owner.name) return false;
  // Derive the start of the resource's name from the kind. Nodes and ReplicationControllers are
  // stored as `minions` and `controllers`, and a final `y` becomes `ies` in the plural.
  std::string stem = ascii_lower(owner.kind);
  if (stem == "node") stem = "minion";
  if (stem == "replicationcontroller") stem = "controller";
  if (stem.ends_with('y')) stem.pop_back();
  ByteView resource = without_last_segment(key);
  if (last_segment(resource) == namespace_name) resource = without_last_segment(resource);
  if (resource.ends_with("/services/specs")) resource = without_last_segment(resource);
  return last_segment(resource).starts_with(stem);
}

}  // namespace truss::snaptool
