#pragma once

#include "truss/common/error.h"
#include "truss/net/tls.h"

/// A setting that restricts who may connect takes effect, or stops the start.
namespace truss::member {

/// The listeners for clients or for peers, and their settings.
struct RestrictedListeners {
  bool for_peers = false;
  bool any_uses_tls = false;
  bool client_cert_auth = false;
  /// Peers generate their certificates, so they accept any certificate.
  bool accepts_any_certificate = false;
};

/// Errors: kInvalidArgument if a restriction in `tls` would not apply to any of the listeners.
Result<> check_restrictions(const RestrictedListeners& listeners, const net::TlsOptions& tls);

}  // namespace truss::member
