#include "truss/net/certificate_subject.h"

#include <openssl/x509v3.h>

#include "tls/certificate.h"
#include "tls/tls_files.h"

namespace truss::net {

Result<std::string> certificate_common_name(const std::string& pem, const std::string& path) {
  TRUSS_ASSIGN(const auto chain, parse_certificates(pem, path));
  return common_name_of(*chain.front());
}

std::string weak_signature_digest(const std::string& pem) {
  constexpr int kLeastSecurityBits = 80;
  const auto chain = parse_certificates(pem, "");
  if (!chain) return {};
  for (const Certificate& one : *chain) {
    if ((X509_get_extension_flags(one.get()) & EXFLAG_SS) != 0) continue;
    int digest = NID_undef;
    int bits = 0;
    const bool known = X509_get_signature_info(one.get(), &digest, nullptr, &bits, nullptr) == 1;
    if (known && bits < kLeastSecurityBits) return OBJ_nid2sn(digest);
  }
  return {};
}

}  // namespace truss::net
