#pragma once

#include <memory>
#include <string>

#include "tls/byte_stream.h"

namespace truss::net {

/// A connection that an HTTP proxy makes: asks for it first, then is `inner`.
///
/// Lives on: one net thread.
class TunnelStream final : public ByteStream {
 public:
  /// \param socket  to the proxy  \param request  for the way to the other end  \param inner speaks
  /// on the same socket
  TunnelStream(int socket, std::string request, std::unique_ptr<ByteStream> inner)
      : proxy_(socket), request_(std::move(request)), inner_(std::move(inner)) {}

  IoOutcome open() override;
  IoOutcome read(std::span<char> into) override { return inner_->read(into); }
  IoOutcome write(ByteView bytes) override { return inner_->write(bytes); }
  bool has_more() const override { return inner_->has_more(); }
  std::size_t held_bytes() const override { return inner_->held_bytes(); }
  void end_writing() override { inner_->end_writing(); }
  std::string trouble() const override { return refusal_.empty() ? inner_->trouble() : refusal_; }
  std::optional<std::string> common_name() const override { return inner_->common_name(); }
  bool secure() const override { return inner_->secure(); }
  std::string_view protocol() const override { return inner_->protocol(); }

 private:
  IoOutcome ask();
  IoOutcome hear();

  SocketStream proxy_;
  std::string request_;  ///< what of it is still to be sent
  std::string answer_;   ///< up to its empty line
  bool is_open_ = false;
  std::string refusal_;
  const std::unique_ptr<ByteStream> inner_;
};

}  // namespace truss::net
