#include "help.h"

#include <algorithm>
#include <array>

#include "flag_table.h"
#include "proxy/command.h"

namespace truss::member {
namespace {

struct NamedWords {
  std::string_view flag;
  std::vector<std::string> words;
};

/// What a shell offers for a flag, where other code than the flag table judges it.
std::vector<std::string> named_choices(std::string_view flag) {
  static const std::array<NamedWords, 8> kNamed = {
      {{"compat", {"3.4", "3.5", "3.6", "3.7", "3.8"}},
       {"backend-bbolt-freelist-type", {"map", "array"}},
       {"auto-compaction-mode", {"periodic", "revision"}},
       {"logger", {"zap"}},
       {"log-outputs", {"default", "stderr", "stdout"}},
       {"metrics", {"basic", "extensive"}},
       {"tls-min-version", {"TLS1.2", "TLS1.3"}},
       {"tls-max-version", {"TLS1.2", "TLS1.3"}}}};
  for (const auto& [name, words] : kNamed) {
    if (name == flag) return words;
  }
  return {};
}

std::vector<std::string> choices(const Flag& flag) {
  std::vector<std::string> out = named_choices(flag.name);
  for (const std::string_view choice : choices_of(flag.type)) out.emplace_back(choice);
  return out;
}

tool::Hint hint(const Flag& flag) {
  constexpr std::array<std::string_view, 3> kFilesOfProxy = {"cert", "key", "cacert"};
  const bool file = std::ranges::find(kFilesOfProxy, flag.name) != kFilesOfProxy.end();
  if (file || flag.name.ends_with("-file")) return tool::Hint::kFile;
  return flag.name.ends_with("-dir") ? tool::Hint::kFolder : tool::Hint::kNone;
}

std::string value_name(const Flag& flag) {
  if (hint(flag) == tool::Hint::kFile) return "FILE";
  if (hint(flag) == tool::Hint::kFolder) return "DIR";
  switch (flag.type) {
    case FlagType::kBool:
      return "";
    case FlagType::kInt:
    case FlagType::kUint:
    case FlagType::kUint32:
      return "NUMBER";
    case FlagType::kIntSize:
    case FlagType::kUintSize:
      return "SIZE";
    case FlagType::kDuration:
      return "TIME";
    case FlagType::kUrls:
    case FlagType::kUrlsOrStar:
      return "URLS";
    case FlagType::kList:
      return "LIST";
    default:
      return "TEXT";
  }
}

std::string remarks(const Flag& flag) {
  std::string out;
  if (const std::string releases = releases_of(flag); !releases.empty())
    out += " (etcd " + releases + ")";
  if (flag.use == FlagUse::kRefused) out += " (v2 API, not supported)";
  if (flag.use == FlagUse::kWarned) out += " (no effect)";
  return out;
}

tool::Option option(const Flag& flag) {
  return {.names = "--" + std::string(flag.name),
          .value_name = value_name(flag),
          .help = std::string(flag.help) + remarks(flag),
          .to = std::function<Result<>(const std::string&)>(),
          .choices = choices(flag),
          .hint = hint(flag),
          .default_text = std::string(flag.default_value)};
}

constexpr const char* kWhatItIs =
    "Runs one member of a cluster. The member serves etcd's v3 API, uses etcd's data directory "
    "format, and accepts etcd's flags, environment variables and config file. As in etcd, `-name "
    "x`, `--name=x` and `--name x` are equivalent, a boolean flag takes a value only after an "
    "equals sign (--pre-vote=false), and a TIME value needs a unit (500ms, 10s, 1h). A SIZE value "
    "can have a unit: kB, MB, GB and TB are powers of 1000, and Ki, Mi, Gi and Ti (or KiB, or K) "
    "are powers of 1024. Every flag "
    "has an environment variable, such as ETCD_DATA_DIR for --data-dir; setting both is an error. "
    "With --config-file, all other flags and variables are ignored.";
constexpr const char* kFiles =
    "By default, the member logs JSON lines to standard error. The data directory contains the "
    "write-ahead log in member/wal, and the database (db) and raft snapshots in member/snap. If "
    "the directory is locked, corrupt beyond repair, from a newer release or uses an unsupported "
    "feature, the "
    "member reports the reason and exits without changing it.";

constexpr const char* kFirstCluster = R"(member: run a member of an etcd-compatible cluster

OPTIONS
  --name NAME                         this member's name in --initial-cluster
  --data-dir DIR                      directory for the database and the WAL
  --listen-client-urls URLS           where to accept clients
  --advertise-client-urls URLS        where clients can reach this member
  --listen-peer-urls URLS             where to accept other members
  --initial-advertise-peer-urls URLS  where other members can reach this one
  --initial-cluster NAME=URL,...      all members, with their peer URLs
  --initial-cluster-state STATE       new, or existing to join a cluster
  --initial-cluster-token TOKEN       distinguishes this cluster from others
  --auto-compaction-retention TIME    how much history to keep, such as 1h
  --listen-metrics-urls URLS          where to serve /metrics, /health and /ui
  --compat VERSION                    the etcd release to match, 3.4 to 3.8
  --config-file FILE                  read all settings from a YAML file
  --version                           show the version

TLS, FOR https:// URLS (without it, anyone who can connect has all data)
  --cert-file FILE                    certificate (PEM) for the client URLs
  --key-file FILE                     private key (PEM) for --cert-file
  --trusted-ca-file FILE              CA certificates that verify clients
  --client-cert-auth                  require a certificate from each client
  --peer-cert-file FILE               certificate (PEM) for the peer URLs
  --peer-key-file FILE                private key (PEM) for --peer-cert-file
  --peer-trusted-ca-file FILE         CA certificates that verify other members
  --peer-client-cert-auth             require a certificate from each member

EXAMPLES
  Run a single member on localhost:2379:
    member --data-dir /var/lib/truss
  Run the first of three members:
    member --name m1 --data-dir /var/lib/truss \
      --listen-client-urls http://10.0.0.1:2379 \
      --advertise-client-urls http://10.0.0.1:2379 \
      --listen-peer-urls http://10.0.0.1:2380 \
      --initial-advertise-peer-urls http://10.0.0.1:2380 --initial-cluster \
      m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380
  Replace a one-member etcd, using its data directory:
    member --data-dir /var/lib/etcd/default

The member accepts etcd's flags and variables, such as ETCD_DATA_DIR for
--data-dir. For all flags, and for the proxies `member gateway` and
`member grpc-proxy`, see `member --help-all` or `man member`.
)";

void add_texts(tool::Command& root) {
  root.describe(kWhatItIs)
      .describe(kFiles)
      .describe(
          "On SIGINT or SIGTERM, the member shuts down gracefully and then terminates with that "
          "signal.")
      .exit_code(0, "--help or --version was given, or the member was removed from the cluster.")
      .exit_code(
          1,
          "A setting is invalid, the data directory is unusable, or a disk write or sync failed.")
      .exit_code(2, "A flag is unknown or its value is malformed.")
      .example("Run a one-member cluster on localhost:2379:", "member --data-dir /var/lib/truss")
      .example("Replace a one-member etcd 3.4, using its data directory:",
               "member --data-dir /var/lib/etcd/default --compat 3.4")
      .example("Accept clients from other machines:",
               "member --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls "
               "http://10.0.0.1:2379")
      .example("Keep one hour of history and limit the database to 8 GiB:",
               "member --auto-compaction-retention 1 --quota-backend-bytes 8GiB")
      .example("Configure the member with environment variables, as in a container:",
               "ETCD_NAME=s1 ETCD_DATA_DIR=/data member");
}

void add_proxy(tool::Command& root, const ProxyCommand& proxy) {
  tool::Command& start =
      root.command(std::string(proxy.name), std::string(proxy.summary))
          .command("start", std::string(proxy.summary))
          .runs_itself()
          .example("Forward clients to the members of a cluster:", std::string(proxy.example));
  for (const Flag& flag : proxy.flags) start.add(option(flag));
}

}  // namespace

std::string variable_name(std::string_view flag) {
  std::string out = "ETCD_";
  for (const char c : flag) {
    out += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  }
  return out;
}

tool::Command description() {
  tool::Command root("member", "run a member of an etcd-compatible cluster");
  root.runs_itself();
  add_texts(root);
  for (const FlagGroup& group : flag_groups()) {
    root.heading(std::string(group.title));
    for (const Flag& flag : group.flags) root.add(option(flag));
  }
  root.add(option({"help-all", FlagType::kBool, "", FlagUse::kHonoured,
                   "Print all flags and exit. --help prints only those of a first cluster."}));
  add_proxy(root, gateway_command());
  add_proxy(root, grpc_proxy_command());
  return root;
}

std::string member_help() { return kFirstCluster; }

std::string member_help_all() {
  return tool::help_text(description(), "", {}, tool::HelpDetail::kAll);
}

std::string proxy_help(const ProxyCommand& proxy) {
  const tool::Command root = description();
  const auto found = std::ranges::find_if(
      root.commands(), [&](const auto& command) { return command->name() == proxy.name; });
  return tool::help_text(*(*found)->commands().front(), root.name() + " " + (*found)->name());
}

}  // namespace truss::member
