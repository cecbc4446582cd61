#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "flag_table.h"
#include "settings.h"
#include "truss/common/clock.h"

namespace truss::member {

/// A subcommand: `member gateway start` or `member grpc-proxy start`. As in etcd, it has its own
/// flags, which cannot be set through environment variables.
struct ProxyCommand {
  std::string_view name;     ///< `gateway`
  std::string_view summary;  ///< what it does: one line in lower case, no full stop
  std::span<const Flag> flags;
  std::string_view example;
};

const ProxyCommand& gateway_command();
const ProxyCommand& grpc_proxy_command();

/// The flags that were given, checked against their types, and the defaults of the others.
class ProxyFlags {
 public:
  /// Parses `words`, the arguments after the subcommand's name. Returns an Exit for --help, or with
  /// code 1 for invalid arguments.
  static std::variant<ProxyFlags, Exit> read(const ProxyCommand& command,
                                             std::vector<std::string> words);

  bool given(std::string_view name) const { return given_.find(name) != given_.end(); }
  std::string text(std::string_view name) const;
  bool flag(std::string_view name) const;
  std::int64_t integer(std::string_view name) const;
  Duration duration(std::string_view name) const;
  std::vector<std::string> list(std::string_view name) const;

 private:
  explicit ProxyFlags(const ProxyCommand& command) : command_(&command) {}

  const ProxyCommand* command_;
  std::map<std::string, std::string, std::less<>> given_;
};

}  // namespace truss::member
