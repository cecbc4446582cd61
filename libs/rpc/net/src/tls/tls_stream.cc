#include "tls/tls_stream.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <limits>
#include <utility>

#include "tls/certificate.h"
#include "tls/chain_check.h"
#include "tls/sent_chain.h"
#include "tls/tls_context.h"
#include "tls/tls_files.h"
#include "tls/tls_words.h"
#include "truss/common/check.h"

namespace truss::net {
namespace {

/// Bytes of one record, at most. Reading whole records leaves none behind in OpenSSL, of which the
/// socket would not tell.
constexpr std::size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
/// With less than this for what comes, the socket isn't asked for more: a record at hand, and as
/// much that may have come with it.
constexpr std::size_t kRoomToAsk = 3 * kRecordBytes;
/// Header, number and tag of one, at most.
constexpr std::size_t kRecordOverhead = 64;

bool is_address(const std::string& host) {
  std::array<char, 16> ignored{};
  return ::inet_pton(AF_INET, host.c_str(), ignored.data()) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), ignored.data()) == 1;
}

TlsStream& stream_of(SSL* ssl) { return *static_cast<TlsStream*>(SSL_get_ex_data(ssl, 0)); }

/// SSL_get_error() needs an empty error queue. Clearing visits every slot, even of an empty queue.
void clear_pending_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

/// What a BIO returns for it.
int settle(BIO* bio, const IoOutcome& how, int direction) {
  BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
  if (how.kind == IoOutcome::Kind::kDone) return static_cast<int>(how.bytes);
  if (how.kind == IoOutcome::Kind::kEnd) return 0;
  if (how.kind == IoOutcome::Kind::kWouldBlock) {
    BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
  }
  return -1;
}

bool is_trusted_ca(X509_STORE_CTX& chain, X509& certificate) {
  return std::ranges::any_of(
      stored_certificates(chain, X509_get_subject_name(&certificate)),
      [&](const Certificate& one) { return X509_cmp(one.get(), &certificate) == 0; });
}

/// Returns the serial numbers, without a sign, whose revocation excludes the other end. As in etcd,
/// every certificate that a client sends counts. A server is not told which CAs its client trusts,
/// so it cannot omit them, and they do not count.
std::vector<std::string> revocable_serials(X509_STORE_CTX& chain, bool is_of_client) {
  std::vector<std::string> serials;
  STACK_OF(X509)* const sent = X509_STORE_CTX_get0_untrusted(&chain);
  for (int i = 0; i < sk_X509_num(sent); ++i) {
    X509* const one = sk_X509_value(sent, i);
    if (!is_of_client && one != X509_STORE_CTX_get0_cert(&chain) && is_trusted_ca(chain, *one))
      continue;
    const std::string serial = serial_of(X509_get0_serialNumber(one));
    serials.push_back(serial.substr(serial.starts_with('-') ? 1 : 0));
  }
  return serials;
}

Rejection revocation_of(const std::string& serial) {
  return {"transport: certificate serial " + serial + " revoked",
          "its certificate " + serial + " is revoked"};
}

}  // namespace

int TlsStream::read_below(BIO* bio, char* into, int size) {
  Below& below = *static_cast<Below*>(BIO_get_data(bio));
  if (below.drained) {  // no need to ask the socket again
    below.last = {.kind = IoOutcome::Kind::kWouldBlock};
  } else {
    below.last = below.stream->read({into, static_cast<std::size_t>(size)});
    below.drained = below.last.kind == IoOutcome::Kind::kDone &&
                    below.last.bytes < static_cast<std::size_t>(size);
  }
  return settle(bio, below.last, BIO_FLAGS_READ);
}

int TlsStream::write_below(BIO* bio, const char* bytes, int size) {
  Below& below = *static_cast<Below*>(BIO_get_data(bio));
  if (below.gathers != nullptr) {
    below.gathers->append(bytes, static_cast<std::size_t>(size));
    return size;
  }
  below.last = below.stream->write({bytes, static_cast<std::size_t>(size)});
  return settle(bio, below.last, BIO_FLAGS_WRITE);
}

const BIO_METHOD* TlsStream::below_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "byte stream");
    TRUSS_CHECK(made != nullptr);
    BIO_meth_set_read(made, &TlsStream::read_below);
    BIO_meth_set_write(made, &TlsStream::write_below);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

TlsStream::TlsStream(std::shared_ptr<const TlsContext> context, std::unique_ptr<ByteStream> below,
                     const std::string& host, const std::string& protocol)
    : context_(std::move(context)),
      host_(context_->impl().server_name.empty() ? host : context_->impl().server_name),
      below_{std::move(below)},
      ssl_(SSL_new(context_->impl().ssl.get())) {
  attach();
  SSL* const ssl = ssl_.get();
  SSL_set_verify(ssl, context_->impl().skip_verify ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  if (std::string name = host_; !is_address(name)) {
    if (name.ends_with('.')) name.pop_back();  // RFC 6066 forbids the trailing dot.
    SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
  }
  const std::string offer = static_cast<char>(protocol.size()) + protocol;
  SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(offer.data()),
                      static_cast<unsigned>(offer.size()));
  const auto asked = [](SSL* connection, void*) {
    stream_of(connection).asked_for_certificate_ = true;
    add_needed_intermediates(connection);
    return 1;
  };
  SSL_set_cert_cb(ssl, asked, nullptr);
  SSL_set_connect_state(ssl);
}

TlsStream::TlsStream(std::shared_ptr<const TlsContext> context, std::unique_ptr<ByteStream> below)
    : context_(std::move(context)),
      below_{std::move(below)},
      ssl_(SSL_new(context_->impl().ssl.get())) {
  attach();
  const int demanded = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_set_verify(ssl_.get(), context_->impl().demand_certificate ? demanded : SSL_VERIFY_NONE,
                 nullptr);
  SSL_set_accept_state(ssl_.get());
}

void TlsStream::attach() {
  BIO* const bio = BIO_new(below_method());
  TRUSS_CHECK(ssl_ != nullptr && bio != nullptr, "OpenSSL failed to create a TLS connection");
  BIO_set_data(bio, &below_);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_ex_data(ssl_.get(), 0, this);
}

TlsStream::~TlsStream() {
  if (revocation_.revoked) context_->impl().lineage->unwatch(revocation_);
}

int judge_peer_certificate(X509_STORE_CTX* chain, void*) {
  auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  return stream_of(ssl).judge(*chain) ? 1 : 0;
}

/// Uses the newest CAs, because the files may have been reloaded since the handshake began.
bool TlsStream::judge(X509_STORE_CTX& presented) {
  if (context_->impl().skip_verify) return true;
  const CurrentTrust trust = context_->impl().lineage->current(context_);
  const OpensslPtr<X509_STORE_CTX, X509_STORE_CTX_free> chain(X509_STORE_CTX_new());
  const bool is_ready =
      chain != nullptr &&
      X509_STORE_CTX_init(chain.get(), SSL_CTX_get_cert_store(trust.context->impl().ssl.get()),
                          X509_STORE_CTX_get0_cert(&presented),
                          X509_STORE_CTX_get0_untrusted(&presented)) == 1;
  TRUSS_CHECK(is_ready, "OpenSSL failed to create a verification context");
  if (is_valid(*chain) && is_welcome(*chain, trust)) return true;
  X509_STORE_CTX_set_error(&presented, X509_STORE_CTX_get_error(chain.get()));
  return false;
}

bool TlsStream::is_valid(X509_STORE_CTX& chain) {
  const bool is_server = SSL_is_server(ssl_.get()) == 1;
  ChainError trouble = check_chain(chain, is_server ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
  if (!trouble.text.empty()) {
    return refuse(chain, X509_STORE_CTX_get_error(&chain), std::move(trouble.text),
                  "tls: failed to verify certificate: " + trouble.go);
  }
  if (!is_server) {  // clients have no host
    std::string wrong_host = host_error(names_of(*X509_STORE_CTX_get0_cert(&chain)), host_);
    if (!wrong_host.empty()) {
      return refuse(chain, X509_V_ERR_HOSTNAME_MISMATCH, std::move(wrong_host), {});
    }
  }
  return true;
}

/// What etcd asks of a certificate beyond its being good.
bool TlsStream::is_welcome(X509_STORE_CTX& chain, const CurrentTrust& trust) {
  const TlsContext::Impl& rules = trust.context->impl();
  const X509& shown = *X509_STORE_CTX_get0_cert(&chain);
  if (std::string why = certificate_refusal(shown, rules.allowed_common_names, rules.allowed_hosts);
      !why.empty()) {
    return refuse(chain, X509_V_ERR_CERT_REJECTED, std::move(why),
                  "client certificate authentication failed");
  }
  if (!trust.unusable.empty()) {
    return refuse(chain, X509_V_ERR_UNABLE_TO_GET_CRL,
                  "the CA file or the revocation list is unusable: " + trust.unusable,
                  trust.unusable);
  }
  if (!rules.revoked) return true;
  revocation_.serials = revocable_serials(chain, SSL_is_server(ssl_.get()) == 1);
  const auto serial = rules.first_revoked(revocation_.serials);
  if (!serial) return true;
  const Rejection why = revocation_of(*serial);
  return refuse(chain, X509_V_ERR_CERT_REVOKED, why.detail, why.error);
}

void TlsStream::on_revoked(const std::function<void(const Rejection&)>& revoked) {
  if (revocation_.serials.empty()) return;
  revocation_.revoked = [revoked](const std::string& serial) { revoked(revocation_of(serial)); };
  context_->impl().lineage->watch(revocation_);
}

bool TlsStream::refuse(X509_STORE_CTX& chain, int error, std::string trouble,
                       const std::string& go_error) {
  X509_STORE_CTX_set_error(&chain, error);
  trouble_ = std::move(trouble);
  rejection_ = {go_error, trouble_, {}, names_of(*X509_STORE_CTX_get0_cert(&chain))};
  return false;
}

Rejection TlsStream::rejection() const {
  Rejection out = rejection_;
  const char* const asked = SSL_get_servername(ssl_.get(), TLSEXT_NAMETYPE_host_name);
  if (asked != nullptr) out.server_name = asked;
  const X509* const shown = SSL_get0_peer_certificate(ssl_.get());
  if (shown != nullptr) out.names = names_of(*shown);
  return out;
}

IoOutcome TlsStream::open() {
  ERR_clear_error();
  below_.drained = false;
  const int result = SSL_do_handshake(ssl_.get());
  if (result != 1) return outcome(result);
  open_ = true;
  more_ = SSL_has_pending(ssl_.get()) == 1;  // the first bytes may have come with the last of these
  return {};
}

std::optional<std::string> TlsStream::common_name() const {
  const X509* const shown = SSL_get0_peer_certificate(ssl_.get());
  if (shown == nullptr || context_->impl().skip_verify) return std::nullopt;
  return common_name_of(*shown);
}

std::string TlsStream::certificate_name() const {
  return common_name() ? display_name_of(*SSL_get0_peer_certificate(ssl_.get())) : std::string();
}

IoOutcome TlsStream::read(std::span<char> into) {
  more_ = false;
  if (end_) return *end_;
  below_.drained = false;
  std::size_t done = 0;
  do {
    // What OpenSSL has read ahead still finds room. The rest waits in the socket, which then tells
    // of it, and others have their turn first.
    if (done > 0 && into.size() - done < kRoomToAsk) below_.drained = true;
    if (below_.drained && SSL_has_pending(ssl_.get()) == 0) return {.bytes = done};
    clear_pending_errors();
    const int got = SSL_read(ssl_.get(), into.data() + done, static_cast<int>(into.size() - done));
    if (got > 0) {
      done += static_cast<std::size_t>(got);
      continue;
    }
    const IoOutcome how = outcome(got);
    if (how.kind != IoOutcome::Kind::kWouldBlock) end_ = how;
    if (done == 0) return how;
    more_ = end_.has_value();  // The socket does not report an alert that came with these bytes.
    return {.bytes = done};
  } while (into.size() - done >= kRecordBytes);
  more_ = true;
  return {.bytes = done};
}

/// More than a record goes to the socket in one piece: each record alone would cost a call.
IoOutcome TlsStream::write(ByteView bytes) {
  if (held_bytes() > 0) {
    const IoOutcome how = send_gathered();
    if (how.kind == IoOutcome::Kind::kBroken) return hear_why(how);
    if (how.kind != IoOutcome::Kind::kDone) return how;
  }
  if (bytes.size() <= kRecordBytes) return encrypt(bytes);
  gathered_.reserve(bytes.size() + bytes.size() / kRecordBytes * kRecordOverhead + kRecordOverhead);
  below_.gathers = &gathered_;
  const IoOutcome taken = encrypt(bytes);
  const IoOutcome how = send_gathered();
  return how.kind == IoOutcome::Kind::kBroken ? hear_why(how) : taken;
}

/// kWouldBlock: some is left, and what OpenSSL has to say meanwhile comes after it.
IoOutcome TlsStream::send_gathered() {
  while (held_bytes() > 0) {
    const IoOutcome put = below_.stream->write(ByteView(gathered_).substr(sent_));
    if (put.kind != IoOutcome::Kind::kDone) return put;
    if (put.bytes == 0) return {.kind = IoOutcome::Kind::kWouldBlock};
    sent_ += put.bytes;
  }
  std::string().swap(gathered_);
  sent_ = 0;
  below_.gathers = nullptr;
  return {};
}

IoOutcome TlsStream::encrypt(ByteView bytes) {
  constexpr std::size_t kMost = std::numeric_limits<int>::max();
  std::size_t done = 0;
  while (done < bytes.size()) {
    const ByteView rest = bytes.substr(done, kMost);
    clear_pending_errors();
    const int put = SSL_write(ssl_.get(), rest.data(), static_cast<int>(rest.size()));
    if (put > 0) {
      done += static_cast<std::size_t>(put);
      continue;
    }
    const IoOutcome how = outcome(put);
    if (how.kind == IoOutcome::Kind::kBroken) return hear_why(how);
    if (done == 0) return how;
    break;
  }
  return {.bytes = done};
}

/// By TLS 1.3 a server judges our certificate when we are through with the handshake: it may have
/// refused it and closed before we write, and its alert waits to be read.
IoOutcome TlsStream::hear_why(const IoOutcome& broken) {
  char ignored = 0;
  ERR_clear_error();
  below_.drained = false;
  const int got = SSL_read(ssl_.get(), &ignored, 1);
  const IoOutcome heard = got > 0 ? broken : outcome(got);
  return heard.kind == IoOutcome::Kind::kBroken ? heard : broken;
}

std::string_view TlsStream::protocol() const {
  const unsigned char* name = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl_.get(), &name, &size);
  return {reinterpret_cast<const char*>(name), size};
}

void TlsStream::end_writing() {
  ERR_clear_error();
  if (open_) SSL_shutdown(ssl_.get());
  if (held_bytes() > 0) send_gathered();
  below_.stream->end_writing();
}

IoOutcome TlsStream::outcome(int result) {
  const int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_WANT_READ) return {.kind = IoOutcome::Kind::kWouldBlock};
  if (error == SSL_ERROR_WANT_WRITE) {
    return {.kind = IoOutcome::Kind::kWouldBlock, .needs_room = true};
  }
  if (error == SSL_ERROR_ZERO_RETURN) return {.kind = IoOutcome::Kind::kEnd};
  if (!open_ && rejection_.error.empty()) rejection_.error = go_error(error);
  if (trouble_.empty()) trouble_ = explain(error);
  return {.kind = IoOutcome::Kind::kBroken,
          .sys_errno = trouble_.empty() ? below_.last.sys_errno : EPROTO};
}

std::string TlsStream::go_error(int ssl_error) const {
  if (ssl_error != SSL_ERROR_SYSCALL) return go_handshake_error(ERR_peek_error());
  if (below_.last.kind != IoOutcome::Kind::kBroken) return "EOF";
  return below_.last.sys_errno == ECONNRESET ? "read: connection reset by peer"
                                             : std::strerror(below_.last.sys_errno);
}

std::string TlsStream::explain(int ssl_error) const {
  if (ssl_error == SSL_ERROR_SYSCALL) {
    const bool broken = below_.last.kind == IoOutcome::Kind::kBroken;
    if (broken && (open_ || below_.last.sys_errno != ECONNRESET)) return {};  // the errno says it
    return open_ ? "the connection was closed without a TLS close_notify alert"
                 : "the remote side closed the connection during the TLS handshake; check that it "
                   "uses TLS";
  }
  const unsigned long error = ERR_peek_error();
  const char* text = ERR_reason_error_string(error);
  switch (ERR_GET_REASON(error)) {
    case SSL_R_HTTP_REQUEST:
    case SSL_R_WRONG_VERSION_NUMBER:
      return "the remote side responded without TLS";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return explain_refusal(text);
    default:
      return std::string("TLS failed: ") + (text != nullptr ? text : "unknown error");
  }
}

/// The other end's alert alone can't tell a missing certificate from a bad one; we can.
std::string TlsStream::explain_refusal(const char* reason) const {
  if (!asked_for_certificate_)
    return std::string("the remote side rejected the TLS handshake: ") + reason;
  if (!context_->impl().has_certificate) return "the server requires a client certificate";
  return std::string("the server rejected the client certificate: ") + reason;
}

}  // namespace truss::net
