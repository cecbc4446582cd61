#pragma once

#include <memory>
#include <string>

#include "tls/byte_stream.h"

namespace truss::net {

/// A connection tunneled through an HTTP proxy. It sends a CONNECT request, and delegates to
/// `inner` once the proxy accepts.
///
/// Thread: one net thread.
class TunnelStream final : public ByteStream {
 public:
  /// \param socket   the connection to the proxy
  /// \param request  the CONNECT request
  /// \param inner    the stream that uses the same socket once the tunnel is open
  TunnelStream(std::unique_ptr<ByteStream> socket, std::string request,
               std::unique_ptr<ByteStream> inner)
      : proxy_(std::move(socket)), request_(std::move(request)), inner_(std::move(inner)) {}

  IoOutcome open() override;
  IoOutcome read(std::span<char> into) override { return inner_->read(into); }
  IoOutcome write(ByteView bytes) override { return inner_->write(bytes); }
  bool has_more() const override { return inner_->has_more(); }
  std::size_t held_bytes() const override { return inner_->held_bytes(); }
  void end_writing() override { inner_->end_writing(); }
  std::string trouble() const override { return refusal_.empty() ? inner_->trouble() : refusal_; }
  std::optional<std::string> common_name() const override { return inner_->common_name(); }
  void on_revoked(const std::function<void(const Rejection&)>& revoked) override {
    inner_->on_revoked(revoked);
  }
  bool secure() const override { return inner_->secure(); }
  std::string_view protocol() const override { return inner_->protocol(); }

 private:
  IoOutcome ask();
  IoOutcome hear();

  const std::unique_ptr<ByteStream> proxy_;
  std::string request_;  ///< the unsent part of the CONNECT request
  std::string answer_;   ///< the proxy's response, up to the end of its headers
  bool is_open_ = false;
  std::string refusal_;
  const std::unique_ptr<ByteStream> inner_;
};

}  // namespace truss::net
