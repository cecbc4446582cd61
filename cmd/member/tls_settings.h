#pragma once

#include <cstdint>

#include "truss/net/tls.h"

namespace truss::member {

/// The TLS settings from the flags. The file names of self-signed certificates are filled in later.
struct TlsSettings {
  net::TlsOptions peers;       ///< for connections from other members
  net::TlsOptions peer_calls;  ///< for connections to other members
  /// Whether a peer's certificate must be valid for the address that it connects from.
  bool check_peer_addresses = true;
  bool auto_clients = false;
  bool auto_peers = false;
  std::uint64_t self_signed_years = 1;
};

}  // namespace truss::member
