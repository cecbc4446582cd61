#include "tls/certificate.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <mutex>
#include <utility>
#include <vector>

#include "tls/openssl_ptr.h"
#include "truss/common/bytes.h"
#include "truss/common/format.h"
#include "truss/common/spelling.h"

namespace truss::net {
namespace {

/// OpenSSL decodes the extensions of a certificate on their first use, and publishes them through
/// an atomic flag that TSan cannot see. Handshake threads share the stored certificates, so they
/// pass through this lock before they read any extension.
void cache_extensions(X509& certificate) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  X509_get_extension_flags(&certificate);
}

/// Formats an IP address of 4 or 16 bytes. Returns "?" for any other size.
std::string address_text_of(const std::string& bytes) {
  std::array<char, INET6_ADDRSTRLEN> out{};
  const int family = bytes.size() == 4 ? AF_INET : AF_INET6;
  if (bytes.size() != 4 && bytes.size() != 16) return "?";
  return ::inet_ntop(family, bytes.data(), out.data(), out.size()) != nullptr ? out.data() : "?";
}

/// Returns the canonical form of an IP address, or an empty string if `text` is not one.
std::string address_of(const std::string& text) {
  std::array<char, 16> bytes{};
  if (::inet_pton(AF_INET, text.c_str(), bytes.data()) == 1) {
    return address_text_of({bytes.data(), 4});
  }
  if (::inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) {
    return address_text_of({bytes.data(), 16});
  }
  return {};
}

/// Quotes a name for an error message, unless it consists of visible ASCII characters.
std::string shown(const std::string& name) {
  const bool plain =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c < 127; });
  return plain ? name : truss::quoted(name);
}

std::string listed(const CertificateNames& names) {
  std::string out;
  for (const std::string& name : names.hosts) out += (out.empty() ? "" : ", ") + shown(name);
  for (const std::string& text : names.addresses) out += (out.empty() ? "" : ", ") + text;
  return out;
}

/// Formats a name as in `CN=etcd,O=example`. The result is empty for a certificate without a
/// subject.
std::string name_text(const X509_NAME* name) {
  const OpensslPtr<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253);
  char* text = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(out.get(), &text));
  return {text, size};
}

/// Returns the subject alternative names that have a text form, each with its GEN_ type.
std::vector<std::pair<int, std::string>> alternative_names(const X509& certificate) {
  const OpensslPtr<GENERAL_NAMES, GENERAL_NAMES_free> list(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::pair<int, std::string>> out;
  for (int i = 0; i < sk_GENERAL_NAME_num(list.get()); ++i) {
    int type = 0;
    const void* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(list.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD && type != GEN_URI && type != GEN_EMAIL) continue;
    const auto* text = static_cast<const ASN1_STRING*>(value);
    const std::string bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                            static_cast<std::size_t>(ASN1_STRING_length(text)));
    out.emplace_back(type, type == GEN_IPADD ? address_text_of(bytes) : bytes);
  }
  return out;
}

}  // namespace

std::string utc_text(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return "?";
  return format_utc(std::chrono::sys_seconds(std::chrono::seconds(::timegm(&parts))));
}

bool has_expired(const X509& certificate) {
  return ASN1_TIME_cmp_time_t(X509_get0_notAfter(&certificate), std::time(nullptr)) <= 0;
}

bool has_become_valid(const X509& certificate) {
  const int order = ASN1_TIME_cmp_time_t(X509_get0_notBefore(&certificate), std::time(nullptr));
  return order == -1 || order == 0;
}

bool same_name(const X509_NAME* a, const X509_NAME* b) {
  const auto encoding = [](const X509_NAME* name) -> std::string_view {
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    if (X509_NAME_get0_der(name, &bytes, &size) != 1) return {};
    return {reinterpret_cast<const char*>(bytes), size};
  };
  const std::string_view first = encoding(a);
  return !first.empty() && first == encoding(b);
}

bool same_key(const X509& a, const X509& b) {
  return ASN1_STRING_cmp(X509_get0_pubkey_bitstr(&a), X509_get0_pubkey_bitstr(&b)) == 0;
}

bool is_signed_by(X509& certificate, const X509& issuer) {
  EVP_PKEY* const key = X509_get0_pubkey(&issuer);
  return key != nullptr && X509_verify(&certificate, key) == 1;
}

std::vector<Certificate> stored_certificates(X509_STORE_CTX& context, const X509_NAME* subject) {
  STACK_OF(X509)* const similar = X509_STORE_CTX_get1_certs(&context, subject);
  std::vector<Certificate> out;
  for (int i = 0; i < sk_X509_num(similar); ++i) {
    Certificate one(sk_X509_value(similar, i));
    if (!same_name(X509_get_subject_name(one.get()), subject)) continue;
    cache_extensions(*one);
    out.push_back(std::move(one));
  }
  sk_X509_free(similar);
  return out;
}

CertificateNames names_of(const X509& certificate) {
  CertificateNames out;
  for (const auto& [type, text] : alternative_names(certificate)) {
    if (type == GEN_DNS) out.hosts.push_back(text);
    if (type == GEN_IPADD) out.addresses.push_back(text);
  }
  return out;
}

bool certificate_name_matches(std::string_view pattern, std::string_view host) {
  if (pattern.size() > 1 && pattern.ends_with('.')) return equals_ignoring_case(pattern, host);
  if (host.ends_with('.')) host.remove_suffix(1);
  if (host.empty()) return false;
  const std::size_t label = std::min(pattern.find('.'), pattern.size());
  if (pattern.substr(0, label) != "*") return equals_ignoring_case(pattern, host);
  const std::size_t host_label = std::min(host.find('.'), host.size());
  return host_label > 0 && equals_ignoring_case(pattern.substr(label), host.substr(host_label));
}

std::string host_error(const CertificateNames& names, const std::string& host) {
  const std::string address = address_of(host);
  const bool found =
      address.empty()
          ? std::any_of(names.hosts.begin(), names.hosts.end(),
                        [&](const auto& name) { return certificate_name_matches(name, host); })
          : std::find(names.addresses.begin(), names.addresses.end(), address) !=
                names.addresses.end();
  if (found) return {};
  const std::string valid_for = listed(names);
  if (valid_for.empty()) {
    return "its certificate lists no hosts as subject alternative names, so it is not valid for " +
           host;
  }
  return "its certificate is for " + valid_for + ", not for " + host;
}

std::string certificate_refusal(const X509& certificate,
                                const std::vector<std::string>& common_names,
                                const std::vector<std::string>& hosts) {
  const std::string own = common_name_of(certificate);
  if (!common_names.empty() &&
      std::find(common_names.begin(), common_names.end(), own) == common_names.end()) {
    return "its certificate has the common name " + truss::quoted(own) + ", which is not allowed";
  }
  const CertificateNames names = names_of(certificate);
  const bool welcome =
      hosts.empty() || std::any_of(hosts.begin(), hosts.end(), [&](const std::string& host) {
        return host_error(names, host).empty();
      });
  return welcome ? "" : "its certificate is for " + listed(names) + ", which is not allowed";
}

std::string common_name_of(const X509& certificate) {
  const X509_NAME* const subject = X509_get_subject_name(&certificate);
  int last = -1;
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;) last = i;
  if (last < 0) return {};
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
  if (size < 0) return {};
  std::string out(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return out;
}

std::string display_name_of(const X509& certificate) {
  if (std::string name = common_name_of(certificate); !name.empty()) return name;
  const auto names = alternative_names(certificate);
  return names.empty() ? std::string() : names.front().second;
}

std::string chain_error(int error, const X509& certificate) {
  const std::string subject = name_text(X509_get_subject_name(&certificate));
  const std::string whose =
      subject.empty() ? "its certificate " : "the certificate of " + subject + " ";
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return whose + "expired at " + utc_text(X509_get0_notAfter(&certificate));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return whose + "is not valid until " + utc_text(X509_get0_notBefore(&certificate));
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      return whose +
             "is signed by an untrusted CA: " + name_text(X509_get_issuer_name(&certificate));
    case X509_V_ERR_INVALID_PURPOSE:
      return whose +
             "has an extended key usage that does not allow this use (servers need serverAuth, and "
             "clients need clientAuth)";
    case X509_V_ERR_PERMITTED_VIOLATION:
      return whose + "has a subject alternative name that a CA's name constraints do not allow";
    case X509_V_ERR_NO_EXPLICIT_POLICY:
      return whose + "does not satisfy the certificate policies of its CAs";
    case X509_V_ERR_INVALID_EXTENSION:
      return whose + "has a malformed or repeated extension";
    case X509_V_ERR_EE_KEY_TOO_SMALL:
      return whose + "has a key that is too short";
    case X509_V_ERR_CERT_CHAIN_TOO_LONG:
      return whose + "and its CAs have too many names, constraints or policies to check";
    default:
      return whose + "was rejected: " + X509_verify_cert_error_string(error);
  }
}

}  // namespace truss::net
