#pragma once

#include <string>

#include "kubernetes.h"

namespace truss::display {

/// Selects what a summary may show. It has no annotation, and for a Secret no text but its
/// identity and its times. The text and the JSON form both come from this node.
Node summarize(const StoredValue& stored);

/// Returns a text such as `apps/v1 Deployment default/web` or `encrypted by aescbc v1, key "k1"`.
std::string summary_title(const Node& summary);
/// Returns the title and the other metadata on one line.
std::string summary_line(const Node& summary, std::size_t value_bytes);

}  // namespace truss::display
