#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <string>

#include "tls/byte_stream.h"
#include "tls/openssl_ptr.h"
#include "tls/tls_lineage.h"
#include "truss/net/tls.h"

namespace truss::net {

/// TLS between a connection and the stream that carries its records.
///
/// Lives on: one net thread.
class TlsStream final : public ByteStream {
 public:
  /// The client's end. `host`: name or address without brackets that the server's certificate must
  /// be for, unless the context has one. `protocol`: the one offered (ALPN), `h2` or `http/1.1`.
  TlsStream(std::shared_ptr<const TlsContext> context, std::unique_ptr<ByteStream> below,
            const std::string& host, const std::string& protocol);
  /// The server's end. The context has a certificate.
  TlsStream(std::shared_ptr<const TlsContext> context, std::unique_ptr<ByteStream> below);
  ~TlsStream() override;

  /// The handshake. After it there is no certificate left to judge.
  IoOutcome open() override;
  IoOutcome read(std::span<char> into) override;
  IoOutcome write(ByteView bytes) override;
  bool has_more() const override { return more_; }
  std::size_t held_bytes() const override { return gathered_.size() - sent_; }
  void end_writing() override;
  std::string trouble() const override { return trouble_; }
  Rejection rejection() const override;
  std::optional<std::string> common_name() const override;
  std::string certificate_name() const override;
  void on_revoked(const std::function<void(const Rejection&)>& revoked) override;
  bool secure() const override { return true; }
  std::string_view protocol() const override;

  /// True if the other end's certificate is good; else trouble() says why not.
  bool judge(X509_STORE_CTX& presented);

 private:
  /// What OpenSSL reads from and writes to.
  struct Below {
    std::unique_ptr<ByteStream> stream;
    IoOutcome last{};
    bool drained = false;            ///< nothing is left to read in this turn
    std::string* gathers = nullptr;  ///< takes what is written, if set
  };
  static const BIO_METHOD* below_method();
  static int read_below(BIO* bio, char* into, int size);
  static int write_below(BIO* bio, const char* bytes, int size);

  void attach();
  bool refuse(X509_STORE_CTX& chain, int error, std::string trouble, const std::string& go_error);
  bool is_valid(X509_STORE_CTX& chain);
  bool is_welcome(X509_STORE_CTX& chain, const CurrentTrust& trust);
  IoOutcome outcome(int result);
  std::string go_error(int ssl_error) const;
  IoOutcome encrypt(ByteView bytes);
  IoOutcome send_gathered();
  IoOutcome hear_why(const IoOutcome& broken);
  std::string explain(int ssl_error) const;
  std::string explain_refusal(const char* reason) const;

  const std::shared_ptr<const TlsContext> context_;
  const std::string host_;
  Below below_;
  OpensslPtr<SSL, SSL_free> ssl_;
  std::string trouble_;
  Rejection rejection_;
  TlsLineage::Watch revocation_;  ///< registered while its function is set
  std::optional<IoOutcome> end_;  ///< of reading, once it is known
  std::string gathered_;          ///< records of one large write, of which the socket has taken
  std::size_t sent_ = 0;          ///< so many bytes
  bool more_ = false;
  bool open_ = false;
  bool asked_for_certificate_ = false;
};

/// For SSL_CTX_set_cert_verify_callback(): the connection's TlsStream judges.
int judge_peer_certificate(X509_STORE_CTX* chain, void*);

}  // namespace truss::net
