#pragma once

#include <string>
#include <string_view>

#include "settings.h"

/// Maps the keys of etcd's config file to flags. A path is a key preceded by the keys of its
/// enclosing maps, in lower case: `client-transport-security.cert-file`.
namespace truss::member {

/// Whether the value at `path` is a map of further keys.
bool is_section(std::string_view path);

/// Returns the flag that a key sets, or was evidently meant to set. Returns null if there is none.
const Flag* flag_of_key(const std::string& path);

/// Returns the path of the key from which etcd reads a flag, or an empty string if there is no key.
std::string place_of(const Flag& flag);

/// Whether the flag belongs in `client-transport-security` or `peer-transport-security` and
/// controls who may connect.
bool controls_tls_access(const Flag& flag);

/// Whether a key takes effect although it is in a place where etcd ignores it. A key does not take
/// effect if it would lock out clients or peers that etcd serves with the same file.
/// \param in_place  the settings that etcd reads from the file
bool applies_when_misplaced(const Flag& flag, const Settings& in_place);

}  // namespace truss::member
