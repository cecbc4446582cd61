#include "tls/chain_check.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "tls/certificate.h"
#include "tls/certificate_extensions.h"
#include "tls/openssl_ptr.h"

/// Verifies a certificate chain as Go does. PathSearch builds paths from the leaf to a trusted
/// certificate. It checks each issuer when it adds it, and then the usages, names and policies of
/// the complete path. Each check returns an X509_V_ERR_ code, or X509_V_OK if it passes.
namespace truss::net {
namespace {

/// Limits the work that an untrusted peer can cause, because each certificate that it presents may
/// be tried as the issuer of every other. Go has the same limit. It also bounds the recursion.
constexpr int kMaxIssuerAttempts = 100;
/// Limits the bytes that the checks of names and policies visit, summed over all paths.
constexpr std::uint64_t kMaxComparedBytes = 16u << 20;
/// Excludes MD5, SHA-1, and RSA keys below 1024 bits, as Go does.
constexpr int kMinSecurityBits = 80;

struct PathNode {
  X509* certificate;
  CertificateExtensions extensions;
};

/// Starts with the leaf. Each certificate is signed by the next.
using CertificatePath = std::vector<const PathNode*>;

/// An X509_V_ERR_ code, and the certificate to which it applies.
struct PathError {
  int error = X509_V_OK;
  X509* certificate = nullptr;
};

/// The parameters of an explicit curve could imitate a trusted key, so Go requires a named curve.
bool has_explicit_curve(const EVP_PKEY* key) {
  int is_explicit = 0;
  return EVP_PKEY_get_base_id(key) == EVP_PKEY_EC &&
         EVP_PKEY_get_int_param(key, OSSL_PKEY_PARAM_EC_DECODED_FROM_EXPLICIT_PARAMS,
                                &is_explicit) == 1 &&
         is_explicit != 0;
}

bool has_strong_signature(X509* certificate) {
  int bits = 0;
  return X509_get_signature_info(certificate, nullptr, nullptr, &bits, nullptr) == 1 &&
         bits >= kMinSecurityBits;
}

/// Checks what does not depend on the position of a certificate in the path.
int certificate_error(const PathNode& node) {
  if (node.extensions.has_unhandled_critical) return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
  if (!has_become_valid(*node.certificate)) return X509_V_ERR_CERT_NOT_YET_VALID;
  if (has_expired(*node.certificate)) return X509_V_ERR_CERT_HAS_EXPIRED;
  const EVP_PKEY* const key = X509_get0_pubkey(node.certificate);
  if (key == nullptr) return X509_V_ERR_UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY;
  if (EVP_PKEY_get_security_bits(key) < kMinSecurityBits) return X509_V_ERR_EE_KEY_TOO_SMALL;
  return has_explicit_curve(key) ? X509_V_ERR_EC_KEY_EXPLICIT_PARAMS : X509_V_OK;
}

/// Checks whether `issuer` may extend the path `below`.
int issuer_error(const PathNode& issuer, bool trusted, const CertificatePath& below) {
  // Certificates before version 3 cannot be marked as CAs, so only the CA file makes them one.
  const bool is_ca = X509_get_version(issuer.certificate) == X509_VERSION_3
                         ? issuer.extensions.is_ca.value_or(false)
                         : trusted && issuer.extensions.is_ca.value_or(true);
  if (!is_ca) return X509_V_ERR_INVALID_CA;
  if (!issuer.extensions.usage_allows_signing) return X509_V_ERR_KEYUSAGE_NO_CERTSIGN;
  if (const int error = certificate_error(issuer); error != X509_V_OK) return error;
  const bool too_long = std::cmp_greater(below.size() - 1, issuer.extensions.max_intermediates);
  return too_long ? X509_V_ERR_PATH_LENGTH_EXCEEDED : X509_V_OK;
}

PathError usage_error(const CertificatePath& path, std::uint32_t usage) {
  for (const PathNode* node : path) {
    const bool allowed = usage == XKU_SSL_CLIENT ? node->extensions.usage_allows_clients
                                                 : node->extensions.usage_allows_servers;
    if (!allowed) return {X509_V_ERR_INVALID_PURPOSE, node->certificate};
  }
  return {};
}

PathError name_error(const CertificatePath& path) {
  for (std::size_t ca = 1; ca < path.size(); ++ca) {
    const std::optional<NameConstraints>& constraints = path[ca]->extensions.constraints;
    if (!constraints) continue;
    const auto allowed = [&](const TypedName& name) { return is_name_allowed(*constraints, name); };
    for (std::size_t i = 0; i < ca; ++i) {
      if (std::ranges::all_of(path[i]->extensions.names, allowed)) continue;
      return {X509_V_ERR_PERMITTED_VIOLATION, path[i]->certificate};
    }
  }
  return {};
}

PathError policy_error(const CertificatePath& path) {
  std::vector<const CertificatePolicies*> downwards;
  for (std::size_t i = path.size() - 1; i > 0; --i) {
    downwards.push_back(&path[i - 1]->extensions.policies);
  }
  if (satisfies_policies(downwards)) return {};
  return {X509_V_ERR_NO_EXPLICIT_POLICY, path.front()->certificate};
}

/// Estimates the bytes that name_error() and policy_error() visit.
std::uint64_t compared_bytes(const CertificatePath& path) {
  std::uint64_t names_below = 0;
  std::uint64_t bytes = 0;
  for (const PathNode* node : path) {
    bytes += names_below * node->extensions.constraint_bytes;
    bytes += std::uint64_t{path.size()} * node->extensions.total_bytes;
    names_below += node->extensions.names.size();
  }
  return bytes;
}

/// Detects the cycle of CAs that have signed each other. It compares the subject, the key and the
/// alternative names, because a CA can reappear in a different certificate.
bool is_on_path(const PathNode& candidate, const CertificatePath& path) {
  return std::ranges::any_of(path, [&](const PathNode* node) {
    return same_name(X509_get_subject_name(node->certificate),
                     X509_get_subject_name(candidate.certificate)) &&
           same_key(*node->certificate, *candidate.certificate) &&
           node->extensions.names == candidate.extensions.names;
  });
}

/// Key identifiers only order the search, because renewing a CA can change them. The order is
/// Go's, so that both find the same paths within kMaxIssuerAttempts.
enum class KeyHint : std::uint8_t { kEqual, kOneMissing, kDifferent };
constexpr KeyHint kKeyHintOrder[] = {KeyHint::kEqual, KeyHint::kOneMissing, KeyHint::kDifferent};

KeyHint key_hint(X509* issuer, X509* certificate) {
  const ASN1_OCTET_STRING* const named = X509_get0_authority_key_id(certificate);
  const ASN1_OCTET_STRING* const own = X509_get0_subject_key_id(issuer);
  if ((named == nullptr) != (own == nullptr)) return KeyHint::kOneMissing;
  const bool equal = named == nullptr || ASN1_OCTET_STRING_cmp(named, own) == 0;
  return equal ? KeyHint::kEqual : KeyHint::kDifferent;
}

/// A depth-first search for a valid path from one leaf to a trusted certificate.
class PathSearch {
 public:
  PathSearch(X509_STORE_CTX& context, std::uint32_t usage) : context_(context), usage_(usage) {}

  /// Returns whether a valid path exists. If none does, error() is the most informative failure.
  bool run() {
    X509* const leaf = X509_STORE_CTX_get0_cert(&context_);
    if (!add_presented(leaf)) return false;
    STACK_OF(X509)* const others = X509_STORE_CTX_get0_untrusted(&context_);
    for (int i = 0; i < sk_X509_num(others); ++i) {
      X509* const one = sk_X509_value(others, i);
      if (one != leaf && !add_presented(one)) return false;
    }
    if (const int error = certificate_error(presented_.front()); error != X509_V_OK) {
      return reject(Progress::kCertificateChecked, {error, leaf});
    }
    path_.push_back(&presented_.front());
    for (const Certificate& one : trusted_with_subject(X509_get_subject_name(leaf))) {
      if (X509_cmp(one.get(), leaf) == 0) return accepts_path();
    }
    return extend();
  }

  int error() const { return error_; }
  const X509* culprit() const { return culprit_.get(); }

 private:
  /// How far a failed attempt came. The failure of the attempt that came farthest is reported.
  enum class Progress : std::uint8_t { kNone, kNoIssuer, kCertificateChecked, kPathComplete };

  /// Records a failure. Always returns false, so that callers can return its result.
  bool reject(Progress progress, PathError failure) {
    if (progress > progress_) {
      progress_ = progress;
      error_ = failure.error;
      X509_up_ref(failure.certificate);
      culprit_.reset(failure.certificate);
    }
    return false;
  }

  /// As in Go, a malformed certificate fails the handshake even if no path needs it.
  bool add_presented(X509* certificate) {
    auto extensions = decode_extensions(*certificate);
    if (!extensions) {
      return reject(Progress::kCertificateChecked, {X509_V_ERR_INVALID_EXTENSION, certificate});
    }
    presented_.push_back({certificate, *std::move(extensions)});
    return true;
  }

  /// The system's store can mark a certificate as distrusted.
  std::vector<Certificate> trusted_with_subject(const X509_NAME* subject) {
    const int purpose = usage_ == XKU_SSL_CLIENT ? X509_TRUST_SSL_CLIENT : X509_TRUST_SSL_SERVER;
    std::vector<Certificate> found = stored_certificates(context_, subject);
    std::erase_if(found, [&](const Certificate& one) {
      return X509_check_trust(one.get(), purpose, 0) == X509_TRUST_REJECTED;
    });
    return found;
  }

  /// Tries each possible issuer of the path's last certificate. Returns whether one leads to a
  /// valid path.
  bool extend() {
    X509* const last = path_.back()->certificate;
    return try_trusted_issuers(last) || try_presented_issuers(last) ||
           reject(Progress::kNoIssuer, {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, last});
  }

  bool try_trusted_issuers(X509* last) {
    const std::vector<Certificate> issuers = trusted_with_subject(X509_get_issuer_name(last));
    for (const KeyHint hint : kKeyHintOrder) {
      for (const Certificate& one : issuers) {
        if (key_hint(one.get(), last) != hint || --attempts_left_ < 0) continue;
        auto extensions = decode_extensions(*one);
        if (!extensions) {
          reject(Progress::kCertificateChecked, {X509_V_ERR_INVALID_EXTENSION, one.get()});
        } else if (try_issuer({one.get(), *std::move(extensions)}, true)) {
          return true;
        }
      }
    }
    return false;
  }

  bool try_presented_issuers(X509* last) {
    for (const KeyHint hint : kKeyHintOrder) {
      for (std::size_t i = 1; i < presented_.size() && attempts_left_ > 0; ++i) {
        X509* const one = presented_[i].certificate;
        if (!same_name(X509_get_subject_name(one), X509_get_issuer_name(last))) continue;
        if (key_hint(one, last) != hint) continue;
        --attempts_left_;
        if (try_issuer(presented_[i], false)) return true;
      }
    }
    return false;
  }

  bool try_issuer(const PathNode& issuer, bool trusted) {
    if (is_on_path(issuer, path_)) return false;
    X509* const last = path_.back()->certificate;
    if (!has_strong_signature(last)) {
      return reject(Progress::kCertificateChecked, {X509_V_ERR_CA_MD_TOO_WEAK, last});
    }
    if (!is_signed_by(*last, *issuer.certificate)) return false;
    if (const int error = issuer_error(issuer, trusted, path_); error != X509_V_OK) {
      return reject(Progress::kCertificateChecked, {error, issuer.certificate});
    }
    path_.push_back(&issuer);
    const bool found = trusted ? accepts_path() : extend();
    path_.pop_back();
    return found;
  }

  /// Runs the checks that need the complete path.
  bool accepts_path() {
    PathError result = usage_error(path_, usage_);
    if (result.error == X509_V_OK && (compared_ += compared_bytes(path_)) > kMaxComparedBytes) {
      result = {X509_V_ERR_CERT_CHAIN_TOO_LONG, path_.front()->certificate};
    }
    if (result.error == X509_V_OK) result = name_error(path_);
    if (result.error == X509_V_OK) result = policy_error(path_);
    return result.error == X509_V_OK || reject(Progress::kPathComplete, result);
  }

  X509_STORE_CTX& context_;
  const std::uint32_t usage_;
  std::vector<PathNode> presented_;  ///< starts with the leaf
  CertificatePath path_;
  int attempts_left_ = kMaxIssuerAttempts;
  std::uint64_t compared_ = 0;
  Progress progress_ = Progress::kNone;
  int error_ = X509_V_ERR_UNSPECIFIED;
  Certificate culprit_;
};

std::string go_time_error(const ASN1_TIME* bound, std::string_view relation) {
  const OpensslPtr<ASN1_TIME, ASN1_TIME_free> now(X509_gmtime_adj(nullptr, 0));
  return "x509: certificate has expired or is not yet valid: current time " + utc_text(now.get()) +
         " is " + std::string(relation) + " " + utc_text(bound);
}

std::string go_chain_error(int error, const X509* certificate) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return go_time_error(X509_get0_notAfter(certificate), "after");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return go_time_error(X509_get0_notBefore(certificate), "before");
    case X509_V_ERR_INVALID_PURPOSE:
      return "x509: certificate specifies an incompatible key usage";
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
      return "x509: too many intermediates for path length constraint";
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
      return "x509: unhandled critical extension";
    case X509_V_ERR_PERMITTED_VIOLATION:
      return "x509: a root or intermediate certificate is not authorized to sign for this name";
    case X509_V_ERR_NO_EXPLICIT_POLICY:
      return "x509: no valid chains built";
    case X509_V_ERR_INVALID_EXTENSION:
      return "x509: malformed extension";
    default:
      return "x509: certificate signed by unknown authority";
  }
}

/// Maps `error` to an OpenSSL error that causes the same TLS alert as Go sends.
int error_of_alert(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return X509_V_ERR_CERT_HAS_EXPIRED;
    case X509_V_ERR_INVALID_PURPOSE:
    case X509_V_ERR_PATH_LENGTH_EXCEEDED:
    case X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION:
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_NO_EXPLICIT_POLICY:
    case X509_V_ERR_INVALID_EXTENSION:
      return X509_V_ERR_CERT_REJECTED;
    default:
      return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
  }
}

}  // namespace

ChainError check_chain(X509_STORE_CTX& context, std::uint32_t usage) {
  // An error that a failed attempt leaves in OpenSSL's queue would fail the handshake later.
  ERR_set_mark();
  PathSearch search(context, usage);
  const bool valid = search.run();
  ERR_pop_to_mark();
  if (valid) return {};
  X509_STORE_CTX_set_error(&context, error_of_alert(search.error()));
  return {chain_error(search.error(), *search.culprit()),
          go_chain_error(search.error(), search.culprit())};
}

}  // namespace truss::net
