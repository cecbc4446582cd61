#pragma once

#include <memory>
#include <optional>
#include <string>

#include "tls/byte_stream.h"
#include "truss/net/tls.h"

namespace truss::net {

/// TLS for a client that begins with it, plain bytes for one that doesn't: a port of both. What a
/// TLS record of a handshake begins with is no letter of any request.
///
/// Lives on: one net thread.
class EitherStream final : public ByteStream {
 public:
  /// `fd`: a non-blocking socket that somebody else owns.
  EitherStream(std::shared_ptr<const TlsContext> context, int fd);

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
  bool secure() const override { return chosen_ != nullptr && chosen_->secure(); }
  std::string_view protocol() const override { return chosen_->protocol(); }

 private:
  std::shared_ptr<const TlsContext> context_;
  const int fd_;
  std::unique_ptr<ByteStream> chosen_;  ///< from the first byte on
};

}  // namespace truss::net
