#include "tls/tls_words.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <string_view>

namespace truss::net {
namespace {

struct Alert {
  int number;
  std::string_view text;
};

constexpr Alert kAlerts[] = {{SSL_AD_UNEXPECTED_MESSAGE, "unexpected message"},
                             {SSL_AD_BAD_RECORD_MAC, "bad record MAC"},
                             {SSL_AD_RECORD_OVERFLOW, "record overflow"},
                             {SSL_AD_HANDSHAKE_FAILURE, "handshake failure"},
                             {SSL_AD_BAD_CERTIFICATE, "bad certificate"},
                             {SSL_AD_UNSUPPORTED_CERTIFICATE, "unsupported certificate"},
                             {SSL_AD_CERTIFICATE_REVOKED, "revoked certificate"},
                             {SSL_AD_CERTIFICATE_EXPIRED, "expired certificate"},
                             {SSL_AD_CERTIFICATE_UNKNOWN, "unknown certificate"},
                             {SSL_AD_ILLEGAL_PARAMETER, "illegal parameter"},
                             {SSL_AD_UNKNOWN_CA, "unknown certificate authority"},
                             {SSL_AD_ACCESS_DENIED, "access denied"},
                             {SSL_AD_DECODE_ERROR, "error decoding message"},
                             {SSL_AD_DECRYPT_ERROR, "error decrypting message"},
                             {SSL_AD_PROTOCOL_VERSION, "protocol version not supported"},
                             {SSL_AD_INSUFFICIENT_SECURITY, "insufficient security level"},
                             {SSL_AD_INTERNAL_ERROR, "internal error"},
                             {SSL_AD_USER_CANCELLED, "user canceled"},
                             {SSL_AD_MISSING_EXTENSION, "missing extension"},
                             {SSL_AD_UNSUPPORTED_EXTENSION, "unsupported extension"},
                             {SSL_AD_UNRECOGNIZED_NAME, "unrecognized name"},
                             {SSL_AD_CERTIFICATE_REQUIRED, "certificate required"},
                             {SSL_AD_NO_APPLICATION_PROTOCOL, "no application protocol"}};

std::string alert_text(int number) {
  for (const Alert& alert : kAlerts) {
    if (alert.number == number) return std::string(alert.text);
  }
  return "alert(" + std::to_string(number) + ")";
}

}  // namespace

std::string go_handshake_error(unsigned long openssl_error) {
  const int reason = ERR_GET_REASON(openssl_error);
  if (ERR_GET_LIB(openssl_error) == ERR_LIB_SSL && reason >= SSL_AD_REASON_OFFSET) {
    return "remote error: tls: " + alert_text(reason - SSL_AD_REASON_OFFSET);
  }
  switch (reason) {
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return "tls: first record does not look like a TLS handshake";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "tls: client didn't provide a certificate";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
      return "tls: client offered only unsupported versions";
    case SSL_R_NO_SHARED_CIPHER:
      return "tls: no cipher suite supported by both client and server";
    default:
      break;
  }
  const char* const text = ERR_reason_error_string(openssl_error);
  return std::string("tls: ") + (text != nullptr ? text : "unknown error");
}

}  // namespace truss::net
