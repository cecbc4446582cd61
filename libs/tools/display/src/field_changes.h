#pragma once

#include <string>
#include <vector>

#include "node.h"

namespace truss::display {

struct FieldChange {
  std::string path;  ///< printable, such as `spec.containers[web].image`
  ByteView verb;     ///< `added`, `removed`, `changed` or `reordered`
  Node before{};     ///< Both values are absent if they are hidden.
  Node after{};
  std::string note{};
};

struct FieldChanges {
  std::vector<FieldChange> list{};
  std::string note{};  ///< why the list is empty or incomplete
};

/// Compares two objects. If `secret` is set, the result has no values, and its paths stop at the
/// fields of the object and of its metadata. A Secret inside another object is hidden too.
FieldChanges compare_fields(const Node& before, const Node& after, bool secret);

/// Returns a text such as `spec.replicas: 2 -> 5`. Long values are shortened.
std::string change_text(const FieldChange& change);

}  // namespace truss::display
