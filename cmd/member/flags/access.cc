#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kAccessFlags[] = {
    {"cors", kUrlsOrStar, "*", kHonoured,
     "Comma-separated origins that browsers may send HTTP requests from (CORS). With *, any web "
     "page can call this member from a browser that can reach it."},
    {"host-whitelist", kList, "*", kHonoured,
     "Comma-separated host names that are accepted in the Host header of HTTP requests without "
     "TLS. * accepts any name, which gives no protection against DNS rebinding."},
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
