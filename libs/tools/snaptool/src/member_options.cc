#include "truss/snaptool/member_options.h"

#include <absl/strings/str_split.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "truss/common/go_bool.h"
#include "truss/common/go_duration.h"

namespace truss::snaptool {

using tool::Hint;

Result<Duration> flag_time(const std::string& flag, const std::string& text) {
  const auto time = parse_go_duration(text);
  if (time && *time > Duration(0)) return *time;
  return fail(Code::kInvalidArgument,
              flag + " " + text + ": expected a positive duration such as 5s, 1m30s or 500ms");
}

void MemberOptions::add_to(tool::Command& command) {
  command
      .option("--cacert", "FILE",
              "verify member certificates with the CA certificates in this PEM file instead of the "
              "system's CAs",
              &tls_.ca_file, Hint::kFile)
      .option("--cert", "FILE", "client certificate (PEM) to present to members that require one",
              &tls_.cert_file, Hint::kFile)
      .option("--key", "FILE", "private key (PEM) of the client certificate given with --cert",
              &tls_.key_file, Hint::kFile)
      .flag("--insecure-skip-tls-verify",
            "do not verify the member's certificate; insecure, because any server can then "
            "impersonate the member",
            &tls_.skip_verify)
      .flag("--insecure-transport",
            "connect to HOST:PORT endpoints without encryption, unless --cacert, --cert or --key "
            "is given; https:// endpoints always use TLS",
            &insecure_transport_)
      .option("--user", "NAME[:PASSWORD]",
              "log in as this user; the command prompts for the password if none is given", &user_)
      .option("--password", "PASSWORD",
              "password for --user. With this flag, --user is not split at a colon. Prefer "
              "ETCDCTL_PASSWORD, because other local users can see command lines",
              &password_)
      .option("--dial-timeout", "TIME", "timeout for connecting to an endpoint", &dial_timeout_)
      .option("--command-timeout", "TIME",
              "timeout for each request to a member, except snapshot transfers", &command_timeout_)
      .ignores("--password", "without --user", [this] { return user_.empty(); });
}

void MemberOptions::add_consistency_to(tool::Command& command) {
  command.choice("--consistency", "l|s",
                 "l (linearizable) fails unless a quorum confirms that the member has the latest "
                 "writes; s (serializable) also reads a learner or a member without a quorum, "
                 "whose data may be outdated",
                 &consistency_, {"l", "s"});
}

void MemberOptions::add_endpoints_to(tool::Command& command, const std::string& names,
                                     const std::string& help) {
  command.option(names, "ADDRESSES", help, &endpoints_);
  command.comma_list(command.options().back().long_names().front());
  const auto all_plain = [this] {
    const std::vector<std::string> all = absl::StrSplit(endpoints_, ',');
    return std::ranges::all_of(all,
                               [](const std::string& url) { return url.starts_with("http://"); });
  };
  command.ignores("--cacert,--cert,--key,--insecure-skip-tls-verify,--insecure-transport",
                  "on http:// endpoints, which are not encrypted", all_plain);
}

void MemberOptions::take(const Variables& variables) {
  const std::array<std::pair<const char*, std::string*>, 8> texts = {
      {{"ETCDCTL_ENDPOINTS", &endpoints_},
       {"ETCDCTL_CACERT", &tls_.ca_file},
       {"ETCDCTL_CERT", &tls_.cert_file},
       {"ETCDCTL_KEY", &tls_.key_file},
       {"ETCDCTL_USER", &user_},
       {"ETCDCTL_PASSWORD", &password_},
       {"ETCDCTL_DIAL_TIMEOUT", &dial_timeout_},
       {"ETCDCTL_COMMAND_TIMEOUT", &command_timeout_}}};
  for (const auto& [name, to] : texts) {
    if (std::string value = variables(name); !value.empty()) *to = std::move(value);
  }
  const std::array<std::pair<const char*, bool*>, 2> switches = {
      {{"ETCDCTL_INSECURE_SKIP_TLS_VERIFY", &tls_.skip_verify},
       {"ETCDCTL_INSECURE_TRANSPORT", &insecure_transport_}}};
  for (const auto& [name, to] : switches) {
    const std::string value = variables(name);
    if (value.empty()) continue;
    const auto on = parse_go_bool(value);
    if (!on) trouble_ = std::string(name) + "=" + value + ": expected true or false";
    *to = on.value_or(*to);
  }
}

Result<Endpoint> MemberOptions::endpoint(const std::string& address) const {
  if (!trouble_.empty()) return fail(Code::kInvalidArgument, trouble_);
  Endpoint out;
  out.address = address;
  out.tls = tls_;
  out.insecure_transport = insecure_transport_;
  TRUSS_ASSIGN(out.dial_timeout, flag_time("--dial-timeout", dial_timeout_));
  TRUSS_ASSIGN(out.command_timeout, flag_time("--command-timeout", command_timeout_));
  TRUSS_TRY(log_in_as(out));
  return out;
}

/// Sets the user and the password, and prompts for the password if none was given. As in etcdctl,
/// --user is not split at a colon if --password is given.
Result<> MemberOptions::log_in_as(Endpoint& out) const {
  const std::size_t colon = password_.empty() ? user_.find(':') : std::string::npos;
  out.user = user_.substr(0, colon);
  out.password = colon == std::string::npos ? password_ : user_.substr(colon + 1);
  if (user_.empty() || colon != std::string::npos || !password_.empty()) return {};
  const char* typed = ::getpass("Password: ");
  if (typed == nullptr || *typed == '\0') {
    return fail(Code::kInvalidArgument,
                "--user " + user_ +
                    ": no password was given; enter one at the prompt or set ETCDCTL_PASSWORD");
  }
  out.password = typed;
  return {};
}

}  // namespace truss::snaptool
