#include "config_keys.h"

#include <algorithm>
#include <initializer_list>
#include <map>

#include "go_args.h"
#include "truss/common/spelling.h"

namespace truss::member {
namespace {

struct KeyPlace {
  std::string_view flag;
  std::string_view path;
};

/// Flags whose key in the config file differs from their name. Every other flag is a top-level key.
constexpr KeyPlace kKeyPlaces[] = {
    {"cert-file", "client-transport-security.cert-file"},
    {"key-file", "client-transport-security.key-file"},
    {"client-cert-file", "client-transport-security.client-cert-file"},
    {"client-key-file", "client-transport-security.client-key-file"},
    {"client-cert-auth", "client-transport-security.client-cert-auth"},
    {"trusted-ca-file", "client-transport-security.trusted-ca-file"},
    {"auto-tls", "client-transport-security.auto-tls"},
    {"client-cert-allowed-hostname", "client-transport-security.allowed-hostname"},
    {kClientCommonNames.name, "client-transport-security.allowed-cn"},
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
    {kDiscoveryServerName.name, "discovery-config.client.secure.server-name"},
    {"discovery-insecure-transport", "discovery-config.client.secure.insecure-transport"},
    {"discovery-insecure-skip-tls-verify",
     "discovery-config.client.secure.insecure-skip-tls-verify"},
    {"discovery-user", "discovery-config.client.auth.username"},
    {"discovery-password", "discovery-config.client.auth.password"},
    {"experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries"},
};

/// The maps that hold further keys. `flag` is the prefix that most of their flags have.
constexpr KeyPlace kSections[] = {{"client-", "client-transport-security"},
                                  {"peer-", "peer-transport-security"},
                                  {"socket-", "socket-options"},
                                  {"discovery-", "discovery-config"},
                                  {"discovery-", "discovery-config.client"},
                                  {"discovery-", "discovery-config.client.secure"},
                                  {"discovery-", "discovery-config.client.auth"}};

/// Returns the letters and digits in lower case, which `data_dir`, `dataDir` and `Data-Dir` share.
std::string bare(std::string_view key) {
  std::string out = ascii_lower(key);
  std::erase_if(out, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); });
  return out;
}

using FlagIndex = std::map<std::string, const Flag*, std::less<>>;

/// Indexes each flag that a config file can set by the text that `key_of` returns for it.
template <class KeyOf>
FlagIndex index_flags(KeyOf key_of) {
  FlagIndex out;
  for (const Flag* flag : {&kClientCommonNames, &kDiscoveryServerName}) out[key_of(*flag)] = flag;
  for (const Flag& flag : all_flags()) {
    if (flag.name != "version" && flag.name != "config-file") out[key_of(flag)] = &flag;
  }
  return out;
}

const Flag* indexed_flag(const FlagIndex& index, std::string_view key) {
  const auto found = index.find(key);
  return found == index.end() ? nullptr : found->second;
}

bool any_url_is_secure(const Settings& settings, std::initializer_list<std::string_view> flags) {
  return std::any_of(flags.begin(), flags.end(), [&](std::string_view name) {
    const std::string urls = ascii_lower(settings.text(name));
    return urls.find("https://") != std::string::npos || urls.find("unixs://") != std::string::npos;
  });
}

/// Returns whether a TLS URL has no certificate configured.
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

const Flag* flag_at(std::string_view path) {
  static const FlagIndex places = index_flags(place_of);
  return indexed_flag(places, path);
}

std::string place_of(const Flag& flag) {
  for (const KeyPlace& place : kKeyPlaces) {
    if (place.flag == flag.name) return std::string(place.path);
  }
  return std::string(flag.name);
}

const Flag* meant_flag(const std::string& section, const std::string& key) {
  static const FlagIndex places = index_flags([](const Flag& f) { return bare(place_of(f)); });
  static const FlagIndex names = index_flags([](const Flag& f) { return bare(f.name); });
  std::string prefix;
  for (const KeyPlace& known : kSections) {
    if (section.starts_with(known.path)) prefix = known.flag;
  }
  for (const Flag* flag : {indexed_flag(places, bare(section + key)),
                           indexed_flag(names, bare(prefix + key)), indexed_flag(names, bare(key)),
                           indexed_flag(places, bare("client-transport-security." + key))}) {
    if (flag != nullptr) return flag;
  }
  return nullptr;
}

std::string meant_section(const std::string& section, const std::string& key) {
  const std::string nested = bare(section + key);
  const std::string alone = bare(key);
  for (const KeyPlace& known : kSections) {
    const std::string name = bare(known.path);
    if (!alone.empty() && (name == nested || name == alone)) return std::string(known.path);
  }
  return {};
}

bool misspells(std::string_view written, std::string_view path) {
  std::string corrected = ascii_lower(written);
  std::ranges::replace(corrected, '_', '-');
  std::erase_if(corrected, [](char c) { return static_cast<unsigned char>(c) > 0x7f; });
  return corrected == path && !equals_ignoring_case(written, path);
}

bool adds_restriction(const Flag& flag, std::string_view text, const Settings& in_place) {
  if (flag.name == "client-cert-auth" && in_place.given("trusted-ca-file")) return false;
  if (flag.name == "peer-client-cert-auth" && in_place.given("peer-trusted-ca-file") &&
      any_url_is_secure(in_place, {"listen-peer-urls"}))
    return false;
  if (flag.name.ends_with("client-cert-auth")) return parse_go_bool(text).value_or(true);
  return !text.empty() &&
         (flag.name.ends_with("trusted-ca-file") || flag.name.ends_with("-crl-file") ||
          flag.name.find("-cert-allowed-") != std::string_view::npos);
}

bool is_essential(const Flag& flag, const Settings& in_place) {
  if (in_place.given(flag.name)) return false;
  if (flag.name == "data-dir") return true;
  if (flag.name.ends_with("cert-file") || flag.name.ends_with("auto-tls"))
    return lacks_certificate(in_place, flag.name.starts_with("peer-"));
  return (flag.name == "discovery-token" || flag.name == "discovery-endpoints") &&
         !in_place.given("initial-cluster") && !in_place.given("discovery") &&
         !in_place.given("discovery-srv");
}

}  // namespace truss::member
