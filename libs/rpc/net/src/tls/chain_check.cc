#include "tls/chain_check.h"

#include <openssl/x509v3.h>

#include <ctime>
#include <string_view>

#include "tls/certificate.h"
#include "tls/openssl_ptr.h"

namespace truss::net {
namespace {

/// Each certificate that a stranger shows may be tried as the issuer of every other. Go stops after
/// 100 tries; OpenSSL makes a few of them twice.
constexpr int kMostSignatureChecks = 128;

/// Uses up one of the checks that check_chain() has left for `context`.
bool may_check_signature(X509_STORE_CTX* context) {
  int* const left = static_cast<int*>(X509_STORE_CTX_get_app_data(context));
  return left == nullptr || --*left >= 0;
}

std::string_view der_of(const X509_NAME* name) {
  const unsigned char* bytes = nullptr;
  std::size_t size = 0;
  if (X509_NAME_get0_der(name, &bytes, &size) != 1) return {};
  return {reinterpret_cast<const char*>(bytes), size};
}

void free_certificates(STACK_OF(X509) * all) { sk_X509_pop_free(all, X509_free); }

int has_signed(X509_STORE_CTX* context, X509* certificate, X509* issuer) {
  if (der_of(X509_get_issuer_name(certificate)) != der_of(X509_get_subject_name(issuer))) return 0;
  if (!may_check_signature(context)) return 0;
  EVP_PKEY* const key = X509_get0_pubkey(issuer);
  return key != nullptr && X509_verify(certificate, key) == 1 ? 1 : 0;
}

bool allows(X509* certificate, std::uint32_t usage) {
  if ((X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) == 0) return true;
  return (X509_get_extended_key_usage(certificate) & (usage | XKU_ANYEKU)) != 0;
}

/// Go takes an issuer of version 3 for an authority only if it says that it is one.
bool may_sign(X509* issuer) {
  return X509_get_version(issuer) != X509_VERSION_3 ||
         (X509_get_extension_flags(issuer) & EXFLAG_CA) != 0;
}

/// What OpenSSL leaves open: 0 or an error, which is set.
int check_uses(X509_STORE_CTX& context, std::uint32_t usage) {
  STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(&context);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509* const one = sk_X509_value(chain, i);
    int error = X509_V_OK;
    if (i > 0 && !may_sign(one)) error = X509_V_ERR_INVALID_CA;
    if (!allows(one, usage)) error = X509_V_ERR_INVALID_PURPOSE;
    if (error == X509_V_OK) continue;
    X509_STORE_CTX_set_current_cert(&context, one);
    X509_STORE_CTX_set_error(&context, error);
    return error;
  }
  return X509_V_OK;
}

/// 0, or the error of the chain from `first` to `anchor`, which `context` gets as well.
int check_up_to(X509* anchor, X509* first, X509_STORE_CTX& context) {
  const OpensslPtr<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  find_issuers_by_signature(store.get());
  X509_STORE_add_cert(store.get(), anchor);
  const OpensslPtr<X509_STORE_CTX, X509_STORE_CTX_free> part(X509_STORE_CTX_new());
  X509_STORE_CTX_init(part.get(), store.get(), first, X509_STORE_CTX_get0_untrusted(&context));
  X509_STORE_CTX_set_app_data(part.get(), X509_STORE_CTX_get_app_data(&context));
  X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(part.get()),
                         X509_STORE_CTX_get0_param(&context));
  if (X509_verify_cert(part.get()) == 1) return X509_V_OK;
  const int error = X509_STORE_CTX_get_error(part.get());
  X509_STORE_CTX_set_current_cert(&context, X509_STORE_CTX_get_current_cert(part.get()));
  X509_STORE_CTX_set_error(&context, error);
  return error;
}

/// What `issuer` asks of all whom it stands above: 0 or an error.
int check_bounds(X509* issuer, STACK_OF(X509) & below) {
  if (!may_sign(issuer)) return X509_V_ERR_INVALID_CA;
  if ((X509_get_key_usage(issuer) & KU_KEY_CERT_SIGN) == 0) return X509_V_ERR_KEYUSAGE_NO_CERTSIGN;
  const long most = X509_get_pathlen(issuer);
  if (most >= 0 && sk_X509_num(&below) - 1 > most) return X509_V_ERR_PATH_LENGTH_EXCEEDED;
  const OpensslPtr<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free> names(static_cast<NAME_CONSTRAINTS*>(
      X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)));
  for (int i = 0; names != nullptr && i < sk_X509_num(&below); ++i) {
    const int error = NAME_CONSTRAINTS_check(sk_X509_value(&below, i), names.get());
    if (error != X509_V_OK) return error;
  }
  return X509_V_OK;
}

/// OpenSSL takes who has its issuer's name, and doesn't say which key signed it, for signed by
/// itself, and stops there. Here the chain goes on to the authority of that name whose key did it.
bool ends_at_namesake(X509_STORE_CTX& context, std::uint32_t usage) {
  const int found = X509_STORE_CTX_get_error(&context);
  if (found != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT &&
      found != X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN) {
    return false;
  }
  STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(&context);
  X509* const last = sk_X509_value(chain, sk_X509_num(chain) - 1);
  const OpensslPtr<STACK_OF(X509), free_certificates> namesakes(
      X509_STORE_CTX_get1_certs(&context, X509_get_subject_name(last)));
  for (int i = 0; namesakes != nullptr && i < sk_X509_num(namesakes.get()); ++i) {
    X509* const issuer = sk_X509_value(namesakes.get(), i);
    if (has_signed(&context, last, issuer) == 0) continue;
    if (check_up_to(last, X509_STORE_CTX_get0_cert(&context), context) != X509_V_OK) return false;
    if (check_up_to(issuer, issuer, context) != X509_V_OK) return false;
    int error = check_bounds(issuer, *chain);
    if (!allows(issuer, usage)) error = X509_V_ERR_INVALID_PURPOSE;
    X509_STORE_CTX_set_error(&context, error);
    return error == X509_V_OK;
  }
  return false;
}

std::string go_time_trouble(const ASN1_TIME* bound, std::string_view relation) {
  const OpensslPtr<ASN1_TIME, ASN1_TIME_free> now(X509_gmtime_adj(nullptr, 0));
  return "x509: certificate has expired or is not yet valid: current time " + utc_text(now.get()) +
         " is " + std::string(relation) + " " + utc_text(bound);
}

std::string go_trouble(X509_STORE_CTX& context) {
  const X509* const certificate = X509_STORE_CTX_get_current_cert(&context);
  switch (X509_STORE_CTX_get_error(&context)) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return go_time_trouble(X509_get0_notAfter(certificate), "after");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return go_time_trouble(X509_get0_notBefore(certificate), "before");
    case X509_V_ERR_INVALID_PURPOSE:
      return "x509: certificate specifies an incompatible key usage";
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
      return "x509: too many intermediates for path length constraint";
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
      return "x509: unhandled critical extension";
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
      return "x509: a root or intermediate certificate is not authorized to sign for this name";
    default:
      return "x509: certificate signed by unknown authority";
  }
}

/// An error whose alert is the one that Go sends.
int error_of_alert(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return X509_V_ERR_CERT_HAS_EXPIRED;
    case X509_V_ERR_INVALID_PURPOSE:
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
      return X509_V_ERR_CERT_REJECTED;
    default:
      return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
  }
}

}  // namespace

void find_issuers_by_signature(X509_STORE* store) {
  X509_STORE_set_check_issued(store, has_signed);
}

ChainTrouble check_chain(X509_STORE_CTX& context, std::uint32_t usage) {
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(&context);
  X509_VERIFY_PARAM_set_purpose(rules, X509_PURPOSE_ANY);
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  int checks_left = kMostSignatureChecks;
  X509_STORE_CTX_set_app_data(&context, &checks_left);
  const bool is_whole = X509_verify_cert(&context) == 1 || ends_at_namesake(context, usage);
  X509_STORE_CTX_set_app_data(&context, nullptr);
  if (is_whole && check_uses(context, usage) == X509_V_OK) return {};
  ChainTrouble trouble{chain_trouble(context), go_trouble(context)};
  X509_STORE_CTX_set_error(&context, error_of_alert(X509_STORE_CTX_get_error(&context)));
  return trouble;
}

}  // namespace truss::net
