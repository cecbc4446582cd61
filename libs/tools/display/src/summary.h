#pragma once

#include <string>

#include "kubernetes.h"

namespace truss::display {

/// Selects what a summary may show. A summary includes no annotations. For a Secret, its only texts
/// are the identity and the timestamps. The text and the JSON output both come from this node.
Node summarize(const StoredValue& stored);

/// Returns a text such as `apps/v1 Deployment default/web` or `encrypted by aescbc v1, key "k1"`.
std::string summary_title(const Node& summary);
/// Returns the title and the other metadata on one line.
std::string summary_line(const Node& summary, std::size_t value_bytes);

}  // namespace truss::display
