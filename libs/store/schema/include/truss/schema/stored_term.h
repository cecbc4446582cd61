#pragma once

#include <cstdint>
#include <string_view>

namespace truss::schema {

/// Returns whether the term in a database may be older than that of its last applied entry.
/// Release 3.4 advances the index without updating a term that a restore or a newer leader stored.
/// A restore stores term 1, which has one entry for each member.
constexpr bool term_may_be_outdated(std::uint64_t term, std::uint64_t index, std::uint64_t members,
                                    std::string_view cluster_version) {
  return members > 0 && index > members && (term == 1 || cluster_version.starts_with("3.4."));
}

}  // namespace truss::schema
