// If the certificate does not list the peer's address, an Inquiry starts a reverse lookup of the
// address and a forward lookup of each DNS name that is not a wildcard. take() accepts the peer at
// the first result that matches, and rejects it when all lookups have ended without a match.

#include "truss/peer/address_check.h"

#include <algorithm>
#include <utility>

#include "truss/common/bytes.h"
#include "truss/common/join.h"

namespace truss::peer {
namespace {

constexpr Duration kCacheTtl = std::chrono::seconds(30);
constexpr std::size_t kMaxCacheEntries = 1000;

std::vector<std::string> hosts_in(const net::NameRecords& found) {
  std::vector<std::string> out;
  if (!found) return out;
  for (const net::NameRecord& record : *found) out.push_back(record.host);
  return out;
}

bool has(const std::vector<std::string>& all, const std::string& one) {
  return std::find(all.begin(), all.end(), one) != all.end();
}

/// Whether `name` matches `pattern`. `*.example` matches any name that ends in `.example`.
bool name_matches(const std::string& pattern, const std::string& name) {
  return pattern.starts_with("*.") ? name.ends_with(pattern.substr(1)) : name == pattern;
}

bool any_name_matches(const std::vector<std::string>& patterns,
                      const std::vector<std::string>& names) {
  return std::find_first_of(patterns.begin(), patterns.end(), names.begin(), names.end(),
                            name_matches) != patterns.end();
}

}  // namespace

/// The lookups for one connection. Accessed only on `loop_`.
struct AddressCheck::Inquiry {
  std::vector<std::string> hosts;
  std::string address;
  std::function<void(std::string error)> done;  ///< null once it has been called
  std::size_t open = 0;                         ///< lookups that have not returned yet
};

AddressCheck::AddressCheck(Runtime& runtime) : AddressCheck(runtime, NameLookups{}) {}

AddressCheck::AddressCheck(Runtime& runtime, NameLookups lookups)
    : clock_(runtime.clock()),
      lookups_(std::move(lookups)),
      loop_(runtime.make_executor("peer-hosts")) {}

AddressCheck::~AddressCheck() {
  loop_->stop();
  resolver_.stop();
}

void AddressCheck::check(const net::CertificateNames& names, const std::string& address,
                         std::function<void(std::string error)> done) {
  if (names.hosts.empty() && names.addresses.empty()) return done({});
  if (has(names.addresses, address)) return done({});
  if (names.hosts.empty()) {
    return done("x509: certificate is valid for " + join_words(names.addresses, ", ") + ", not " +
                address);
  }
  const auto inquiry = std::make_shared<Inquiry>(Inquiry{names.hosts, address, std::move(done)});
  loop_->post([this, inquiry] { begin(inquiry); });
}

void AddressCheck::begin(const std::shared_ptr<Inquiry>& inquiry) {
  const MonoTime now = clock_.now();
  std::erase_if(good_until_, [&](const auto& known) { return known.second <= now; });
  if (good_until_.contains({inquiry->address, inquiry->hosts})) return inquiry->done({});
  std::vector<std::string> exact_names = inquiry->hosts;
  std::erase_if(exact_names, [](const std::string& host) { return host.starts_with("*."); });
  inquiry->open = 1 + exact_names.size();
  look_up(inquiry, net::LookupKind::kNames, inquiry->address);
  for (const std::string& host : exact_names) look_up(inquiry, net::LookupKind::kAddresses, host);
}

void AddressCheck::look_up(const std::shared_ptr<Inquiry>& inquiry, net::LookupKind kind,
                           const std::string& name) {
  if (!inquiry->done) return;
  const auto& custom_lookup =
      kind == net::LookupKind::kNames ? lookups_.names_of : lookups_.addresses_of;
  if (custom_lookup) return take(*inquiry, kind, custom_lookup(name));
  resolver_.look_up(
      kind, name, net::kLookupLimit, [this, inquiry, kind](const net::NameRecords& found) {
        loop_->post(
            [this, inquiry, kind, hosts = hosts_in(found)] { take(*inquiry, kind, hosts); });
      });
}

/// Handles the result of one lookup.
void AddressCheck::take(Inquiry& inquiry, net::LookupKind kind,
                        const std::vector<std::string>& found) {
  const bool fits = kind == net::LookupKind::kNames ? any_name_matches(inquiry.hosts, found)
                                                    : has(found, inquiry.address);
  if (!inquiry.done || (!fits && --inquiry.open > 0)) return;
  const auto done = std::exchange(inquiry.done, nullptr);
  if (!fits) {
    return done("tls: " + truss::quoted(inquiry.address) + " does not match any of DNSNames [" +
                join_words(inquiry.hosts, " ", truss::quoted) + "]");
  }
  if (good_until_.size() < kMaxCacheEntries) {
    good_until_[{inquiry.address, inquiry.hosts}] = clock_.now() + kCacheTtl;
  }
  done({});
}

}  // namespace truss::peer
