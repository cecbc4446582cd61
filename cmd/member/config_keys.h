#pragma once

#include <string>
#include <string_view>

#include "settings.h"

/// Where etcd's config file has each setting. A path is a key after those of the maps around it, in
/// lower case: `client-transport-security.cert-file`.
namespace truss::member {

/// Whether the value there is a map of further keys.
bool is_section(std::string_view path);

/// The flag that a key stands for, or that its writer must have meant. Null: none.
const Flag* flag_of_key(const std::string& path);

/// The path at which a flag is read; empty if etcd's file has no key for it.
std::string place_of(const Flag& flag);

/// Whether the flag belongs into `client-transport-security` or `peer-transport-security`, and
/// decides who comes in.
bool guards_a_door(const Flag& flag);

/// Whether a key counts although etcd doesn't read it where it stands. It doesn't where it would
/// turn away those whom etcd serves with the same file.
/// \param in_place  what etcd reads of the file
bool counts_out_of_place(const Flag& flag, const Settings& in_place);

}  // namespace truss::member
