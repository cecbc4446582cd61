// TLS at both ends, over real sockets.
#include <doctest/doctest.h>

#include <chrono>
#include <thread>

#include "http_client_support.h"
#include "socket_support.h"
#include "tls_support.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/test_support/temp_dir.h"

namespace truss::net {
namespace {

using namespace testing;  // NOLINT: one file

/// A server's and a client's identity, each the other's authority.
struct TlsFolder {
  TlsFolder() {
    put("server.pem", server.certificate_pem());
    put("server.key", server.key_pem());
    put("client.pem", client.certificate_pem());
    put("client.key", client.key_pem());
  }
  void put(const std::string& name, const std::string& text) {
    const auto file = disk.open(dir / name, {.write = true, .create = true, .truncate = true});
    REQUIRE(file);
    REQUIRE((*file)->pwrite(text, 0));
  }
  std::shared_ptr<const TlsContext> load(const TlsOptions& options) {
    auto made = TlsContext::load(disk, options);
    REQUIRE_MESSAGE(made, made.error().message);
    return *made;
  }

  PosixFileSystem disk;
  test_support::TempDir dir;
  Identity server{"IP:127.0.0.1"};
  Identity client{"DNS:client"};
};

NullLogger no_log;

constexpr char kWho[] = "/test.Echo/Who";

template <class Name>
std::string shown(const std::optional<Name>& name) {
  return name ? "<" + std::string(*name) + ">" : "nobody";
}

struct TlsService {
  TlsService(TlsFolder& files, bool demanding) : TlsService(files, demanding, no_log) {}
  TlsService(TlsFolder& files, bool demanding, Logger& logger, ClientCheck check = nullptr)
      : TlsService(files, {.demand_certificate = demanding}, logger, std::move(check)) {}
  /// `rules`: beside the usual files.
  TlsService(TlsFolder& files, TlsOptions rules, Logger& logger, ClientCheck check = nullptr)
      : server({}, clock, logger) {
    server.add_unary(kEcho, [](CallContext, SharedBytes request, UnaryReply reply) {
      reply.finish(std::move(request));
    });
    server.add_unary(kWho, [](const CallContext& call, const SharedBytes&, UnaryReply reply) {
      reply.finish(SharedBytes::copy(shown(call.common_name())));
    });
    server.add_http({.path = "/who", .handler = [](const HttpRequest& request, HttpReply reply) {
                       reply.send(200, {}, shown(request.common_name));
                     }});
    server.add_http({.path = "/health", .handler = [](HttpRequest request, HttpReply reply) {
                       reply.send(200, {}, "healthy " + request.body);
                     }});
    rules.ca_file = files.dir / "client.pem";
    rules.cert_file = files.dir / "server.pem";
    rules.key_file = files.dir / "server.key";
    const auto context = files.load(rules);
    const auto bound = server.listen(
        {"127.0.0.1:0", Protocols::kBoth, [context] { return context; }, std::move(check)});
    REQUIRE(bound);
    address = *bound;
    server.start();
  }
  ~TlsService() { server.stop(); }

  SystemClock clock;
  Server server;
  std::string address;
};

TEST_CASE("one port takes gRPC and HTTP/1.1 by TLS, and nothing plain") {
  TlsFolder files;
  TlsService service(files, false);
  const auto trust = files.load({.ca_file = files.dir / "server.pem"});
  Caller caller(service.address, {.tls = trust});
  const std::string large(1'500'000, 'x');
  for (int i = 0; i < 3; ++i) {
    const auto echo = caller.call(kEcho, large);
    REQUIRE_MESSAGE(echo, echo.error().message);
    CHECK(echo->view() == large);
  }
  WebClient web({.tls = always(trust)});
  const auto health = web.fetch(
      {.method = "POST", .url = "https://" + service.address + "/health", .body = "indeed"});
  REQUIRE_MESSAGE(health, health.error().message);
  CHECK(health->body == "healthy indeed");

  Caller plain(service.address);
  const auto refused = plain.call(kEcho, "x");
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message.find("if it requires TLS") != std::string::npos);
}

TEST_CASE("a port that demands certificates takes those of its authorities") {
  TlsFolder files;
  TlsService service(files, true);
  TlsOptions options{.ca_file = files.dir / "server.pem"};
  const auto echo = [&] {
    Caller caller(service.address, {.tls = files.load(options)});
    return caller.call(kEcho, "x");
  };
  const auto without = echo();
  REQUIRE_FALSE(without);
  CHECK(without.error().message == service.address + ": the server requires a client certificate");
  options.cert_file = files.dir / "client.pem";
  options.key_file = files.dir / "client.key";
  CHECK(echo());
  options.cert_file = files.dir / "server.pem";
  options.key_file = files.dir / "server.key";
  const auto stranger = echo();
  REQUIRE_FALSE(stranger);
  CHECK(stranger.error().message.find("the server rejected the client certificate") !=
        std::string::npos);
}

TEST_CASE("the log says who is turned away and why, but not again and again") {
  TlsFolder files;
  truss::testing::MemoryLogger log;
  {
    TlsService service(files, true, log);
    const auto stranger = files.load({.ca_file = files.dir / "server.pem",
                                      .cert_file = files.dir / "server.pem",
                                      .key_file = files.dir / "server.key"});
    const auto nobody = files.load({.ca_file = files.dir / "server.pem"});
    for (int i = 0; i < 5; ++i) {
      CHECK_FALSE(Caller(service.address, {.tls = stranger}).call(kEcho, "x"));
      CHECK_FALSE(Caller(service.address, {.tls = nobody}).call(kEcho, "x"));
      CHECK_FALSE(Caller(service.address).call(kEcho, "x"));
    }
  }
  const std::string text = log.text();
  CAPTURE(text);
  const auto times = [&](const std::string& words) {
    int found = 0;
    for (auto at = text.find(words); at != text.npos; at = text.find(words, at + 1)) ++found;
    return found;
  };
  CHECK(times("x509: certificate signed by unknown authority") == 2);
  CHECK(times("tls: client didn't provide a certificate") == 2);
  CHECK(times("tls: first record does not look like a TLS handshake") == 2);
  CHECK(times("rejected connection on client endpoint (repeated)") == 3);
}

TEST_CASE("a port may look at whom a client's certificate is for") {
  TlsFolder files;
  std::string verdict;
  TlsService service(files, true, no_log,
                     [&](const CertificateNames& names, const std::string& from,
                         const std::function<void(std::string)>& done) {
                       CHECK(names.hosts == std::vector<std::string>{"client"});
                       CHECK(from == "127.0.0.1");
                       done(verdict);
                     });
  const auto mine = files.load({.ca_file = files.dir / "server.pem",
                                .cert_file = files.dir / "client.pem",
                                .key_file = files.dir / "client.key"});
  CHECK(Caller(service.address, {.tls = mine}).call(kEcho, "x"));
  verdict = "not from there";
  CHECK_FALSE(Caller(service.address, {.tls = mine}).call(kEcho, "x"));
}

/// The log of a server with these rules after one call, which is answered if it is empty.
std::string refusal(TlsFolder& files, TlsOptions rules,
                    TlsVersion greatest = TlsVersion::kDefault) {
  truss::testing::MemoryLogger log;
  rules.demand_certificate = true;
  bool answered = false;
  {
    TlsService service(files, rules, log);
    const auto tls = files.load({.ca_file = files.dir / "server.pem",
                                 .cert_file = files.dir / "client.pem",
                                 .key_file = files.dir / "client.key",
                                 .greatest = greatest});
    answered = Caller(service.address, {.tls = tls}).call(kEcho, "x").has_value();
    // The client can receive the alert before the server has logged the rejection.
    for (int attempt = 0; !answered && log.text().empty() && attempt < 10'000; ++attempt) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  CHECK(answered == log.text().empty());
  return log.text();
}

TEST_CASE("a port keeps etcd's further rules") {
  TlsFolder files;
  const auto says = [](const std::string& log, const std::string& words) {
    CAPTURE(log);
    return log.find(words) != log.npos;
  };
  CHECK(refusal(files, {}) == "");
  CHECK(refusal(files, {.allowed_common_names = {"other", "tester"}}) == "");
  CHECK(refusal(files, {.allowed_hosts = {"client"}}) == "");
  CHECK(says(refusal(files, {.allowed_common_names = {"other"}}),
             "client certificate authentication failed"));
  CHECK(says(refusal(files, {.allowed_hosts = {"elsewhere"}}),
             "client certificate authentication failed"));
  CHECK(refusal(files, {.greatest = TlsVersion::k12}) == "");
  CHECK(says(refusal(files, {.least = TlsVersion::k13}, TlsVersion::k12),
             "tls: client offered only unsupported versions"));
  CHECK(refusal(files, {.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}},
                TlsVersion::k12) == "");
  CHECK(says(
      refusal(files, {.cipher_suites = {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}}, TlsVersion::k12),
      "tls: no cipher suite supported by both client and server"));
  files.put("revoked.pem", files.server.revoked_pem({7}));
  CHECK(refusal(files, {.crl_file = files.dir / "revoked.pem"}) == "");
  files.put("revoked.pem", files.server.revoked_pem({7, 1}));
  CHECK(says(refusal(files, {.crl_file = files.dir / "revoked.pem"}),
             "transport: certificate serial 01 revoked"));
}

TEST_CASE("what TLS can't be served with is refused by the name of its file") {
  TlsFolder files;
  const auto trouble = [&](const std::string& cert, const std::string& key) {
    const auto made =
        TlsContext::load(files.disk, {.cert_file = files.dir / cert, .key_file = files.dir / key});
    REQUIRE_FALSE(made);
    const std::string folder = files.dir.path() + "/";
    std::string text = made.error().message;
    for (auto at = text.find(folder); at != text.npos; at = text.find(folder)) {
      text.erase(at, folder.size());
    }
    return text;
  };
  files.put("empty", "");
  files.put("bom.pem", "\xef\xbb\xbf" + files.server.certificate_pem());
  CHECK(trouble("none", "server.key") == "open none: no such file or directory");
  CHECK(
      trouble("server.pem", "client.key") ==
      "client.key: tls: private key does not match public key: this is not the key for server.pem");
  CHECK(trouble("empty", "server.key") ==
        "empty: tls: failed to find any PEM data in certificate input: the file is empty");
  CHECK(trouble("server.key", "server.key") ==
        "server.key: tls: failed to find any PEM data in certificate input: the file contains a "
        "PRIVATE KEY block instead of a certificate");
  CHECK(trouble("server.pem", "server.pem") ==
        "server.pem: tls: failed to find any PEM data in key input: the file contains a "
        "CERTIFICATE block instead of a private key");
  files.put("wide.pem", std::string("\xff\xfe-\0", 4));
  CHECK(trouble("wide.pem", "server.key")
            .ends_with("expected a certificate in PEM format, but line 1 is not plain UTF-8 text; "
                       "save the file as UTF-8 with LF or CRLF line endings"));
  files.put("latin.pem", "# M\xfcller\n" + files.server.certificate_pem());
  CHECK(TlsContext::load(
      files.disk, {.cert_file = files.dir / "latin.pem", .key_file = files.dir / "server.key"}));
  CHECK(TlsContext::load(
      files.disk, {.cert_file = files.dir / "bom.pem", .key_file = files.dir / "server.key"}));
}

TEST_CASE("a call knows the common name of its client's certificate") {
  TlsFolder files;
  TlsOptions options{.ca_file = files.dir / "server.pem"};
  const auto ask = [&](const TlsService& service) {
    const auto tls = files.load(options);
    Caller caller(service.address, {.tls = tls});
    WebClient web({.tls = always(tls)});
    const auto called = caller.call(kWho, "");
    const auto fetched = web.fetch({.url = "https://" + service.address + "/who"});
    REQUIRE_MESSAGE(called, called.error().message);
    REQUIRE_MESSAGE(fetched, fetched.error().message);
    return std::string(called->view()) + " " + fetched->body;
  };
  TlsService open(files, false);
  CHECK(ask(open) == "nobody nobody");
  options.cert_file = files.dir / "client.pem";
  options.key_file = files.dir / "client.key";
  CHECK(ask(open) == "nobody nobody");  // it isn't asked for a certificate, so shows none
  TlsService demanding(files, true);
  CHECK(ask(demanding) == "<tester> <tester>");
}

}  // namespace
}  // namespace truss::net
