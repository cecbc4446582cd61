#include "truss/net/self_signed.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <array>

#include "tls/certificate.h"
#include "tls/openssl_ptr.h"
#include "tls/tls_files.h"
#include "truss/common/check.h"
#include "truss/common/file_writes.h"
#include "truss/common/own_files.h"

namespace truss::net {
namespace {

constexpr int kDaysOfYear = 365;
constexpr int kSerialBits = 128;

bool is_ip(const std::string& host) {
  std::array<char, 16> ignored{};
  return ::inet_pton(AF_INET, host.c_str(), ignored.data()) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), ignored.data()) == 1;
}

void add_extension(X509* certificate, int kind, const std::string& value) {
  const OpensslPtr<X509_EXTENSION, X509_EXTENSION_free> made(
      X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str()));
  TRUSS_CHECK(made != nullptr && X509_add_ext(certificate, made.get(), -1) == 1, value);
}

void add_names(X509* certificate, const std::vector<std::string>& hosts) {
  const OpensslPtr<GENERAL_NAMES, GENERAL_NAMES_free> names(GENERAL_NAMES_new());
  for (const std::string& host : hosts) {
    if (host.empty()) continue;
    GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr,
                                                is_ip(host) ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
    if (name != nullptr) sk_GENERAL_NAME_push(names.get(), name);
  }
  if (sk_GENERAL_NAME_num(names.get()) == 0) return;
  X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT);
}

void set_serial(X509* certificate) {
  const OpensslPtr<BIGNUM, BN_free> number(BN_new());
  TRUSS_CHECK(BN_rand(number.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1);
  BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate));
}

Certificate make_certificate(EVP_PKEY* key, const std::vector<std::string>& hosts,
                             std::uint64_t years) {
  Certificate made(X509_new());
  X509* const it = made.get();
  X509_set_version(it, X509_VERSION_3);
  set_serial(it);
  X509_gmtime_adj(X509_getm_notBefore(it), 0);
  X509_time_adj_ex(X509_getm_notAfter(it), static_cast<int>(years) * kDaysOfYear, 0, nullptr);
  X509_set_pubkey(it, key);
  const OpensslPtr<X509_NAME, X509_NAME_free> name(X509_NAME_new());
  X509_NAME_add_entry_by_txt(name.get(), "O", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>("etcd"), -1, -1, 0);
  X509_set_subject_name(it, name.get());
  X509_set_issuer_name(it, name.get());
  add_extension(it, NID_key_usage, "critical,digitalSignature,keyEncipherment,cRLSign");
  add_extension(it, NID_ext_key_usage, "serverAuth");
  add_extension(it, NID_basic_constraints, "critical,CA:TRUE");
  add_names(it, hosts);
  TRUSS_CHECK(X509_sign(it, key, EVP_sha512()) > 0, "OpenSSL failed to sign the certificate");
  return made;
}

template <class Write>
std::string pem(Write write) {
  const OpensslPtr<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
  write(out.get());
  char* text = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(out.get(), &text));
  return {text, size};
}

/// Whether the subject and the issuer are both `O=etcd`, as in the certificates of --auto-tls.
bool is_generated(const X509* certificate) {
  const auto is_etcd = [](const X509_NAME* name) {
    char text[16];
    return X509_NAME_oneline(name, text, sizeof text) != nullptr &&
           std::string_view(text) == "/O=etcd";
  };
  return is_etcd(X509_get_subject_name(certificate)) && is_etcd(X509_get_issuer_name(certificate));
}

/// Whether the existing files are kept. An empty file, which etcd leaves after a power failure, and
/// an expired certificate that --auto-tls generated are replaced. An operator's files are kept.
bool is_reusable(FileSystem& files, const CertificateFiles& paths) {
  for (const std::string& path : {paths.certificate, paths.key}) {
    if (files.stat(path).value_or(FileInfo()).size == 0) return false;
  }
  const auto text = read_file(files, paths.certificate);
  if (!text) return true;  // the error is reported when the file is loaded
  const auto certificate = parse_certificates(*text, paths.certificate);
  return !certificate || !is_generated(certificate->front().get()) ||
         !has_expired(*certificate->front());
}

}  // namespace

TlsFiles self_signed(const std::vector<std::string>& hosts, std::uint64_t years) {
  const PrivateKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-521"));
  TRUSS_CHECK(key != nullptr, "OpenSSL failed to generate a private key");
  const Certificate certificate = make_certificate(key.get(), hosts, years);
  TlsFiles out;
  out.certificate = pem([&](BIO* to) { PEM_write_bio_X509(to, certificate.get()); });
  out.key = pem([&](BIO* to) {
    PEM_write_bio_PrivateKey_traditional(to, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  return out;
}

Result<CertificateFiles> self_signed_certificate(FileSystem& files, const std::string& directory,
                                                 const std::vector<std::string>& hosts,
                                                 std::uint64_t years) {
  CertificateFiles out{join_path(directory, "cert.pem"), join_path(directory, "key.pem")};
  if (is_reusable(files, out)) return out;
  TRUSS_TRY(make_dirs(files, directory));
  const TlsFiles made = self_signed(hosts, years);
  // The key is missing until the end, so that a crash never leaves a pair that does not match.
  if (exists(files, out.key)) {
    TRUSS_TRY(files.remove(out.key));
    TRUSS_TRY(files.sync_dir(directory));
  }
  TRUSS_TRY(replace_file(files, out.certificate, made.certificate, {.mode = 0644}));
  TRUSS_TRY(replace_file(files, out.key, made.key));
  out.made = true;
  return out;
}

}  // namespace truss::net
