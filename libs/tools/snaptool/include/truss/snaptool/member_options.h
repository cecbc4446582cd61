#pragma once

#include <functional>
#include <string>

#include "truss/snaptool/endpoint.h"
#include "truss/tool/command.h"

namespace truss::snaptool {

/// The value of an environment variable, "" if it isn't set.
using Variables = std::function<std::string(const std::string& name)>;

/// The time that a flag was given, as Go writes it: `1m30s`, `500ms`. *Errors:* kInvalidArgument if
/// it is none, or not above 0.
Result<Duration> flag_time(const std::string& flag, const std::string& text);

/// The options that MemberOptions::add_to() and add_consistency_to() add.
inline constexpr const char* kConnectionOptions =
    "--cacert,--cert,--key,--insecure-skip-tls-verify,--insecure-transport,--user,--password,"
    "--dial-timeout,--command-timeout,--consistency";

/// How to reach members: etcdctl's flags, and its variables for what is not given.
class MemberOptions {
 public:
  /// All but the end points.
  void add_to(tool::Command& command);
  /// Adds --consistency, for a command that reads keys or a snapshot from a member.
  void add_consistency_to(tool::Command& command);
  /// `names`: of the option for the end points.
  void add_endpoints_to(tool::Command& command, const std::string& names, const std::string& help);
  /// Takes `ETCDCTL_*` as defaults. After the commands are described, so that --help doesn't show
  /// them; before the command line is read, which goes first.
  void take(const Variables& variables);

  const std::string& endpoints() const { return endpoints_; }
  /// Whether the user accepts a member's own data, which may lack the latest writes.
  bool serializable() const { return consistency_ == "s"; }
  /// Of `--endpoints`, or of another address. May ask for a password. *Errors:* kInvalidArgument.
  Result<Endpoint> endpoint(const std::string& address) const;

 private:
  Result<> log_in_as(Endpoint& out) const;

  std::string endpoints_ = "127.0.0.1:2379";
  std::string user_;
  std::string password_;
  std::string dial_timeout_ = "2s";
  std::string command_timeout_ = "5s";
  std::string consistency_ = "l";
  net::TlsOptions tls_;
  bool insecure_transport_ = true;
  std::string trouble_;  ///< with a variable
};

}  // namespace truss::snaptool
