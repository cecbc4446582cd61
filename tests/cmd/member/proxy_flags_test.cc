#include <doctest/doctest.h>

#include "proxy/options.h"

namespace truss::member {
namespace {

using Words = std::vector<std::string>;

ProxyFlags flags_of(const ProxyCommand& command, Words words) {
  words.insert(words.begin(), "start");
  auto read = ProxyFlags::read(command, words);
  REQUIRE(std::holds_alternative<ProxyFlags>(read));
  return std::get<ProxyFlags>(read);
}

std::string refusal_of(const ProxyCommand& command, const Words& words) {
  auto read = ProxyFlags::read(command, words);
  REQUIRE(std::holds_alternative<Exit>(read));
  CHECK(std::get<Exit>(read).code == 1);
  return std::get<Exit>(read).err;
}

TEST_CASE("gateway: defaults match etcd's, and repeated list flags accumulate") {
  const auto plain = gateway_options(flags_of(gateway_command(), {}), {});
  REQUIRE(plain.has_value());
  CHECK(plain->listen_address == "127.0.0.1:23790");
  REQUIRE(plain->targets.size() == 1);
  CHECK(plain->targets[0].address == "127.0.0.1:2379");
  CHECK(plain->retry_delay == std::chrono::minutes(1));
  const auto given = gateway_options(
      flags_of(gateway_command(), {"--endpoints=https://a:1,b:2", "--endpoints", "c:3"}), {});
  REQUIRE(given->targets.size() == 3);
  CHECK(given->targets[0].address == "a:1");
  CHECK(given->targets[2].address == "c:3");
}

TEST_CASE("flags may precede the word start, as in etcd") {
  for (const Words& words :
       {Words{"--endpoints=a:1", "start"}, Words{"--endpoints", "a:1", "start"},
        Words{"-endpoints", "a:1", "--insecure-discovery", "start"}}) {
    auto read = ProxyFlags::read(gateway_command(), words);
    REQUIRE(std::holds_alternative<ProxyFlags>(read));
    CHECK(std::get<ProxyFlags>(read).text("endpoints") == "a:1");
  }
  CHECK(
      std::holds_alternative<Exit>(ProxyFlags::read(gateway_command(), {"--endpoints", "start"})));
}

TEST_CASE("gateway: discovered members and their SRV records replace --endpoints") {
  const auto options =
      gateway_options(flags_of(gateway_command(), {}), {{"https://a:1", {"a", 1, 5, 7}}});
  REQUIRE(options->targets.size() == 1);
  CHECK(options->targets[0].address == "a:1");
  CHECK(options->targets[0].priority == 5);
  CHECK(options->targets[0].weight == 7);
}

TEST_CASE("an unknown or invalid flag gives a one-line error and exit code 1") {
  CHECK(refusal_of(gateway_command(), {"start", "--bogus"}) ==
        "member gateway: unknown flag: --bogus; see member gateway start --help\n");
  CHECK(refusal_of(gateway_command(), {"start", "--retry-delay=5"})
            .starts_with("member gateway: invalid argument \"5\" for --retry-delay: "));
  const auto help = ProxyFlags::read(gateway_command(), {"start", "--help"});
  CHECK(std::get<Exit>(help).code == 0);
  CHECK(std::get<Exit>(help).out.find("--endpoints") != std::string::npos);
}

TEST_CASE("grpc-proxy: the registration flags must be set together") {
  const auto trouble = [](const Words& words) {
    const auto settings = grpc_proxy_settings(flags_of(grpc_proxy_command(), words), {});
    return settings ? std::string() : settings.error().message;
  };
  CHECK(trouble({}).empty());
  CHECK(trouble({"--resolver-prefix=p"}) == "invalid resolver-ttl 0");
  CHECK(trouble({"--resolver-ttl=5"}).starts_with("invalid resolver-prefix \"\""));
  CHECK(trouble({"--resolver-prefix=p", "--resolver-ttl=5"}).empty());
  CHECK(trouble({"--cert-file=c"}).starts_with("KeyFile and CertFile must both be present"));
}

TEST_CASE("grpc-proxy: a revocation list needs TLS and a CA") {
  const auto starts = [](const Words& words) {
    return grpc_proxy_settings(flags_of(grpc_proxy_command(), words), {}).has_value();
  };
  CHECK_FALSE(starts({"--client-crl-file=r"}));
  CHECK_FALSE(starts({"--client-crl-file=r", "--auto-tls"}));
  CHECK_FALSE(starts({"--client-crl-file=r", "--cert-file=c", "--key-file=k"}));
  CHECK(starts({"--client-crl-file=r", "--cert-file=c", "--key-file=k", "--trusted-ca-file=ca"}));
}

TEST_CASE("grpc-proxy: an endpoint without a scheme uses TLS if any TLS flag is set") {
  const auto endpoints = [](const Words& words) {
    return grpc_proxy_settings(flags_of(grpc_proxy_command(), words), {})->proxy.cluster.endpoints;
  };
  CHECK_FALSE(endpoints({"--endpoints=a:1"})[0].secure);
  CHECK(endpoints({"--endpoints=https://a:1"})[0].secure);
  CHECK(endpoints({"--endpoints=a:1", "--cacert=ca"})[0].secure);
  CHECK_FALSE(endpoints({"--endpoints=http://a:1", "--cacert=ca"})[0].secure);
}

TEST_CASE("grpc-proxy: keepalive pings follow gRPC's rules") {
  using std::chrono::seconds;
  const auto channel = [](const Words& words) {
    return grpc_proxy_settings(flags_of(grpc_proxy_command(), words), {})->proxy.cluster.channel;
  };
  CHECK(channel({}).keepalive == seconds(0));
  CHECK(channel({}).keepalive_timeout == seconds(20));
  CHECK(channel({"--dial-keepalive-time=2s"}).keepalive == seconds(10));
  CHECK(channel({"--dial-keepalive-time=30s"}).keepalive == seconds(30));
  CHECK(channel({"--dial-keepalive-timeout=3s"}).keepalive_timeout == seconds(3));
}

}  // namespace
}  // namespace truss::member
