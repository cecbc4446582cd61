// The flags of `member gateway start` and `member grpc-proxy start`, with etcd's names and
// defaults.
#include "proxy/command.h"

namespace truss::member {
namespace {

constexpr FlagUse kYes = FlagUse::kHonoured;

constexpr Flag kGateway[] = {
    {"listen-addr", FlagType::kString, "127.0.0.1:23790", kYes,
     "Address (HOST:PORT) on which to listen for clients. Anyone who can connect to it can reach "
     "the cluster."},
    {"endpoints", FlagType::kList, "127.0.0.1:2379", kYes,
     "Comma-separated client endpoints of the members to forward to."},
    {"retry-delay", FlagType::kDuration, "1m0s", kYes,
     "Interval at which the gateway retries a member that was unreachable."},
    {"discovery-srv", FlagType::kString, "", kYes,
     "DNS domain whose SRV records list the members' client endpoints, which then replace "
     "--endpoints. By default, DNS discovery is off."},
    {"discovery-srv-name", FlagType::kString, "", kYes,
     "Suffix of the SRV service names that --discovery-srv looks up, as in "
     "_etcd-client-SUFFIX._tcp. By default, there is no suffix."},
    {"insecure-discovery", FlagType::kBool, "false", kYes,
     "Also use endpoints from --discovery-srv that do not use TLS. Traffic to those endpoints is "
     "unencrypted."},
    {"trusted-ca-file", FlagType::kString, "", kYes,
     "CA file of etcd's gateway. Truss ignores this flag: the gateway forwards TCP bytes and does "
     "not verify certificates. No default."},
};

constexpr Flag kGrpcProxy[] = {
    {"listen-addr", FlagType::kString, "127.0.0.1:23790", kYes,
     "Address (HOST:PORT) on which to listen for clients. Anyone who can connect to it can reach "
     "the cluster."},
    {"endpoints", FlagType::kList, "127.0.0.1:2379", kYes,
     "Comma-separated client endpoints of the members to forward to."},
    {"discovery-srv", FlagType::kString, "", kYes,
     "DNS domain whose SRV records list the members' client endpoints, which then replace "
     "--endpoints. By default, DNS discovery is off."},
    {"discovery-srv-name", FlagType::kString, "", kYes,
     "Suffix of the SRV service names that --discovery-srv looks up, as in "
     "_etcd-client-SUFFIX._tcp. By default, there is no suffix."},
    {"insecure-discovery", FlagType::kBool, "false", kYes,
     "Also use endpoints from --discovery-srv that do not use TLS. Traffic to those endpoints is "
     "unencrypted."},
    {"endpoints-auto-sync-interval", FlagType::kDuration, "0s", kYes,
     "Interval at which the proxy replaces its endpoints with the client URLs in the cluster's "
     "member list. 0 disables the updates."},
    {"metrics-addr", FlagType::kString, "", kYes,
     "Additional http or https URL on which to serve /metrics and /health, which require no login. "
     "By default, there is none."},
    {"advertise-client-url", FlagType::kString, "127.0.0.1:23790", kYes,
     "Address at which clients reach this proxy, returned in place of the members in member list "
     "responses. If empty, the proxy returns the cluster's members."},
    {"resolver-prefix", FlagType::kString, "", kYes,
     "Key prefix under which proxies register their --advertise-client-url, so that clients can "
     "find all proxies. Requires --resolver-ttl. By default, the proxy does not register."},
    {"resolver-ttl", FlagType::kInt, "0", kYes,
     "Time, in seconds, after which the registration of an unresponsive proxy expires. Must be at "
     "least 1 if --resolver-prefix is set."},
    {"namespace", FlagType::kString, "", kYes,
     "Prefix that the proxy adds to every key in requests and removes from responses, so that its "
     "clients see only keys with that prefix. Calls that could reach other keys, such as snapshots "
     "and "
     "the Lock and Election services, are then rejected. By default, there is no prefix."},
    {"data-dir", FlagType::kString, "default.proxy", kYes,
     "Directory in which --auto-tls stores the generated certificate and private key."},
    {"dial-keepalive-time", FlagType::kDuration, "0s", kYes,
     "Time without data from a member, while a request is pending, after which the proxy pings the "
     "member. The minimum is 10s, and 0 disables the pings."},
    {"dial-keepalive-timeout", FlagType::kDuration, "20s", kYes,
     "Time to wait for a member's response to a keepalive ping before closing the connection."},
    {"permit-without-stream", FlagType::kBool, "false", kYes,
     "Lets etcd's proxy ping members on idle connections. Truss ignores this flag and pings "
     "members only while a request is pending."},
    {"max-send-bytes", FlagType::kIntSize, "1572864", kYes,
     "Maximum size, in bytes, of a request that the proxy forwards to a member."},
    {"max-recv-bytes", FlagType::kIntSize, "2147483647", kYes,
     "Maximum size, in bytes, of a response that the proxy accepts from a member."},
    {"grpc-keepalive-min-time", FlagType::kDuration, "5s", kYes,
     "Minimum time that a client must wait between keepalive pings. Clients that ping more often "
     "are disconnected."},
    {"grpc-keepalive-interval", FlagType::kDuration, "2h0m0s", kYes,
     "Idle time after which the proxy pings a client to check that the connection is alive. 0 "
     "disables the pings."},
    {"grpc-keepalive-timeout", FlagType::kDuration, "20s", kYes,
     "Time to wait for a client's response to a keepalive ping before closing the connection."},
    {"max-concurrent-streams", FlagType::kUint32, "4294967295", kYes,
     "Maximum number of concurrent HTTP/2 streams (requests and watch streams) on one client "
     "connection."},
    {"cert", FlagType::kString, "", kYes,
     "Client certificate (PEM) that the proxy presents to members. It must have no common name, "
     "because members would treat every client of the proxy as that user. No default."},
    {"key", FlagType::kString, "", kYes, "Private key (PEM) for --cert. No default."},
    {"cacert", FlagType::kString, "", kYes,
     "CA certificates (PEM) for verifying the members. By default, the system's CA certificates "
     "are used."},
    {"insecure-skip-tls-verify", FlagType::kBool, "false", kYes,
     "Do not verify the members' certificates. Insecure: use only in tests."},
    {"cert-file", FlagType::kString, "", kYes,
     "Server certificate (PEM) that the proxy presents to clients. By default, client connections "
     "are unencrypted."},
    {"key-file", FlagType::kString, "", kYes, "Private key (PEM) for --cert-file. No default."},
    {"trusted-ca-file", FlagType::kString, "", kYes,
     "CA certificates (PEM) for verifying clients. If set, every client must present a certificate "
     "signed by one of these CAs. By default, clients need no certificate."},
    {"client-crl-file", FlagType::kString, "", kYes,
     "Certificate revocation list (DER or PEM). Clients that present a listed certificate are "
     "rejected, and lose their open connections. By default, revocation is not checked."},
    {"auto-tls", FlagType::kBool, "false", kYes,
     "Generate a self-signed certificate for client connections. Traffic is encrypted, but clients "
     "cannot verify the proxy's identity against a CA."},
    {"self-signed-cert-validity", FlagType::kUint, "1", kYes,
     "Lifetime, in years, of the certificate generated by --auto-tls."},
    {"listen-cipher-suites", FlagType::kList, "", kYes,
     "Comma-separated TLS 1.2 cipher suites allowed for clients, by their Go names, such as "
     "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. By default, a built-in list is used."},
    {"tls-min-version", FlagType::kString, "TLS1.2", kYes,
     "Lowest TLS version allowed for clients: TLS1.2 or TLS1.3."},
    {"tls-max-version", FlagType::kString, "", kYes,
     "Highest TLS version allowed for clients: TLS1.2 or TLS1.3. By default, the highest supported "
     "version is allowed."},
    {"experimental-leasing-prefix", FlagType::kString, "", kYes,
     "Key prefix under which etcd's leasing proxies record the keys that they cache. If set, this "
     "proxy revokes such a cache entry before it writes the key. By default, leasing is off."},
    {"experimental-serializable-ordering", FlagType::kBool, "false", kYes,
     "Ensure that a serializable read never returns an older revision than an earlier read, even "
     "after the proxy switches to another member."},
    {"experimental-enable-grpc-logging", FlagType::kBool, "false", kYes,
     "Log every gRPC call that the proxy handles."},
    {"debug", FlagType::kBool, "false", kYes, "Log debug messages."},
};

}  // namespace

const ProxyCommand& gateway_command() {
  static constexpr ProxyCommand kCommand = {
      "gateway", "forward TCP connections to the members of a cluster", kGateway,
      "member gateway start --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"};
  return kCommand;
}

const ProxyCommand& grpc_proxy_command() {
  static constexpr ProxyCommand kCommand = {
      "grpc-proxy",
      "proxy gRPC requests to a cluster, sharing watches and lease renewals and caching reads",
      kGrpcProxy,
      "member grpc-proxy start --endpoints 10.0.0.1:2379,10.0.0.2:2379 --namespace app1/"};
  return kCommand;
}

}  // namespace truss::member
