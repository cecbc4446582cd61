#pragma once

#include <span>

#include "flag_table.h"

namespace truss::member {

// The flag table. Each function returns the flags under one heading of --help-all.
std::span<const Flag> member_flags();
std::span<const Flag> clustering_flags();
std::span<const Flag> tls_flags();
std::span<const Flag> access_flags();
std::span<const Flag> logging_flags();
std::span<const Flag> maintenance_flags();
std::span<const Flag> v2_proxy_flags();
std::span<const Flag> program_flags();

}  // namespace truss::member
