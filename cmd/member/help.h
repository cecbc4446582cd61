#pragma once

#include <string>
#include <string_view>

#include "truss/tool/command.h"

namespace truss::member {

struct ProxyCommand;

/// `ETCD_DATA_DIR` of `data-dir`.
std::string variable_name(std::string_view flag);

/// The flags of the program and of its proxies as people and shells are told of them: --help, and
/// the manual and completions in docs/.
tool::Command description();

/// Returns the text of `member --help`: how to start a cluster, followed by all flags.
std::string member_help();

/// Text of `member gateway start --help`.
std::string proxy_help(const ProxyCommand& proxy);

}  // namespace truss::member
