#pragma once

#include <string>
#include <string_view>

#include "settings.h"

/// Maps the keys of etcd's config file to flags. A path is a key preceded by the keys of its
/// enclosing maps, in lower case: `client-transport-security.cert-file`.
namespace truss::member {

/// These settings exist only in the config file, so find_flag() does not know them.
inline constexpr Flag kClientCommonNames{"client-cert-allowed-cn", FlagType::kList, "",
                                         FlagUse::kHonoured, ""};
inline constexpr Flag kDiscoveryServerName{"discovery-server-name", FlagType::kString, "",
                                           FlagUse::kHonoured, ""};

/// Returns the flag that the key at `path` sets, or null if there is none.
const Flag* flag_at(std::string_view path);

/// Returns the path of the key that sets a flag.
std::string place_of(const Flag& flag);

/// Returns the flag that a misspelled or misplaced key was meant to set, or null if there is none.
/// \param section  the path of the enclosing map with a final dot, or empty at the top level
const Flag* meant_flag(const std::string& section, const std::string& key);

/// Returns the path of the section that `key` opens or was meant to open, or an empty string.
std::string meant_section(const std::string& section, const std::string& key);

/// Returns whether `written` differs from `path` only in case, in underscores for hyphens, or in
/// characters outside ASCII, such as a no-break space.
bool misspells(std::string_view written, std::string_view path);

/// Returns whether the value restricts who may connect, unless it only demands the certificates
/// that a trusted CA file in `in_place` already demands.
bool adds_restriction(const Flag& flag, std::string_view text, const Settings& in_place);

/// Returns whether the member must not start without a misplaced key for this flag, because it
/// would use another directory, bootstrap a cluster of its own, or lack a certificate.
/// \param in_place  the settings from the correctly placed keys
bool is_essential(const Flag& flag, const Settings& in_place);

}  // namespace truss::member
