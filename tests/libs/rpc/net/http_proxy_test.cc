// Tests requests through an HTTP proxy, both forwarded directly and tunneled for TLS.
#include "http/http_proxy.h"

#include <poll.h>

#include <thread>

#include "http_client_support.h"
#include "tls_support.h"
#include "truss/test_support/temp_dir.h"

namespace truss::net {
namespace {

using namespace testing;  // NOLINT: one file

/// A proxy that accepts one connection, reads a request header and responds to it. If `to` is
/// given, it then relays the connection to that address.
class ProxyServer {
 public:
  ProxyServer(std::string answer, std::string to = {})
      : listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in where{};
    where.sin_family = AF_INET;
    where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&where), sizeof(where)) == 0);
    REQUIRE(::listen(listener_, 1) == 0);
    socklen_t size = sizeof(where);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&where), &size);
    address = "127.0.0.1:" + std::to_string(ntohs(where.sin_port));
    thread_ =
        std::thread([this, answer = std::move(answer), to = std::move(to)] { serve(answer, to); });
  }
  ~ProxyServer() {
    ::shutdown(listener_, SHUT_RDWR);
    thread_.join();
    ::close(listener_);
  }

  std::string address;
  std::string head;  ///< valid after the proxy has responded

 private:
  void serve(const std::string& answer, const std::string& to) {
    const int client = ::accept(listener_, nullptr, nullptr);
    char next = 0;
    while (!head.ends_with("\r\n\r\n") && ::recv(client, &next, 1, 0) == 1) head += next;
    (void)::send(client, answer.data(), answer.size(), MSG_NOSIGNAL);
    if (!to.empty()) join(client, to);
    ::close(client);
  }
  static void join(int client, const std::string& to) {
    const int other = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in where{};
    where.sin_family = AF_INET;
    where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    where.sin_port = htons(static_cast<std::uint16_t>(std::stoi(to.substr(to.rfind(':') + 1))));
    if (::connect(other, reinterpret_cast<sockaddr*>(&where), sizeof(where)) == 0) {
      pollfd ends[2] = {{client, POLLIN, 0}, {other, POLLIN, 0}};
      while (::poll(ends, 2, -1) > 0 && pass(ends[0], other) && pass(ends[1], client)) {
      }
    }
    ::close(other);
  }
  static bool pass(const pollfd& from, int to) {
    if (from.revents == 0) return true;
    char buffer[4096];
    const ssize_t size = ::recv(from.fd, buffer, sizeof(buffer), 0);
    return size > 0 && ::send(to, buffer, static_cast<std::size_t>(size), MSG_NOSIGNAL) == size;
  }

  int listener_;
  std::thread thread_;
};

TEST_CASE("http proxy: the proxy receives the full URL and the credentials") {
  ProxyServer proxy("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi");
  WebClient web({.proxy = "http://me:s%65cret@" + proxy.address});
  const auto answer = web.fetch({.url = "http://discovery.test/v2/keys?x=1"});
  REQUIRE_MESSAGE(answer, answer.error().message);
  CHECK(answer->body == "hi");
  CHECK(proxy.head.starts_with("GET http://discovery.test/v2/keys?x=1 HTTP/1.1\r\n"));
  CHECK(proxy.head.find("\r\nHost: discovery.test\r\n") != std::string::npos);
  CHECK(proxy.head.find("\r\nProxy-Authorization: Basic bWU6c2VjcmV0\r\n") != std::string::npos);
}

TEST_CASE("http proxy: TLS is tunneled, and the target's certificate is verified") {
  const Identity identity("IP:127.0.0.1");
  const test_support::TempDir dir;
  PosixFileSystem disk;
  for (const auto& [name, text] :
       {std::pair("pem", identity.certificate_pem()), std::pair("key", identity.key_pem())}) {
    const auto file = disk.open(dir / name, {.write = true, .create = true});
    REQUIRE(file);
    REQUIRE((*file)->pwrite(text, 0));
  }
  const auto served = TlsContext::load(disk, {.cert_file = dir / "pem", .key_file = dir / "key"});
  const auto trust = TlsContext::load(disk, {.ca_file = dir / "pem"});
  REQUIRE(served);
  REQUIRE(trust);
  SystemClock clock;
  NullLogger logger;
  Server server({}, clock, logger);
  server.add_http({.path = "/", .handler = [](const HttpRequest&, HttpReply reply) {
                     reply.send(200, {}, "hidden");
                   }});
  const auto bound = server.listen({"127.0.0.1:0", Protocols::kBoth, [&] { return *served; }});
  REQUIRE(bound);
  server.start();
  {
    ProxyServer proxy("HTTP/1.0 200 Connection established\r\nVia: test\r\n\r\n", *bound);
    WebClient web({.tls = always(*trust), .proxy = proxy.address});
    const auto answer = web.fetch({.url = "https://" + *bound + "/"});
    REQUIRE_MESSAGE(answer, answer.error().message);
    CHECK(answer->body == "hidden");
    CHECK(proxy.head == "CONNECT " + *bound + " HTTP/1.1\r\nHost: " + *bound + "\r\n\r\n");
  }
  ProxyServer strict("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
  WebClient web({.tls = always(*trust), .proxy = strict.address});
  const auto refused = web.fetch({.url = "https://" + *bound + "/"});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message.find(
            "the proxy rejected the CONNECT request with \"HTTP/1.1 403 Forbidden\"") !=
        std::string::npos);
  server.stop();
}

TEST_CASE("http proxy: common forms of the proxy address are parsed") {
  CHECK(parse_http_proxy("proxy:3128")->port == "3128");
  CHECK(parse_http_proxy("http://proxy/")->port == "80");
  CHECK(parse_http_proxy("http://[::1]:8080")->host == "::1");
  for (const char* bad : {"https://proxy:1", "socks5://proxy:1", "proxy:port", "http://"}) {
    CAPTURE(bad);
    CHECK_FALSE(parse_http_proxy(bad));
  }
}

}  // namespace
}  // namespace truss::net
