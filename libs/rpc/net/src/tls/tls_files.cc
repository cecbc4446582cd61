#include "tls/tls_files.h"

#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "tls/certificate.h"
#include "truss/common/pem.h"
#include "truss/common/text_file.h"
#include "truss/net/tls.h"

namespace truss::net {
namespace {

using RevocationList = OpensslPtr<X509_CRL, X509_CRL_free>;

constexpr std::uint64_t kMaxPemBytes = 16u << 20;

/// Decodes the object at the start of `der` with one of OpenSSL's d2i functions, and removes it.
/// Returns null and leaves `der` unchanged if there is no such object.
template <class T>
T* take_der(T* (*d2i)(T**, const unsigned char**, long), std::string_view& der) {
  const auto* const start = reinterpret_cast<const unsigned char*>(der.data());
  const unsigned char* end = start;
  ERR_clear_error();
  T* const object = d2i(nullptr, &end, static_cast<long>(der.size()));
  if (object != nullptr) der.remove_prefix(static_cast<std::size_t>(end - start));
  return object;
}

bool is_certificate(const PemBlock& block) {
  return block.label == "CERTIFICATE" || block.label == "X509 CERTIFICATE";
}

bool is_private_key(const PemBlock& block) {
  return block.label == "PRIVATE KEY" || block.label.ends_with(" PRIVATE KEY");
}

std::string openssl_reason() {
  const char* text = ERR_reason_error_string(ERR_peek_last_error());
  return text != nullptr ? text : "unknown error";
}

Unexpected bad(const std::string& path, const std::string& why) {
  return fail(Code::kInvalidArgument, path + ": " + why);
}

/// Explains why `text` contains no PEM block of the `expected` type.
std::string explain_missing_pem(const std::string& text, const PemFile& pem, const char* expected) {
  if (text.find_first_not_of(" \t\r\n") == text.npos) return "the file is empty";
  if (const auto plain = plain_text(text); !plain && pem.blocks.empty()) {
    return std::string("expected a ") + expected + " in PEM format, but " + plain.error().message;
  }
  if (text.find(" -----BEGIN ") != text.npos && pem.blocks.empty()) {
    return "the PEM lines are indented; remove the leading whitespace";
  }
  if (!pem.skipped.empty()) return pem.skipped;
  if (pem.blocks.empty()) return std::string("the file contains no ") + expected + " in PEM format";
  return "the file contains a " + pem.blocks.front().label.substr(0, 64) + " block instead of a " +
         expected;
}

enum class Labels : std::uint8_t { kCertificateOnly, kAny };

/// `go_words` is Go's error text for a file without certificates, which precedes the explanation.
Result<std::vector<Certificate>> certificates_in(const std::string& text, const std::string& path,
                                                 const std::string& go_words, Labels labels) {
  const PemFile pem = decode_pem(text);
  std::vector<Certificate> out;
  for (const PemBlock& block : pem.blocks) {
    const bool labelled = is_certificate(block);
    if (!labelled && labels == Labels::kCertificateOnly) continue;
    std::string_view der = block.bytes;
    Certificate next(take_der(d2i_X509, der));
    if (next == nullptr && labelled) {
      return bad(path, "certificate " + std::to_string(out.size() + 1) +
                           " cannot be decoded: " + openssl_reason());
    }
    // A block with another label is used only if nothing follows the certificate. In a TRUSTED
    // CERTIFICATE block, such trailing data can forbid trusting it.
    if (next != nullptr && (labelled || der.empty())) out.push_back(std::move(next));
  }
  ERR_clear_error();
  if (!out.empty()) return out;
  return bad(path, go_words + explain_missing_pem(text, pem, "certificate"));
}

/// Adds the serial numbers of the DER lists at the start of `der` to `serials`, and removes those
/// lists. Returns whether there was one.
bool take_revocation_lists(std::string_view& der, std::set<std::string>& serials) {
  bool found = false;
  while (const RevocationList list{take_der(d2i_X509_CRL, der)}) {
    found = true;
    STACK_OF(X509_REVOKED)* const all = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(all); ++i) {
      const auto serial = serial_of(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(all, i)));
      // etcd ignores the sign of a serial number.
      serials.insert(serial.substr(serial.starts_with('-') ? 1 : 0));
    }
  }
  ERR_clear_error();
  return found;
}

/// Reads a file. Errors are worded as by Go's os.ReadFile: `open ca.pem: no such file or
/// directory`.
Result<std::string> read_text(FileSystem& files, const std::string& path) {
  if (path.empty()) return std::string();
  auto text = read_file(files, path, kMaxPemBytes);
  if (text || text.error().sys_errno == 0) return text;
  Error why = std::move(text).error();
  std::string reason = std::strerror(why.sys_errno);
  reason[0] = static_cast<char>(reason[0] | 0x20);  // lower case, as in Go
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

Result<std::vector<Certificate>> parse_certificates(const std::string& text,
                                                    const std::string& path,
                                                    const std::string& go_words) {
  return certificates_in(text, path, go_words, Labels::kCertificateOnly);
}

Result<std::vector<Certificate>> parse_authorities(const std::string& text,
                                                   const std::string& path) {
  return certificates_in(text, path, {}, Labels::kAny);
}

Result<PrivateKey> parse_private_key(const std::string& text, const std::string& path) {
  const PemFile pem = decode_pem(text);
  const auto block = std::ranges::find_if(pem.blocks, is_private_key);
  if (block == pem.blocks.end()) {
    return bad(path, "tls: failed to find any PEM data in key input: " +
                         explain_missing_pem(text, pem, "private key"));
  }
  std::string_view der = block->bytes;
  PrivateKey key(take_der(d2i_AutoPrivateKey, der));
  ERR_clear_error();
  if (key != nullptr) return key;
  return bad(path, std::string("tls: failed to parse private key: ") +
                       (text.find("ENCRYPTED") != text.npos
                            ? "the key is encrypted; save it without a password"
                            : "the key is not in PKCS #1, PKCS #8 or SEC 1 format"));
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

/// Reads any DER lists at the start of the file, and then the PEM blocks. Certificates and keys are
/// skipped, but any other unreadable part is an error.
Result<std::set<std::string>> parse_revoked(const std::string& text, const std::string& path) {
  const auto incomplete = [&](const std::string& why) {
    return bad(path, why + "; revocations could be missed, so correct or remove that part");
  };
  std::set<std::string> serials;
  std::string_view rest = text;
  bool found = take_revocation_lists(rest, serials);
  const PemFile pem = decode_pem(rest);
  for (const PemBlock& block : pem.blocks) {
    std::string_view der = block.bytes;
    if (take_revocation_lists(der, serials) && der.empty()) {
      found = true;
    } else if (!is_certificate(block) && !is_private_key(block)) {
      return incomplete("line " + std::to_string(block.line) + ": the " +
                        block.label.substr(0, 64) + " block is not a valid revocation list");
    }
  }
  if (!found) {
    return bad(path, "the file contains no certificate revocation list in DER or PEM format: " +
                         explain_missing_pem(text, pem, "revocation list"));
  }
  if (!pem.skipped.empty()) return incomplete(pem.skipped);
  return serials;
}

}  // namespace truss::net
