// Linked into every static program. It stops glibc and OpenSSL from assuming that the program runs
// on the distribution it was built on.
#include <nss.h>
#include <openssl/crypto.h>
#include <unistd.h>

#include <array>

namespace {

/// Disables the modules that nsswitch.conf and openssl.cnf may name. Those modules are built for
/// the host's shared libraries, and crash a static program that loads them.
[[gnu::constructor]] void load_no_modules() {
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "services", "protocols"}) {
    __nss_configure_lookup(database, "files");
  }
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace

/// Returns the path of the host's CA bundle, which OpenSSL uses unless SSL_CERT_FILE is set. The
/// linker substitutes this function for OpenSSL's, which knows only Debian's path.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
extern "C" const char* __wrap_X509_get_default_cert_file() {
  constexpr std::array kBundles = {
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
      "/etc/pki/tls/certs/ca-bundle.crt",                   // older Fedora and RHEL
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",                                  // Alpine
  };
  for (const char* path : kBundles) {
    if (::access(path, R_OK) == 0) return path;
  }
  return kBundles.front();
}
