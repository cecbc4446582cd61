#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

// Each row has a flag's name, type, default, handling and help text, optionally followed by the
// first and the last etcd release that know the flag.
constexpr Flag kV2ProxyFlags[] = {
    {"proxy", kOffReadonlyOn, "off", kRefused,
     "Mode of etcd's v2 proxy: off, readonly or on. Truss refuses to start with any value but off.",
     k34, k35},
    {"proxy-failure-wait", kUint, "5000", kWarned,
     "Time, in milliseconds, that etcd's v2 proxy skips a failed endpoint.", k34, k35},
    {"proxy-refresh-interval", kUint, "30000", kWarned,
     "Time, in milliseconds, between endpoint refreshes in etcd's v2 proxy.", k34, k35},
    {"proxy-dial-timeout", kUint, "1000", kWarned,
     "Connection timeout, in milliseconds, of etcd's v2 proxy.", k34, k35},
    {"proxy-write-timeout", kUint, "5000", kWarned,
     "Write timeout, in milliseconds, of etcd's v2 proxy.", k34, k35},
    {"proxy-read-timeout", kUint, "0", kWarned,
     "Read timeout, in milliseconds, of etcd's v2 proxy.", k34, k35},
};

constexpr Flag kProgramFlags[] = {
    {"config-file", kString, "", kHonoured,
     "YAML configuration file in etcd's format. If set, all other flags and ETCD_ variables are "
     "ignored, and one that restricts access stops the start unless the file repeats it. By "
     "default, no file is read."},
    {"version", kBool, "false", kHonoured, "Print the version and exit."},
};

}  // namespace

std::span<const Flag> v2_proxy_flags() { return kV2ProxyFlags; }
std::span<const Flag> program_flags() { return kProgramFlags; }

}  // namespace truss::member
