#include "truss/common/url.h"

#include <doctest/doctest.h>

#include <string>

using namespace truss;

namespace {

/// Returns `host|port`, with `-` for no port and a trailing `?` for an ambiguous split.
std::string parts_of_address(std::string_view text) {
  const HostPort address = split_host_port(text);
  return std::string(address.host) + "|" + std::string(address.port.value_or("-")) +
         (address.ambiguous ? "?" : "");
}

std::string parts_of_url(std::string_view text) {
  const UrlParts url = split_url(text);
  return std::string(url.scheme) + "|" + std::string(url.authority) + "|" + std::string(url.path);
}

}  // namespace

TEST_CASE("an address is split at the last colon outside brackets") {
  CHECK(parts_of_address("db:2379") == "db|2379");
  CHECK(parts_of_address("[::1]:2379") == "::1|2379");
  CHECK(parts_of_address("[::1]") == "::1|-");
  CHECK(parts_of_address("db") == "db|-");
  CHECK(parts_of_address("db:") == "db|");
  CHECK(parts_of_address(":2379") == "|2379");
  CHECK(parts_of_address("::1:2379") == "::1|2379?");
  CHECK(parts_of_address("[") == "[|-");
  CHECK(parts_of_address("") == "|-");
}

TEST_CASE("a URL is split into scheme, authority and path") {
  CHECK(parts_of_url("https://me@db:1/a?b#c") == "https|me@db:1|/a?b#c");
  CHECK(parts_of_url("http://db?a=/b") == "http|db|?a=/b");
  CHECK(parts_of_url("unix:///run/socket") == "unix||/run/socket");
  CHECK(parts_of_url("db:1/a") == "|db:1|/a");
  CHECK(parts_of_url("http://") == "http||");
}

TEST_CASE("a peer URL has a host and a valid port, and nothing else") {
  for (const char* url : {"http://db:1", "http://[::1]:65535"}) {
    CHECK_MESSAGE(split_url(url).is_host_and_port(), url);
  }
  for (const char* url : {"http://db", "http://db:", "http://:1", "http://db:65536", "http://db:-1",
                          "http://db:1x", "http://db:1/", "http://::1:1"}) {
    CHECK_MESSAGE(!split_url(url).is_host_and_port(), url);
  }
}
