#include "dns/lookup.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/udp.hpp>
#include <map>
#include <utility>
#include <vector>

#include "truss/net/resolver.h"

/// A lookup consults /etc/hosts before or after DNS, as /etc/nsswitch.conf says. `names_` holds the
/// candidates from the search list, which are tried in order until one has records. `questions_`
/// holds the queries for the first candidate, one for each record type.
namespace truss::net {
namespace {

/// How long IPv4 addresses wait for the IPv6 addresses. Some servers never answer those queries.
constexpr Duration kIpv6Timeout = std::chrono::seconds(1);

/// Returns the name under which DNS keeps the names of `address`, or "" if it is no IP address.
std::string reverse_lookup_name(const std::string& address) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::array<unsigned char, 16> bytes{};
  std::string name;
  if (::inet_pton(AF_INET, address.c_str(), bytes.data()) == 1) {
    for (std::size_t i = 4; i-- > 0;) name += std::to_string(bytes[i]) + ".";
    return name + "in-addr.arpa.";
  }
  if (::inet_pton(AF_INET6, address.c_str(), bytes.data()) != 1) return name;
  for (std::size_t i = bytes.size(); i-- > 0;) {
    name += {kHexDigits[bytes[i] & 15], '.', kHexDigits[bytes[i] >> 4], '.'};
  }
  return name + "ip6.arpa.";
}

/// Connecting a datagram socket only consults the routing table.
bool has_route_to(asio::io_context& context, const std::string& address) {
  constexpr std::uint16_t kDiscardPort = 9;
  std::error_code error;
  const asio::ip::udp::endpoint target(asio::ip::make_address(address, error), kDiscardPort);
  asio::basic_datagram_socket<asio::ip::udp, asio::io_context::executor_type> socket(context);
  if (!error) socket.connect(target, error);
  return !error;
}

/// Lower ranks come first: IPv6, then IPv4, then unique local IPv6, then addresses without a route.
int address_rank(asio::io_context& context, const std::string& address) {
  if (!has_route_to(context, address)) return 3;
  if (address.find(':') == std::string::npos) return 1;
  return address.starts_with("fc") || address.starts_with("fd") ? 2 : 0;
}

/// Sorts addresses by the main rules of RFC 6724: addresses without a route come last, and public
/// IPv6 addresses precede IPv4 addresses, which precede unique local IPv6 addresses. Sends nothing.
void sort_addresses(asio::io_context& context, std::vector<NameRecord>& addresses) {
  if (addresses.size() < 2) return;
  std::multimap<int, NameRecord> ranked;
  for (const NameRecord& address : addresses) {
    ranked.emplace(address_rank(context, address.host), address);
  }
  addresses.clear();
  for (auto& [rank, address] : ranked) addresses.push_back(std::move(address));
}

}  // namespace

Lookup::Lookup(DnsLoop& loop, LookupKind kind, std::string name, NameSettings settings)
    : loop_(loop), kind_(kind), name_(std::move(name)), settings_(std::move(settings)) {
  if (settings_.sources.front() == NameSource::kHostsFile) {
    if (auto records = search_hosts_file(); !records.empty()) {
      finish(std::move(records));
      return;
    }
  }
  if (kind_ == LookupKind::kServices ||
      std::ranges::count(settings_.sources, NameSource::kDns) > 0) {
    names_ = names_to_query(settings_.dns,
                            kind_ == LookupKind::kNames ? reverse_lookup_name(name_) : name_);
  }
}

std::vector<NameRecord> Lookup::search_hosts_file() const {
  std::vector<NameRecord> records;
  if (kind_ == LookupKind::kServices) return records;
  const auto search = kind_ == LookupKind::kAddresses ? addresses_in_hosts : names_in_hosts;
  for (std::string& found : search(settings_.hosts, name_)) records.push_back({std::move(found)});
  return records;
}

void Lookup::advance(MonoTime now) {
  if (answer_) return;
  for (; !names_.empty(); names_.erase(names_.begin())) {
    if (questions_.empty()) query_next_name();
    if (!advance_questions(now)) return;
    if (auto records = take_records(); !records.empty()) return finish(std::move(records));
  }
  const bool hosts_file_last = settings_.sources.back() == NameSource::kHostsFile;
  finish(hosts_file_last ? search_hosts_file() : std::vector<NameRecord>());
}

void Lookup::query_next_name() {
  const auto ask = [this](RecordType type) {
    questions_.emplace_back(loop_, settings_.dns, names_.front(), type);
  };
  if (kind_ == LookupKind::kNames) return ask(RecordType::kPtr);
  if (kind_ == LookupKind::kServices) return ask(RecordType::kSrv);
  ask(RecordType::kA);
  ask(RecordType::kAaaa);
}

/// Returns true when there is nothing more to wait for.
bool Lookup::advance_questions(MonoTime now) {
  for (DnsQuestion& question : questions_) {
    question.advance(now);
    if (!question.answer() && settings_.dns.single_request) break;
  }
  // For an address lookup, the first question is for IPv4 and the last one for IPv6.
  const auto& first = questions_.front().answer();
  if (!first) return false;
  if (*first) ipv6_deadline_ = std::min(ipv6_deadline_, now + kIpv6Timeout);
  return questions_.back().answer() || now >= ipv6_deadline_;
}

/// An error for the name as it was given takes precedence over one for a search domain.
std::vector<NameRecord> Lookup::take_records() {
  std::vector<NameRecord> records;
  for (const DnsQuestion& question : questions_) {
    const auto& answer = question.answer();
    if (answer && *answer) records.insert(records.end(), (*answer)->begin(), (*answer)->end());
  }
  if (records.empty() && (!error_ || names_.front() == name_)) {
    error_ = questions_.front().answer()->error();
  }
  questions_.clear();
  return records;
}

void Lookup::finish(std::vector<NameRecord> records) {
  if (kind_ == LookupKind::kAddresses) {
    // Resolve localhost even without /etc/hosts, so that the default URLs work (RFC 6761).
    if (records.empty() && unrooted(name_) == "localhost") records.push_back({"127.0.0.1"});
    sort_addresses(loop_.context, records);
  }
  if (records.empty()) {
    answer_.emplace(
        fail("lookup " + name_, error_.value_or(Error{Code::kNotFound, "no such host"})));
  } else {
    answer_.emplace(std::move(records));
  }
}

Duration Lookup::time_until_due(MonoTime now) const {
  Duration time = ipv6_deadline_ - now;
  for (const DnsQuestion& question : questions_)
    time = std::min(time, question.time_until_due(now));
  return time;
}

}  // namespace truss::net
