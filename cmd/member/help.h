#pragma once

#include <string>
#include <string_view>

#include "truss/tool/command.h"

namespace truss::member {

struct ProxyCommand;

/// `ETCD_DATA_DIR` of `data-dir`.
std::string variable_name(std::string_view flag);

/// Describes the flags of the program and of its proxies, for --help-all and for the man page and
/// completions in docs/.
tool::Command description();

/// Returns the text of `member --help`: the flags and examples of a first cluster. The text fits
/// two screens of 24 lines and 80 columns.
std::string member_help();

/// Returns the text of `member --help-all`, which describes every flag.
std::string member_help_all();

/// Text of `member gateway start --help`.
std::string proxy_help(const ProxyCommand& proxy);

}  // namespace truss::member
