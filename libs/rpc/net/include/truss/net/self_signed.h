#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/net/tls.h"

namespace truss::net {

/// Generates a private key and a self-signed certificate for `hosts`, which are DNS names or IP
/// addresses without brackets. Source: etcd transport.SelfCert (P-521, organization "etcd").
TlsFiles self_signed(const std::vector<std::string>& hosts, std::uint64_t years);

/// The paths of a certificate and its private key.
struct CertificateFiles {
  std::string certificate;
  std::string key;
  bool made = false;  ///< this call generated the files
};

/// Writes a self-signed certificate and its key to cert.pem and key.pem in `directory`, creating
/// the directory if necessary. Existing files are kept unless the certificate has expired.
/// Durability: the files are not synced, because they can be generated again.
Result<CertificateFiles> self_signed_certificate(FileSystem& files, const std::string& directory,
                                                 const std::vector<std::string>& hosts,
                                                 std::uint64_t years);

}  // namespace truss::net
