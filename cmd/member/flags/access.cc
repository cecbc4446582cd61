#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kAccessFlags[] = {
    {"cors", kUrlsOrStar, "", kHonoured,
     "Comma-separated origins of the web pages that may call this member (CORS), such as "
     "https://console.example.com:443. By default, no other site may. With *, any web page can "
     "read and write keys from a browser that can reach this member."},
    {"host-whitelist", kList, "*", kHonoured,
     "Comma-separated host names that are accepted in the Host header of HTTP requests without "
     "TLS. * accepts any name, so DNS rebinding lets a web page read metrics and status pages."},
    {"auth-token", kString, "simple", kHonoured,
     "Type of authentication token: simple, or jwt,sign-method=RS256,priv-key=FILE with optional "
     "pub-key=FILE and ttl=5m. Anyone who can read the JWT private key can forge tokens."},
    {"bcrypt-cost", kUint, "10", kHonoured,
     "Cost factor, from 4 to 31, of the bcrypt hashes of new passwords. Each step doubles the CPU "
     "time of a login; lower values make stolen hashes easier to crack."},
    {"auth-token-ttl", kUint, "300", kHonoured,
     "Lifetime, in seconds, of simple authentication tokens. A stolen token is usable for longer "
     "with a higher value."},
};

}  // namespace

std::span<const Flag> access_flags() { return kAccessFlags; }

}  // namespace truss::member
