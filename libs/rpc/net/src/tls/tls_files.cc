#include "tls/tls_files.h"

#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "truss/net/tls.h"

namespace truss::net {
namespace {

using PemReader = OpensslPtr<BIO, BIO_free_all>;

constexpr std::uint64_t kMaxPemBytes = 16u << 20;

PemReader pem_reader(const std::string& text) {
  return PemReader(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string openssl_reason() {
  const char* text = ERR_reason_error_string(ERR_peek_last_error());
  return text != nullptr ? text : "unknown error";
}

Unexpected bad(const std::string& path, const std::string& why) {
  return fail(Code::kInvalidArgument, path + ": " + why);
}

/// Explains why `text` contains no PEM block of the `expected` type.
std::string explain_missing_pem(const std::string& text, const char* expected) {
  if (text.find_first_not_of(" \t\r\n") == text.npos) return "the file is empty";
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return "the file is encoded as UTF-16; save it as ASCII or UTF-8";
  }
  const std::size_t label = text.find("-----BEGIN ");
  if (label == text.npos) return std::string("the file contains no ") + expected + " in PEM format";
  if (label > 0 && text[label - 1] != '\n')
    return "the PEM lines are indented; remove the leading whitespace";
  const std::size_t from = label + std::strlen("-----BEGIN ");
  const std::string kind = text.substr(from, std::min(text.find("-----", from), from + 64) - from);
  return "the file contains a " + kind + " block instead of a " + expected;
}

/// Reads a file. Errors are worded as by Go's os.ReadFile: `open ca.pem: no such file or
/// directory`.
Result<std::string> read_text(FileSystem& files, const std::string& path) {
  if (path.empty()) return std::string();
  auto text = read_file(files, path, kMaxPemBytes);
  if (text || text.error().sys_errno == 0) return text;
  Error why = std::move(text).error();
  std::string reason = std::strerror(why.sys_errno);
  reason[0] = static_cast<char>(reason[0] | 0x20);
  why.message = (why.sys_errno == EISDIR ? "read " : "open ") + path + ": " + reason;
  return Unexpected(std::move(why));
}

}  // namespace

Result<TlsFiles> TlsFiles::read(FileSystem& files, const TlsOptions& options) {
  TlsFiles out;
  TRUSS_ASSIGN(out.certificate, read_text(files, options.cert_file));
  TRUSS_ASSIGN(out.key, read_text(files, options.key_file));
  TRUSS_ASSIGN(out.authorities, read_text(files, options.ca_file));
  TRUSS_ASSIGN(out.revoked, read_text(files, options.crl_file));
  return out;
}

std::size_t TlsFiles::keep_authorities(const TlsFiles& former) {
  if (authorities.empty() || former.authorities.empty()) return 0;
  const auto current = parse_certificates(authorities, "");
  const auto previous = parse_certificates(former.authorities, "");
  if (!current || !previous) return 0;  // the error is reported when the certificates are loaded
  std::size_t kept = 0;
  const OpensslPtr<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
  for (const Certificate& one : *previous) {
    const bool known = std::any_of(current->begin(), current->end(), [&](const Certificate& other) {
      return X509_cmp(one.get(), other.get()) == 0;
    });
    if (known || X509_cmp_current_time(X509_get0_notAfter(one.get())) < 0) continue;
    PEM_write_bio_X509(out.get(), one.get());
    ++kept;
  }
  char* text = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(out.get(), &text));
  if (kept > 0) authorities.append("\n").append(text, size);
  return kept;
}

Result<std::vector<Certificate>> parse_certificates(const std::string& text,
                                                    const std::string& path,
                                                    const std::string& go_words) {
  const PemReader pem = pem_reader(text);
  std::vector<Certificate> out;
  ERR_clear_error();
  while (Certificate next{PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr)}) {
    out.push_back(std::move(next));
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    return bad(path, (out.empty() ? go_words : "") + "certificate " +
                         std::to_string(out.size() + 1) +
                         " cannot be decoded: " + openssl_reason());
  }
  if (!out.empty()) return out;
  return bad(path, go_words + explain_missing_pem(text, "certificate"));
}

Result<PrivateKey> parse_private_key(const std::string& text, const std::string& path) {
  const PemReader pem = pem_reader(text);
  const auto no_password = [](char*, int, int, void*) { return -1; };
  ERR_clear_error();
  PrivateKey key(PEM_read_bio_PrivateKey(pem.get(), nullptr, no_password, nullptr));
  if (key != nullptr) return key;
  if (text.find("ENCRYPTED") != text.npos) {
    return bad(
        path, "tls: failed to parse private key: the key is encrypted; save it without a password");
  }
  if (text.find("-----BEGIN ") != text.npos && text.find("-----END ") == text.npos) {
    return bad(path, "tls: failed to find any PEM data in key input: the file is truncated");
  }
  if (text.find("PRIVATE KEY-----") != text.npos) {
    return bad(path, "tls: failed to parse private key: " + openssl_reason());
  }
  return bad(path, "tls: failed to find any PEM data in key input: " +
                       explain_missing_pem(text, "private key"));
}

std::string serial_of(const ASN1_INTEGER* serial) {
  const OpensslPtr<BIGNUM, BN_free> number(ASN1_INTEGER_to_BN(serial, nullptr));
  if (number == nullptr) return {};
  const std::unique_ptr<char, void (*)(char*)> text(BN_bn2hex(number.get()),
                                                    [](char* p) { OPENSSL_free(p); });
  std::string out(text == nullptr ? "" : text.get());
  for (char& c : out) c = static_cast<char>(c >= 'A' && c <= 'F' ? c + 32 : c);
  return out;
}

Result<std::set<std::string>> parse_revoked(const std::string& text, const std::string& path) {
  const PemReader reader = pem_reader(text);
  const bool is_pem = text.find("-----BEGIN ") != text.npos;
  ERR_clear_error();
  const OpensslPtr<X509_CRL, X509_CRL_free> list(
      is_pem ? PEM_read_bio_X509_CRL(reader.get(), nullptr, nullptr, nullptr)
             : d2i_X509_CRL_bio(reader.get(), nullptr));
  if (list == nullptr) {
    return bad(path, "the file contains no certificate revocation list in DER or PEM format");
  }
  std::set<std::string> out;
  STACK_OF(X509_REVOKED)* const all = X509_CRL_get_REVOKED(list.get());
  for (int i = 0; i < sk_X509_REVOKED_num(all); ++i) {
    out.insert(serial_of(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(all, i))));
  }
  return out;
}

}  // namespace truss::net
