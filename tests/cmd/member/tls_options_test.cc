// How the TLS flags become options. The error messages are etcd's.
#include <doctest/doctest.h>

#include "made_options.h"

using namespace truss;
using namespace truss::member;

namespace {

TlsSettings tls_of(const std::vector<std::string>& words) { return options_of(words).tls; }

/// Returns the flags of a member that uses TLS with its peers, added to `more`.
std::vector<std::string> secure(std::vector<std::string> more) {
  more.insert(more.end(), {"--name=m", "--listen-peer-urls=https://127.0.0.1:1",
                           "--initial-advertise-peer-urls=https://127.0.0.1:1"});
  return more;
}

}  // namespace

TEST_CASE("SetMemberLocalAddr: connections to peers come from the advertised address") {
  const auto address = [](const std::string& urls, const std::string& gates) {
    return options_of({"--initial-advertise-peer-urls=" + urls, "--initial-cluster=default=" + urls,
                       "--feature-gates=" + gates})
        .peer_local_address;
  };
  CHECK(address("http://10.0.0.5:2380", "SetMemberLocalAddr=true") == "10.0.0.5");
  CHECK(address("http://127.0.0.1:2380", "SetMemberLocalAddr=true").empty());
  CHECK(address("http://[fd00::5]:2380", "SetMemberLocalAddr=true") == "fd00::5");
  CHECK(address("http://10.0.0.5:2380", "SetMemberLocalAddr=false").empty());
}

TEST_CASE("tls: peer certificates apply to incoming and outgoing connections") {
  const TlsSettings one =
      tls_of(secure({"--peer-cert-file=c", "--peer-key-file=k", "--peer-trusted-ca-file=ca",
                     "--peer-crl-file=revoked", "--peer-cert-allowed-cn=a,b"}));
  CHECK(one.peers.demand_certificate);
  CHECK(one.peers.crl_file == "revoked");
  CHECK(one.peers.allowed_common_names == std::vector<std::string>{"a", "b"});
  CHECK(one.peer_calls.cert_file == "c");
  CHECK(one.peer_calls.ca_file == "ca");
  CHECK(one.peer_calls.crl_file == "revoked");
  CHECK(one.peer_calls.allowed_common_names == one.peers.allowed_common_names);
  CHECK(one.check_peer_addresses);
  const TlsSettings two =
      tls_of(secure({"--peer-cert-file=c", "--peer-key-file=k", "--peer-client-cert-file=cc",
                     "--peer-client-key-file=ck", "--peer-skip-client-san-verification"}));
  CHECK_FALSE(two.peers.demand_certificate);
  CHECK(two.peers.cert_file == "c");
  CHECK(two.peer_calls.cert_file == "cc");
  CHECK(two.peer_calls.key_file == "ck");
  CHECK_FALSE(two.check_peer_addresses);
}

TEST_CASE("tls: self-signed certificates") {
  CHECK(tls_of(secure({"--peer-auto-tls"})).auto_peers);
  CHECK_FALSE(
      tls_of(secure({"--peer-auto-tls", "--peer-cert-file=c", "--peer-key-file=k"})).auto_peers);
  CHECK(tls_of({"--auto-tls", "--self-signed-cert-validity=3"}).self_signed_years == 3);
  CHECK(refusal_of({"--auto-tls", "--self-signed-cert-validity=0"}) ==
        "member: selfSignedCertValidity is invalid,it should be greater than 0\n");
}

TEST_CASE("tls: invalid flags fail with etcd's messages") {
  const struct {
    std::vector<std::string> words;
    std::string refusal;
  } cases[] = {
      {secure({}),
       "cannot listen on TLS for 127.0.0.1:1: KeyFile and CertFile are not presented "
       "(--peer-cert-file, --peer-key-file)"},
      {secure({"--peer-cert-file=c"}), "KeyFile and CertFile must both be present[key: , cert: c]"},
      {secure({"--peer-cert-file=c", "--peer-key-file=k", "--peer-client-key-file=x"}),
       "ClientKeyFile and ClientCertFile must both be present or both absent: key: x, cert: ]"},
      {secure({"--peer-cert-file=c", "--peer-key-file=k", "--peer-cert-allowed-cn=a,b",
               "--peer-cert-allowed-hostname=h"}),
       "AllowedCNs and AllowedHostnames are mutually exclusive (cns=[\"a\" \"b\"], "
       "hostnames=[\"h\"])"},
      {{"--tls-min-version=TLS1.1"},
       "unexpected TLS version \"TLS1.1\" (must be one of: TLS1.2, TLS1.3)"},
      {{"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"},
       "min version (TLS1.3) is greater than max version (TLS1.2)"},
      {{"--tls-min-version=TLS1.3", "--cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA"},
       "cipher suites cannot be configured when only TLS1.3 is enabled"},
      {{"--cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA,AES128-SHA"},
       "unexpected TLS cipher suite \"AES128-SHA\""},
  };
  for (const auto& one : cases) CHECK(refusal_of(one.words) == "member: " + one.refusal + "\n");
}

TEST_CASE("tls: a restriction needs a TLS listener and a CA") {
  const std::string https = "--listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:2";
  const std::string advertised = "--advertise-client-urls=https://127.0.0.1:2";
  CHECK(refusal_of({"--trusted-ca-file=ca"}) ==
        "member: --trusted-ca-file would not keep any client out, because no client URL uses TLS; "
        "use https in --listen-client-urls, or remove the setting\n");
  for (const std::string demand :
       {"--client-cert-auth", "--client-crl-file=r", "--client-cert-allowed-hostname=h"}) {
    CAPTURE(demand);
    CHECK(
        refusal_of({demand, "--trusted-ca-file=ca", "--auto-tls"}).find("no client URL uses TLS") !=
        std::string::npos);
    CHECK(refusal_of({demand, https, advertised, "--auto-tls"}).find("needs --trusted-ca-file") !=
          std::string::npos);
    CHECK(refusal_of({demand, https, advertised, "--auto-tls", "--trusted-ca-file=ca"}) == "");
  }
  CHECK(refusal_of({"--client-cert-auth=false", "--trusted-ca-file=", "--peer-cert-allowed-cn="}) ==
        "");
}

TEST_CASE("tls: a restriction of peers also needs a certificate that is not generated") {
  const std::string ca = "--peer-trusted-ca-file=ca";
  for (const std::string demand : {"--peer-client-cert-auth", "--peer-crl-file=r",
                                   "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=h"}) {
    CAPTURE(demand);
    CHECK(refusal_of({demand, ca}).find("no peer URL uses TLS") != std::string::npos);
    CHECK(refusal_of(secure({demand, "--peer-cert-file=c", "--peer-key-file=k"}))
              .find("needs --peer-trusted-ca-file") != std::string::npos);
    CHECK(refusal_of(secure({demand, ca, "--peer-auto-tls"})).find("accepts every certificate") !=
          std::string::npos);
    CHECK(refusal_of(secure(
              {demand, ca, "--peer-auto-tls", "--peer-cert-file=c", "--peer-key-file=k"})) == "");
  }
  CHECK(refusal_of(secure({ca, "--peer-auto-tls"})) != "");
  CHECK(refusal_of({ca}) == "");
}
