#pragma once

#include <memory>
#include <optional>
#include <string>

#include "io/socket.h"
#include "truss/net/tls.h"

namespace truss::net {

/// A stream for a port that serves both TLS and plaintext. The client's first byte selects the
/// mode: a TLS handshake record starts with a byte that no HTTP request starts with.
///
/// Thread: one net thread.
class EitherStream final : public ByteStream {
 public:
  /// `socket` is non-blocking. The caller keeps ownership of it.
  EitherStream(std::shared_ptr<const TlsContext> context, Socket& socket);

  IoOutcome open() override;
  IoOutcome read(std::span<char> into) override { return chosen_->read(into); }
  IoOutcome write(ByteView bytes) override { return chosen_->write(bytes); }
  bool has_more() const override { return chosen_ != nullptr && chosen_->has_more(); }
  std::size_t held_bytes() const override { return chosen_ != nullptr ? chosen_->held_bytes() : 0; }
  void end_writing() override;
  std::string trouble() const override { return chosen_ ? chosen_->trouble() : std::string(); }
  Rejection rejection() const override {
    return chosen_ ? chosen_->rejection() : ByteStream::rejection();
  }
  std::optional<std::string> common_name() const override { return chosen_->common_name(); }
  std::string certificate_name() const override { return chosen_->certificate_name(); }
  void on_revoked(const std::function<void(const Rejection&)>& revoked) override {
    chosen_->on_revoked(revoked);
  }
  bool secure() const override { return chosen_ != nullptr && chosen_->secure(); }
  std::string_view protocol() const override { return chosen_->protocol(); }

 private:
  std::shared_ptr<const TlsContext> context_;
  Socket& socket_;
  std::unique_ptr<ByteStream> chosen_;  ///< null until the first byte arrives
};

}  // namespace truss::net
