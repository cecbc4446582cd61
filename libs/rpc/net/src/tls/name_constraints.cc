#include "tls/name_constraints.h"

#include <absl/strings/ascii.h>
#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <bit>
#include <optional>
#include <string_view>

#include "truss/common/spelling.h"

/// Matches names against the name constraints of RFC 5280, with the rules of Go's crypto/x509. DNS
/// names, email addresses and URIs are reduced to a DomainName and compared by suffix. IP addresses
/// are compared with ranges, each of which is an address followed by a mask.
namespace truss::net {
namespace {

bool has_only_alphanumerics_or(std::string_view punctuation, std::string_view text) {
  return std::ranges::all_of(text, [&](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || punctuation.find(c) != text.npos;
  });
}

bool is_ip_literal(std::string_view text) {
  const std::string terminated(text);
  std::array<char, 16> ignored{};
  return ::inet_pton(AF_INET, terminated.c_str(), ignored.data()) == 1 ||
         ::inet_pton(AF_INET6, terminated.c_str(), ignored.data()) == 1;
}

/// A domain is empty, or consists of non-empty labels of visible ASCII characters.
bool is_well_formed_domain(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 127; }) &&
         !text.starts_with('.') && !text.ends_with('.') && text.find("..") == text.npos;
}

bool is_domain_constraint(std::string_view text) {
  return text != "." && is_well_formed_domain(text.substr(text.starts_with('.') ? 1 : 0));
}

/// The parts of a name that constraints are compared with. Only an email address has a mailbox.
struct DomainName {
  std::string_view mailbox;
  std::string_view domain;
  std::optional<std::string_view> wildcard_parent = {};  ///< `.example` for `*.example`
};

/// Quoted and escaped mailboxes are treated as malformed, so that each has only one spelling.
std::optional<DomainName> split_email_address(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at == 0 || at == text.npos) return std::nullopt;
  const DomainName name{text.substr(0, at), text.substr(at + 1)};
  const bool valid = has_only_alphanumerics_or("!#$%&'*+-/=?^_`{|}~.", name.mailbox) &&
                     is_well_formed_domain(name.mailbox) && is_well_formed_domain(name.domain);
  return valid ? std::optional(name) : std::nullopt;
}

bool has_valid_uri_characters(std::string_view uri) {
  const auto is_hex = [&](std::size_t i) {
    return i < uri.size() && absl::ascii_isxdigit(static_cast<unsigned char>(uri[i]));
  };
  for (std::size_t i = 0; i < uri.size(); ++i) {
    if (!absl::ascii_isprint(static_cast<unsigned char>(uri[i]))) return false;
    if (uri[i] == '%' && !(is_hex(i + 1) && is_hex(i + 2))) return false;
  }
  return true;
}

/// Returns the host of `scheme://[user@]host[:port][/path]`, unless it is empty or an IP address.
std::optional<std::string_view> dns_host_of_uri(std::string_view uri) {
  const std::size_t scheme_end = uri.find("://");
  if (scheme_end == uri.npos || !has_valid_uri_characters(uri) ||
      !absl::ascii_isalpha(static_cast<unsigned char>(uri.front())) ||
      !has_only_alphanumerics_or("+-.", uri.substr(0, scheme_end))) {
    return std::nullopt;
  }
  std::string_view host = uri.substr(scheme_end + 3);
  host = host.substr(0, host.find_first_of("/?#"));
  if (const std::size_t at = host.rfind('@'); at != host.npos) {
    if (!has_only_alphanumerics_or("-._~!$&'()*+,;=:%@", host.substr(0, at))) return std::nullopt;
    host.remove_prefix(at + 1);
  }
  if (const std::size_t colon = host.find(':'); colon != host.npos) {
    if (host.find_first_not_of("0123456789", colon + 1) != host.npos) return std::nullopt;
    host = host.substr(0, colon);
  }
  const bool valid =
      !host.empty() && has_only_alphanumerics_or("-._~!$&'()*+,;=", host) && !is_ip_literal(host);
  return valid ? std::optional(host) : std::nullopt;
}

std::optional<DomainName> domain_name_of(const TypedName& name) {
  std::optional<DomainName> out;
  if (name.kind == NameKind::kEmail) {
    out = split_email_address(name.text);
  } else if (name.kind == NameKind::kDns) {
    out = DomainName{{}, name.text};
  } else if (const auto host = dns_host_of_uri(name.text)) {
    out = DomainName{{}, *host};
  }
  if (!out || !is_well_formed_domain(out->domain)) return std::nullopt;
  if (const std::size_t dot = out->domain.find('.');
      out->domain.starts_with('*') && dot != std::string_view::npos) {
    out->wildcard_parent = out->domain.substr(dot);
  }
  return out;
}

bool is_mailbox_constraint(const TypedName& constraint) {
  return constraint.kind == NameKind::kEmail && constraint.text.find('@') != std::string::npos;
}

/// `example` includes itself and its subdomains, `.example` only the subdomains, and the empty
/// constraint every domain.
bool includes_domain(const TypedName& constraint, const DomainName& name) {
  const std::string_view base = constraint.text;
  if (is_mailbox_constraint(constraint)) {
    const std::size_t at = base.find('@');
    return base.substr(0, at) == name.mailbox &&
           equals_ignoring_case(base.substr(at + 1), name.domain);
  }
  if (base.empty()) return true;
  if (base.size() > name.domain.size()) return false;
  const std::size_t start = name.domain.size() - base.size();
  return equals_ignoring_case(name.domain.substr(start), base) &&
         (start == 0 || base.front() == '.' || name.domain[start - 1] == '.');
}

/// A wildcard must be rejected if even one of the names that it stands for is excluded.
bool overlaps_domain(const TypedName& constraint, const DomainName& name) {
  if (includes_domain(constraint, name)) return true;
  if (!name.wildcard_parent || is_mailbox_constraint(constraint)) return false;
  const std::string_view base = constraint.text;
  const std::size_t dot = base.find('.');
  return dot != base.npos && equals_ignoring_case(base.substr(dot), *name.wildcard_parent);
}

/// Whether `mask` consists of ones followed by zeros.
bool is_prefix_mask(std::string_view mask) {
  const std::size_t partial = mask.find_first_not_of('\xff');
  if (partial == mask.npos) return true;
  const auto byte = static_cast<unsigned char>(mask[partial]);
  return std::countl_one(byte) == std::popcount(byte) &&
         mask.find_first_not_of('\0', partial + 1) == mask.npos;
}

bool range_includes(std::string_view range, std::string_view address) {
  if (range.size() != 2 * address.size()) return false;
  for (std::size_t i = 0; i < address.size(); ++i) {
    if (((address[i] ^ range[i]) & range[address.size() + i]) != 0) return false;
  }
  return true;
}

bool is_ipv4_mapped_address(std::string_view address) {
  return address.starts_with(std::string_view("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12));
}

/// Whether a permitted range contains `address`, or no range restricts addresses. Two further
/// conditions keep this from permitting an address that Go rejects:
/// - An IPv4-mapped address, such as `::ffff:10.0.0.1`, matches only a range that is also mapped.
/// - A range may have host bits in its base, as `10.0.0.5/8` does. Addresses below that base match
///   only if no other range of the same family starts earlier, that is, if the range is `lowest`.
bool is_address_permitted(const std::vector<TypedName>& permitted, std::string_view address) {
  bool restricted = false;
  std::optional<std::string_view> lowest;
  for (const TypedName& one : permitted) {
    if (one.kind != NameKind::kAddress) continue;
    restricted = true;
    const std::string_view range = one.text;
    if (range.size() == 2 * address.size() && (!lowest || range < *lowest)) lowest = range;
  }
  return !restricted || std::ranges::any_of(permitted, [&](const TypedName& one) {
    const std::string_view range = one.text;
    const std::string_view base = range.substr(0, address.size());
    return one.kind == NameKind::kAddress && range_includes(range, address) &&
           is_ipv4_mapped_address(base) == is_ipv4_mapped_address(address) &&
           (base <= address || range == lowest);
  });
}

bool is_address_allowed(const NameConstraints& constraints, std::string_view address) {
  const auto excludes = [&](const TypedName& one) {
    return one.kind == NameKind::kAddress && range_includes(one.text, address);
  };
  return (address.size() == 4 || address.size() == 16) &&
         std::ranges::none_of(constraints.excluded, excludes) &&
         is_address_permitted(constraints.permitted, address);
}

}  // namespace

bool is_valid_constraint(const TypedName& constraint) {
  const std::string_view text = constraint.text;
  if (constraint.kind == NameKind::kAddress) {
    return (text.size() == 8 || text.size() == 32) && is_prefix_mask(text.substr(text.size() / 2));
  }
  if (is_mailbox_constraint(constraint)) return split_email_address(text).has_value();
  return is_domain_constraint(text) && !(constraint.kind == NameKind::kUri && is_ip_literal(text));
}

bool is_name_allowed(const NameConstraints& constraints, const TypedName& name) {
  if (name.kind == NameKind::kAddress) return is_address_allowed(constraints, name.text);
  const std::optional<DomainName> parts = domain_name_of(name);
  if (!parts) return false;
  const auto applies = [&](const TypedName& one) { return one.kind == name.kind; };
  const auto permits = [&](const TypedName& one) {
    return applies(one) && includes_domain(one, *parts);
  };
  const auto excludes = [&](const TypedName& one) {
    return applies(one) && overlaps_domain(one, *parts);
  };
  return std::ranges::none_of(constraints.excluded, excludes) &&
         (std::ranges::none_of(constraints.permitted, applies) ||
          std::ranges::any_of(constraints.permitted, permits));
}

}  // namespace truss::net
