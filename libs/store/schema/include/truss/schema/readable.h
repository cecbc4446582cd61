#pragma once

#include <string>

namespace truss::schema {

/// A message of the bolt engine with keys of bucket `key` named as revisions: `12_3` in place of
/// `"\x00\x00…"`. Other quoted keys stay as they are.
std::string with_revisions(const std::string& message);

}  // namespace truss::schema
