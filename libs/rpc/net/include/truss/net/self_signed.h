#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/net/tls.h"

namespace truss::net {

/// A certificate that signs itself, for `hosts` (names and addresses without brackets), and its
/// key. *Source:* etcd transport.SelfCert (P-521, organisation etcd).
TlsFiles self_signed(const std::vector<std::string>& hosts, std::uint64_t years);

/// A certificate and its key, as files.
struct CertificateFiles {
  std::string certificate;
  std::string key;
  bool made = false;  ///< just now
};

/// Likewise in `folder`/cert.pem and key.pem, which is made if need be. What is there stays, unless
/// it has expired. Durability: none; it can always be made anew.
Result<CertificateFiles> self_signed_certificate(FileSystem& files, const std::string& folder,
                                                 const std::vector<std::string>& hosts,
                                                 std::uint64_t years);

}  // namespace truss::net
