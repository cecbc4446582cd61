#include "config_keys.h"

#include <algorithm>
#include <initializer_list>

#include "truss/common/spelling.h"

// Maps the keys of etcd's config file to flags. A path is a key with its enclosing maps, joined by
// dots. A key is "misplaced" if it names a flag but is not at the path where etcd reads that flag.
namespace truss::member {
namespace {

struct KeyPlace {
  std::string_view flag;
  std::string_view path;
};

/// Flags whose key in the config file differs from their name. An empty path means that etcd has no
/// key for the flag. Every other flag is a top-level key.
constexpr KeyPlace kKeyPlaces[] = {
    {"cert-file", "client-transport-security.cert-file"},
    {"key-file", "client-transport-security.key-file"},
    {"client-cert-file", "client-transport-security.client-cert-file"},
    {"client-key-file", "client-transport-security.client-key-file"},
    {"client-cert-auth", "client-transport-security.client-cert-auth"},
    {"trusted-ca-file", "client-transport-security.trusted-ca-file"},
    {"auto-tls", "client-transport-security.auto-tls"},
    {"client-cert-allowed-hostname", "client-transport-security.allowed-hostname"},
    {"peer-cert-file", "peer-transport-security.cert-file"},
    {"peer-key-file", "peer-transport-security.key-file"},
    {"peer-client-cert-file", "peer-transport-security.client-cert-file"},
    {"peer-client-key-file", "peer-transport-security.client-key-file"},
    {"peer-client-cert-auth", "peer-transport-security.client-cert-auth"},
    {"peer-trusted-ca-file", "peer-transport-security.trusted-ca-file"},
    {"peer-auto-tls", "peer-transport-security.auto-tls"},
    {"peer-cert-allowed-hostname", "peer-transport-security.allowed-hostname"},
    {"peer-cert-allowed-cn", "peer-transport-security.allowed-cn"},
    {"peer-skip-client-san-verification", "peer-transport-security.skip-client-san-verification"},
    {"socket-reuse-port", "socket-options.reuse-port"},
    {"socket-reuse-address", "socket-options.reuse-address"},
    {"discovery-token", "discovery-config.token"},
    {"discovery-endpoints", "discovery-config.client.endpoints"},
    {"discovery-request-timeout", "discovery-config.client.request-timeout"},
    {"discovery-dial-timeout", "discovery-config.client.dial-timeout"},
    {"discovery-keepalive-time", "discovery-config.client.keepalive-time"},
    {"discovery-keepalive-timeout", "discovery-config.client.keepalive-timeout"},
    {"discovery-cert", "discovery-config.client.secure.cert"},
    {"discovery-key", "discovery-config.client.secure.key"},
    {"discovery-cacert", "discovery-config.client.secure.cacert"},
    {"discovery-insecure-transport", "discovery-config.client.secure.insecure-transport"},
    {"discovery-insecure-skip-tls-verify",
     "discovery-config.client.secure.insecure-skip-tls-verify"},
    {"discovery-user", "discovery-config.client.auth.username"},
    {"discovery-password", "discovery-config.client.auth.password"},
    {"experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries"},
    {"client-crl-file", ""},
    {"peer-crl-file", ""},
    {"raft-read-timeout", ""},
    {"raft-write-timeout", ""},
};

/// For misplaced keys: each row has a flag prefix and the section whose keys get that prefix.
constexpr KeyPlace kFlagPrefixes[] = {{"", "client-transport-security."},
                                      {"peer-", "peer-transport-security."},
                                      {"discovery-", "discovery-config."}};

bool any_url_is_secure(const Settings& settings, std::initializer_list<std::string_view> flags) {
  return std::any_of(flags.begin(), flags.end(), [&](std::string_view name) {
    const std::string urls = ascii_lower(settings.text(name));
    return urls.find("https://") != std::string::npos || urls.find("unixs://") != std::string::npos;
  });
}

/// Whether a TLS URL has no certificate configured. etcd cannot start with such a file, so the file
/// must have been written for Truss.
bool lacks_certificate(const Settings& s, bool for_peers) {
  if (for_peers) {
    return any_url_is_secure(s, {"listen-peer-urls"}) && !s.given("peer-cert-file") &&
           !s.flag("peer-auto-tls");
  }
  return any_url_is_secure(
             s, {"listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"}) &&
         !s.given("cert-file") && !s.flag("auto-tls");
}

}  // namespace

bool is_section(std::string_view path) {
  const std::string inside = std::string(path) + ".";
  return std::any_of(std::begin(kKeyPlaces), std::end(kKeyPlaces),
                     [&](const KeyPlace& place) { return place.path.starts_with(inside); });
}

const Flag* flag_of_key(const std::string& path) {
  if (path.empty() || path == "version" || path == "config-file") return nullptr;
  for (const KeyPlace& place : kKeyPlaces) {
    if (place.path == path) return find_flag(place.flag);
  }
  for (const auto& [prefix, section] : kFlagPrefixes) {
    if (path.starts_with(section))
      return find_flag(std::string(prefix) + path.substr(section.size()));
  }
  return find_flag(path);
}

std::string place_of(const Flag& flag) {
  for (const KeyPlace& place : kKeyPlaces) {
    if (place.flag == flag.name) return std::string(place.path);
  }
  return std::string(flag.name);
}

bool controls_tls_access(const Flag& flag) {
  return place_of(flag).find("-transport-security.") != std::string::npos &&
         flag.name != "peer-skip-client-san-verification";
}

/// etcd ignores a misplaced key. Truss applies it, unless that would lock out clients or peers that
/// etcd serves with the same file. `in_place` holds the settings from correctly placed keys.
bool applies_when_misplaced(const Flag& flag, const Settings& in_place) {
  if (in_place.given(flag.name) || place_of(flag) == flag.name) return false;
  if (controls_tls_access(flag)) return lacks_certificate(in_place, flag.name.starts_with("peer-"));
  // A misplaced discovery key applies only if the file names no other way to find the cluster.
  if (!flag.name.starts_with("discovery-")) return true;
  return !in_place.given("initial-cluster") && !in_place.given("discovery") &&
         !in_place.given("discovery-srv");
}

}  // namespace truss::member
