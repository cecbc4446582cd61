// Part of every static program: keeps the C library and OpenSSL from assuming that they run on the
// system that they were built for.
#include <nss.h>
#include <openssl/crypto.h>
#include <unistd.h>

#include <array>

namespace {

/// nsswitch.conf and openssl.cnf may name modules. Those belong to the system's own libraries, and
/// crash a static program that loads them.
[[gnu::constructor]] void load_no_modules() {
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "services", "protocols"}) {
    __nss_configure_lookup(database, "files");
  }
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace

/// The system's certificate authorities, unless SSL_CERT_FILE names others. The linker puts this in
/// place of OpenSSL's function, which knows Debian's path alone.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
extern "C" const char* __wrap_X509_get_default_cert_file() {
  constexpr std::array kBundles = {
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
      "/etc/pki/tls/certs/ca-bundle.crt",                   // older ones of these
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",                                  // Alpine
  };
  for (const char* path : kBundles) {
    if (::access(path, R_OK) == 0) return path;
  }
  return kBundles.front();
}
