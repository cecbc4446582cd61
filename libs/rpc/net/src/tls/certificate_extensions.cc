#include "tls/certificate_extensions.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <set>
#include <string>

#include "tls/certificate.h"
#include "tls/openssl_ptr.h"

/// OpenSSL decodes each extension, and a take_ function copies it into CertificateExtensions. An
/// extension is "unhandled" if Go ignores it or a part of it, which is an error only if it is
/// critical.
namespace truss::net {
namespace {

std::string identifier_bytes(const ASN1_OBJECT* identifier) {
  return {reinterpret_cast<const char*>(OBJ_get0_data(identifier)), OBJ_length(identifier)};
}

/// Leaves `count` unchanged if `number` is absent. Returns false if it is negative or too large.
bool take_count(const ASN1_INTEGER* number, std::int64_t& count) {
  return number == nullptr || (ASN1_INTEGER_get_int64(&count, number) == 1 && count >= 0);
}

/// Returns nullopt for the kinds of names that Go ignores, such as directory names.
std::optional<TypedName> typed_name_of(const GENERAL_NAME* name) {
  int type = 0;
  const void* const value = GENERAL_NAME_get0_value(name, &type);
  NameKind kind = NameKind::kDns;
  if (type == GEN_EMAIL) {
    kind = NameKind::kEmail;
  } else if (type == GEN_URI) {
    kind = NameKind::kUri;
  } else if (type == GEN_IPADD) {
    kind = NameKind::kAddress;
  } else if (type != GEN_DNS) {
    return std::nullopt;
  }
  const auto* const text = static_cast<const ASN1_STRING*>(value);
  return TypedName{kind, std::string(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                                     static_cast<std::size_t>(ASN1_STRING_length(text)))};
}

void free_policy_mappings(POLICY_MAPPINGS* all) {
  sk_POLICY_MAPPING_pop_free(all, POLICY_MAPPING_free);
}

enum class ExtensionStatus : std::uint8_t { kHandled, kUnhandled, kMalformed };

ExtensionStatus handled_if(bool well_formed) {
  return well_formed ? ExtensionStatus::kHandled : ExtensionStatus::kMalformed;
}

ExtensionStatus take_basic_constraints(const BASIC_CONSTRAINTS* value, CertificateExtensions& out) {
  out.is_ca = value->ca != 0;
  return handled_if(take_count(value->pathlen, out.max_intermediates));
}

/// As in Go, an empty key usage restricts nothing.
ExtensionStatus take_key_usage(const ASN1_BIT_STRING* bits, CertificateExtensions& out) {
  constexpr int kDefinedBits = 9;
  constexpr int kKeyCertSignBit = 5;
  bool empty = true;
  for (int i = 0; i < kDefinedBits; ++i) empty = empty && ASN1_BIT_STRING_get_bit(bits, i) == 0;
  out.usage_allows_signing = empty || ASN1_BIT_STRING_get_bit(bits, kKeyCertSignBit) != 0;
  return ExtensionStatus::kHandled;
}

ExtensionStatus take_extended_usage(const EXTENDED_KEY_USAGE* all, CertificateExtensions& out) {
  std::set<int> usages;
  for (int i = 0; i < sk_ASN1_OBJECT_num(all); ++i) {
    usages.insert(OBJ_obj2nid(sk_ASN1_OBJECT_value(all, i)));
  }
  const bool any = usages.empty() || usages.contains(NID_anyExtendedKeyUsage);
  out.usage_allows_clients = any || usages.contains(NID_client_auth);
  out.usage_allows_servers = any || usages.contains(NID_server_auth);
  return ExtensionStatus::kHandled;
}

ExtensionStatus take_alternative_names(const GENERAL_NAMES* all, CertificateExtensions& out) {
  for (int i = 0; i < sk_GENERAL_NAME_num(all); ++i) {
    auto name = typed_name_of(sk_GENERAL_NAME_value(all, i));
    if (name) out.names.push_back(*std::move(name));
  }
  return out.names.empty() ? ExtensionStatus::kUnhandled : ExtensionStatus::kHandled;
}

/// Returns the number of subtrees, including those of the kinds that are ignored.
std::size_t take_subtrees(const STACK_OF(GENERAL_SUBTREE) * all, std::vector<TypedName>& out) {
  const int count = std::max(sk_GENERAL_SUBTREE_num(all), 0);
  for (int i = 0; i < count; ++i) {
    auto name = typed_name_of(sk_GENERAL_SUBTREE_value(all, i)->base);
    if (name) out.push_back(*std::move(name));
  }
  return static_cast<std::size_t>(count);
}

ExtensionStatus take_name_constraints(const NAME_CONSTRAINTS* value, CertificateExtensions& out) {
  NameConstraints names;
  const std::size_t count = take_subtrees(value->permittedSubtrees, names.permitted) +
                            take_subtrees(value->excludedSubtrees, names.excluded);
  if (count == 0 || !std::ranges::all_of(names.permitted, is_valid_constraint) ||
      !std::ranges::all_of(names.excluded, is_valid_constraint)) {
    return ExtensionStatus::kMalformed;
  }
  const bool complete = count == names.permitted.size() + names.excluded.size();
  out.constraints = std::move(names);
  return complete ? ExtensionStatus::kHandled : ExtensionStatus::kUnhandled;
}

ExtensionStatus take_policies(const CERTIFICATEPOLICIES* all, CertificateExtensions& out) {
  for (int i = 0; i < sk_POLICYINFO_num(all); ++i) {
    const std::string policy = identifier_bytes(sk_POLICYINFO_value(all, i)->policyid);
    if (!out.policies.asserted.insert(policy).second) return ExtensionStatus::kMalformed;
  }
  return ExtensionStatus::kHandled;
}

ExtensionStatus take_policy_mappings(const POLICY_MAPPINGS* all, CertificateExtensions& out) {
  for (int i = 0; i < sk_POLICY_MAPPING_num(all); ++i) {
    const POLICY_MAPPING* const one = sk_POLICY_MAPPING_value(all, i);
    out.policies.mappings.emplace_back(identifier_bytes(one->issuerDomainPolicy),
                                       identifier_bytes(one->subjectDomainPolicy));
  }
  return ExtensionStatus::kHandled;
}

ExtensionStatus take_policy_limits(const POLICY_CONSTRAINTS* value, CertificateExtensions& out) {
  return handled_if(take_count(value->requireExplicitPolicy, out.policies.require_explicit) &&
                    take_count(value->inhibitPolicyMapping, out.policies.inhibit_mapping));
}

ExtensionStatus take_inhibit_any(const ASN1_INTEGER* value, CertificateExtensions& out) {
  return handled_if(take_count(value, out.policies.inhibit_any));
}

template <auto Free, class T>
ExtensionStatus decode_with(ExtensionStatus (*take)(const T*, CertificateExtensions&),
                            const X509& certificate, int nid, CertificateExtensions& out) {
  const OpensslPtr<T, Free> value(
      static_cast<T*>(X509_get_ext_d2i(&certificate, nid, nullptr, nullptr)));
  return value == nullptr ? ExtensionStatus::kMalformed : take(value.get(), out);
}

ExtensionStatus take_extension(const X509& from, int nid, CertificateExtensions& out) {
  switch (nid) {
    case NID_basic_constraints:
      return decode_with<BASIC_CONSTRAINTS_free>(take_basic_constraints, from, nid, out);
    case NID_key_usage:
      return decode_with<ASN1_BIT_STRING_free>(take_key_usage, from, nid, out);
    case NID_ext_key_usage:
      return decode_with<EXTENDED_KEY_USAGE_free>(take_extended_usage, from, nid, out);
    case NID_subject_alt_name:
      return decode_with<GENERAL_NAMES_free>(take_alternative_names, from, nid, out);
    case NID_name_constraints:
      return decode_with<NAME_CONSTRAINTS_free>(take_name_constraints, from, nid, out);
    case NID_certificate_policies:
      return decode_with<CERTIFICATEPOLICIES_free>(take_policies, from, nid, out);
    case NID_policy_mappings:
      return decode_with<free_policy_mappings>(take_policy_mappings, from, nid, out);
    case NID_policy_constraints:
      return decode_with<POLICY_CONSTRAINTS_free>(take_policy_limits, from, nid, out);
    case NID_inhibit_any_policy:
      return decode_with<ASN1_INTEGER_free>(take_inhibit_any, from, nid, out);
    case NID_crl_distribution_points:  // Go accepts it as critical, and fetches no list either.
      return ExtensionStatus::kHandled;
    default:
      return ExtensionStatus::kUnhandled;
  }
}

}  // namespace

std::optional<CertificateExtensions> decode_extensions(const X509& certificate) {
  CertificateExtensions out;
  out.policies.self_issued =
      same_name(X509_get_subject_name(&certificate), X509_get_issuer_name(&certificate));
  std::set<std::string> seen;
  for (int i = 0; i < X509_get_ext_count(&certificate); ++i) {
    auto* const extension = X509_get_ext(&certificate, i);
    const ASN1_OBJECT* const identifier = X509_EXTENSION_get_object(extension);
    if (!seen.insert(identifier_bytes(identifier)).second) return std::nullopt;
    const int nid = OBJ_obj2nid(identifier);
    const ExtensionStatus status = take_extension(certificate, nid, out);
    if (status == ExtensionStatus::kMalformed) return std::nullopt;
    if (status == ExtensionStatus::kUnhandled && X509_EXTENSION_get_critical(extension) != 0) {
      out.has_unhandled_critical = true;
    }
    const int size = ASN1_STRING_length(X509_EXTENSION_get_data(extension));
    out.total_bytes += static_cast<std::size_t>(size);
    if (nid == NID_name_constraints) out.constraint_bytes = static_cast<std::size_t>(size);
  }
  return out;
}

}  // namespace truss::net
