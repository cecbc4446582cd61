#include "dns/name_settings.h"

#include <doctest/doctest.h>

namespace truss::net {
namespace {

using Texts = std::vector<std::string>;

Texts queried(std::string_view conf, std::string_view name, std::string_view host = "box") {
  return names_to_query(parse_resolv_conf(conf, host), name);
}

TEST_CASE("ndots decides whether the search domains come before the name itself") {
  CHECK(queried("search a b.\n", "x") == Texts{"x.a", "x.b", "x"});
  CHECK(queried("search a\n", "x.y") == Texts{"x.y", "x.y.a"});
  CHECK(queried("search a\noptions ndots:2\n", "x.y") == Texts{"x.y.a", "x.y"});
  CHECK(queried("search a\noptions ndots:0\n", "x") == Texts{"x", "x.a"});
  CHECK(queried("search a\noptions ndots:5\n", "x.y.") == Texts{"x.y"});
}

TEST_CASE("the last search or domain line counts, and the host's domain is the default") {
  CHECK(queried("search a\ndomain b c\n", "x") == Texts{"x.b", "x"});
  CHECK(queried("domain b\nsearch a .\n", "x") == Texts{"x.a", "x"});
  CHECK(queried("search .\n", "x") == Texts{"x"});
  CHECK(queried("", "x", "box.corp.test") == Texts{"x.corp.test", "x"});
  CHECK(queried("search .\n", "x", "box.corp.test") == Texts{"x.corp.test", "x"});
  CHECK(queried("domain .\n", "x", "box.corp.test") == Texts{"x"});
}

TEST_CASE("invalid names are not queried") {
  for (const char* name : {"", ".", "a..b", "a..", "a b", "a\\.b"})
    CHECK(queried("", name).empty());
  CHECK(queried("", std::string(64, 'a')).empty());
  CHECK(queried("search " + std::string(64, 'a') + " b\n", "x") == Texts{"x.b", "x"});
}

TEST_CASE("resolv.conf may have comments, CRLF, unknown options and too many servers") {
  const DnsSettings settings = parse_resolv_conf(
      "# nameserver 127.0.0.9\r\n; nameserver 127.0.0.9\r\nnameserver bad\r\n"
      "nameserver 127.0.0.1 # first\r\n\tnameserver\t0::1\r\nnameserver 127.0.0.3\r\n"
      "nameserver 127.0.0.4\r\noptions edns0 trust-ad no-reload rotate use-vc\r\n"
      "options timeout:0 attempts:99999999999 ndots:99 single-request-reopen",
      "box");
  CHECK(settings.servers == Texts{"127.0.0.1:53", "[::1]:53", "127.0.0.3:53"});
  CHECK(settings.rotate);
  CHECK(settings.use_tcp);
  CHECK(settings.single_request);
  CHECK(settings.timeout == std::chrono::seconds(1));
  CHECK(settings.attempts == 5);
  CHECK(settings.ndots == 15);
  CHECK(parse_resolv_conf("", "box").servers == Texts{"127.0.0.1:53", "[::1]:53"});
}

TEST_CASE("the hosts file ignores case, and the trailing dot of a qualified name") {
  const std::string_view hosts =
      "127.0.0.1 Peer.Test one # two\r\n0::1 peer.test.\r\nbad peer.test\n#127.0.0.9 one\n";
  for (const char* name : {"peer.test", "PEER.test."}) {
    CHECK(addresses_in_hosts(hosts, name) == Texts{"127.0.0.1", "::1"});
  }
  CHECK(addresses_in_hosts(hosts, "one") == Texts{"127.0.0.1"});
  CHECK(addresses_in_hosts(hosts, "one.").empty());
  CHECK(addresses_in_hosts(hosts, "two").empty());
  CHECK(names_in_hosts(hosts, "127.0.0.1") == Texts{"Peer.Test", "one"});
  CHECK(names_in_hosts(hosts, "::1") == Texts{"peer.test"});
}

TEST_CASE("nsswitch.conf orders the hosts file and DNS") {
  using enum NameSource;
  using Sources = std::vector<NameSource>;
  CHECK(parse_nsswitch_conf("passwd: files\n") == Sources{kHostsFile, kDns});
  CHECK(parse_nsswitch_conf("hosts:dns files\n") == Sources{kDns, kHostsFile});
  CHECK(parse_nsswitch_conf("hosts: files # dns\n") == Sources{kHostsFile});
  CHECK(parse_nsswitch_conf("hosts: mdns4 [NOTFOUND=return] files dns") ==
        Sources{kHostsFile, kDns});
  CHECK(parse_nsswitch_conf("hosts: resolve [!UNAVAIL=return] files") == Sources{kDns, kHostsFile});
}

}  // namespace
}  // namespace truss::net
