#include "dns/name_settings.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "truss/common/spelling.h"

namespace truss::net {
namespace {

using Words = std::vector<std::string_view>;

constexpr std::size_t kMaxNameServers = 3;
constexpr std::size_t kMaxSearchDomains = 256;
constexpr std::size_t kMaxDomainBytes = 253;
constexpr std::size_t kMaxLabelBytes = 63;
constexpr std::size_t kMaxSettingsFileBytes = 64u << 20;
constexpr std::string_view kBlanks = " \t\r";

/// Removes the text up to the first of `separators` from `text`, and returns it.
std::string_view cut_at(std::string_view& text, std::string_view separators) {
  const std::string_view first = text.substr(0, text.find_first_of(separators));
  text.remove_prefix(std::min(first.size() + 1, text.size()));
  return first;
}

/// Calls `visit` with the words of each line that has any before its comment.
template <class Visit>
void for_each_setting(std::string_view text, std::string_view separators, Visit visit) {
  Words words;
  while (!text.empty()) {
    std::string_view line = cut_at(text, "\n");
    line = cut_at(line, "#");
    words.clear();
    while (!line.empty()) {
      if (const auto word = cut_at(line, separators); !word.empty()) words.push_back(word);
    }
    if (!words.empty()) visit(words);
  }
}

/// Returns the canonical spelling of an IP address. An IPv6 address keeps its zone.
std::optional<std::string> canonical_ip(std::string_view text) {
  const int family = text.find(':') == std::string_view::npos ? AF_INET : AF_INET6;
  const std::string bare(text.substr(0, family == AF_INET6 ? text.find('%') : text.size()));
  in6_addr address{};
  std::array<char, INET6_ADDRSTRLEN> spelled{};
  if (::inet_pton(family, bare.c_str(), &address) != 1) return std::nullopt;
  ::inet_ntop(family, &address, spelled.data(), spelled.size());
  return spelled.data() + std::string(text.substr(bare.size()));
}

/// Parses an option's value and clamps it to [least, most]. Text that is not a number gives
/// `least`.
int option_number(std::string_view digits, int least, int most) {
  int number = 0;
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (parsed.ec == std::errc::result_out_of_range) number = most;
  return std::clamp(number, least, most);
}

/// The upper limits are those of resolv.conf(5).
void set_dns_option(DnsSettings& settings, std::string_view option) {
  const std::string_view name = cut_at(option, ":");
  if (name == "ndots") settings.ndots = option_number(option, 0, 15);
  if (name == "attempts") settings.attempts = option_number(option, 1, 5);
  if (name == "timeout") settings.timeout = std::chrono::seconds(option_number(option, 1, 30));
  if (name == "rotate") settings.rotate = true;
  if (name == "single-request" || name == "single-request-reopen") settings.single_request = true;
  if (name == "use-vc" || name == "usevc" || name == "tcp") settings.use_tcp = true;
}

void add_name_server(DnsSettings& settings, std::string_view word) {
  const auto address = canonical_ip(word);
  if (!address || settings.servers.size() == kMaxNameServers) return;
  const bool v6 = address->find(':') != std::string::npos;
  settings.servers.push_back((v6 ? "[" + *address + "]" : *address) + ":53");
}

void add_search_domain(DnsSettings& settings, std::string_view word) {
  if (unrooted(word).empty() || settings.search.size() == kMaxSearchDomains) return;
  settings.search.emplace_back(unrooted(word));
}

bool is_label_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_';
}

bool is_domain_name(std::string_view name) {
  if (name.empty() || name.size() > kMaxDomainBytes || name.ends_with('.')) return false;
  while (!name.empty()) {
    const std::string_view label = cut_at(name, ".");
    if (label.empty() || label.size() > kMaxLabelBytes) return false;
    if (!std::all_of(label.begin(), label.end(), is_label_character)) return false;
  }
  return true;
}

/// A trailing dot makes a difference only for a name with a single label.
bool is_same_host_name(std::string_view a, std::string_view b) {
  if (unrooted(a).find('.') != std::string_view::npos) {
    a = unrooted(a);
    b = unrooted(b);
  }
  return equals_ignoring_case(a, b);
}

std::string read_settings_file(const char* path) {
  std::string text;
  const int fd = ::open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return text;
  std::array<char, 4096> piece{};
  while (text.size() < kMaxSettingsFileBytes) {
    const ssize_t got = ::read(fd, piece.data(), piece.size());
    if (got <= 0) break;
    text.append(piece.data(), static_cast<std::size_t>(got));
  }
  ::close(fd);
  return text;
}

}  // namespace

std::string_view unrooted(std::string_view name) {
  return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
}

DnsSettings parse_resolv_conf(std::string_view text, std::string_view host_name) {
  DnsSettings settings;
  bool root_domain = false;  // `domain .` disables the default search, but `search .` does not
  for_each_setting(text, kBlanks, [&](const Words& words) {
    const std::string_view keyword = words.front();
    if (keyword == "search" || (keyword == "domain" && words.size() > 1)) {
      settings.search.clear();
      root_domain = keyword == "domain" && words[1] == ".";
    }
    for (std::size_t i = 1; i < words.size(); ++i) {
      if (keyword == "options") set_dns_option(settings, words[i]);
      if (keyword == "nameserver" && i == 1) add_name_server(settings, words[i]);
      if (keyword == "search" || (keyword == "domain" && i == 1))
        add_search_domain(settings, words[i]);
    }
  });
  if (settings.servers.empty()) settings.servers = {"127.0.0.1:53", "[::1]:53"};
  cut_at(host_name, ".");  // Only the host's domain remains.
  if (settings.search.empty() && !root_domain) add_search_domain(settings, host_name);
  return settings;
}

std::vector<std::string> names_to_query(const DnsSettings& settings, std::string_view name) {
  if (!is_domain_name(unrooted(name))) return {};
  if (name.ends_with('.')) return {std::string(unrooted(name))};
  std::vector<std::string> names;
  for (const std::string& domain : settings.search) {
    std::string qualified = std::string(name) + "." + domain;
    if (is_domain_name(qualified)) names.push_back(std::move(qualified));
  }
  const bool as_given_first = std::count(name.begin(), name.end(), '.') >= settings.ndots;
  names.emplace(as_given_first ? names.begin() : names.end(), name);
  return names;
}

/// Criteria in brackets are ignored. If `dns` is absent, a source such as `resolve` stands for it.
std::vector<NameSource> parse_nsswitch_conf(std::string_view text) {
  Words listed;
  for_each_setting(text, " \t\r:", [&](const Words& words) {
    if (words.front() == "hosts") listed.insert(listed.end(), words.begin() + 1, words.end());
  });
  const bool names_dns = std::count(listed.begin(), listed.end(), "dns") > 0;
  std::vector<NameSource> sources;
  for (const std::string_view word : listed) {
    if (word.find_first_of("[=]") != std::string_view::npos) continue;
    if (word != "files" && word != "dns" && names_dns) continue;
    const NameSource source = word == "files" ? NameSource::kHostsFile : NameSource::kDns;
    if (std::count(sources.begin(), sources.end(), source) == 0) sources.push_back(source);
  }
  if (sources.empty()) return {NameSource::kHostsFile, NameSource::kDns};
  return sources;
}

std::vector<std::string> addresses_in_hosts(std::string_view text, std::string_view name) {
  std::vector<std::string> addresses;
  const auto matches = [name](std::string_view word) { return is_same_host_name(name, word); };
  for_each_setting(text, kBlanks, [&](const Words& words) {
    if (std::none_of(words.begin() + 1, words.end(), matches)) return;
    if (auto address = canonical_ip(words.front())) addresses.push_back(*std::move(address));
  });
  return addresses;
}

std::vector<std::string> names_in_hosts(std::string_view text, std::string_view address) {
  std::vector<std::string> names;
  const auto wanted = canonical_ip(address);
  for_each_setting(text, kBlanks, [&](const Words& words) {
    if (!wanted || canonical_ip(words.front()) != wanted) return;
    for (std::size_t i = 1; i < words.size(); ++i) names.emplace_back(unrooted(words[i]));
  });
  return names;
}

NameSettings read_name_settings() {
  std::array<char, 256> host_name{};
  (void)::gethostname(host_name.data(), host_name.size() - 1);
  return {parse_resolv_conf(read_settings_file("/etc/resolv.conf"), host_name.data()),
          parse_nsswitch_conf(read_settings_file("/etc/nsswitch.conf")),
          read_settings_file("/etc/hosts")};
}

}  // namespace truss::net
