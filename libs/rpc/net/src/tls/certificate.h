#pragma once

#include <openssl/x509.h>

#include <string>
#include <string_view>

#include "truss/net/tls.h"

namespace truss::net {

/// `2026-01-31T12:00:00Z`.
std::string utc_text(const ASN1_TIME* time);

CertificateNames names_of(const X509& certificate);

/// Whether a name of a certificate is one for `host`. As Go's x509: case and a last dot of the host
/// don't matter, and a star stands for one whole first label.
bool certificate_name_matches(std::string_view pattern, std::string_view host);

/// Why a certificate is not one for `host` (a name, or an address without brackets), by its subject
/// alternative names alone, as Go has it; empty if it is.
std::string host_trouble(const CertificateNames& names, const std::string& host);

/// Why a certificate has none of these common names, or is for none of these hosts; empty if it has
/// or is, or where the list is empty.
std::string certificate_refusal(const X509& certificate,
                                const std::vector<std::string>& common_names,
                                const std::vector<std::string>& hosts);

/// The subject's common name, empty if it has none. As Go's x509: of several the last.
std::string common_name_of(const X509& certificate);

/// Why X509_verify_cert() refused a chain: whose certificate, and what is wrong with it.
std::string chain_trouble(X509_STORE_CTX& chain);

}  // namespace truss::net
