#pragma once

#include <string>

namespace truss::schema {

/// Rewrites a bolt error message so that keys of the `key` bucket appear as revisions, such as
/// `12_3` instead of `"\x00\x00…"`. Other quoted keys are not changed.
std::string with_revisions(const std::string& message);

}  // namespace truss::schema
