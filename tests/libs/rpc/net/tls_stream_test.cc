// TLS between two pipes: what passes, and what a refusal says.
#include "tls/tls_stream.h"

#include <doctest/doctest.h>
#include <openssl/err.h>

#include <utility>

#include "tls/certificate.h"
#include "tls/cipher_suites.h"
#include "tls_support.h"
#include "truss/test_support/temp_dir.h"

namespace truss::net {
namespace {

using namespace testing;  // NOLINT: one file

PosixFileSystem disk;

std::string write_text(const std::string& path, const std::string& text) {
  const auto file = disk.open(path, {.write = true, .create = true, .truncate = true});
  REQUIRE(file);
  REQUIRE((*file)->pwrite(text, 0));
  return path;
}

std::shared_ptr<const TlsContext> context(const TlsOptions& options) {
  auto made = TlsContext::load(disk, options);
  REQUIRE_MESSAGE(made, made.error().message);
  return *made;
}

std::shared_ptr<const TlsContext> trusting(const Identity& authority) {
  const test_support::TempDir dir;
  return context({.ca_file = write_text(dir / "ca.pem", authority.certificate_pem())});
}

/// A client and a server; step() is one turn of each.
struct TlsPair {
  TlsPair(const Identity& identity, std::shared_ptr<const TlsContext> trust,
          const std::string& host = "member.example", bool wants_certificate = false)
      : server(pipes, identity, wants_certificate),
        client(std::move(trust), std::make_unique<PipeStream>(pipes), host, "h2") {}

  IoOutcome open() {
    IoOutcome how;
    for (int turn = 0; turn < 10; ++turn) {
      how = client.open();
      if (how.kind != IoOutcome::Kind::kWouldBlock) return how;
      server.turn();
    }
    return how;
  }

  Pipes pipes;
  TlsPeer server;
  TlsStream client;
};

/// What opening says; "" if it opens.
std::string refusal(const Identity& identity, std::shared_ptr<const TlsContext> trust,
                    const std::string& host) {
  TlsPair pair(identity, std::move(trust), host);
  const IoOutcome how = pair.open();
  if (how.kind == IoOutcome::Kind::kDone) return "";
  CHECK(how.kind == IoOutcome::Kind::kBroken);
  return pair.client.trouble();
}

TEST_CASE("names of certificates match hosts as Go has it") {
  const struct {
    const char* pattern;
    const char* host;
    bool matches;
  } cases[] = {
      {"a.example", "a.example", true},
      {"A.Example", "a.eXAMPLE.", true},
      {"a.example", "b.a.example", false},
      {"*.example", "a.example", true},
      {"*.example", "a.b.example", false},
      {"*.example", "example", false},
      {"*.example", ".example", false},
      {"a*.example", "ab.example", false},
      {"a.*.example", "a.b.example", false},
      {"", "a", false},
      {"a", "", false},
      {"*", "localhost", true},
  };
  for (const auto& one : cases) {
    CAPTURE(one.pattern);
    CAPTURE(one.host);
    CHECK(certificate_name_matches(one.pattern, one.host) == one.matches);
  }
}

TEST_CASE("bytes pass both ways through a narrow pipe") {
  const Identity identity("DNS:member.example");
  TlsPair pair(identity, trusting(identity));
  pair.pipes.room = 1000;
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);

  std::string question(300'000, '\0');
  for (std::size_t i = 0; i < question.size(); ++i) question[i] = static_cast<char>(i * 31 >> 3);
  const std::string answer(question.rbegin(), question.rend());
  pair.server.to_say = answer;
  std::string said;
  std::string buffer(1u << 16, '\0');
  std::size_t sent = 0;
  const auto unfinished = [&] {
    return sent < question.size() || pair.client.held_bytes() > 0 || said.size() < answer.size();
  };
  for (int turn = 0; turn < 5000 && unfinished(); ++turn) {
    const IoOutcome put = pair.client.write(ByteView(question).substr(sent));
    REQUIRE(put.kind != IoOutcome::Kind::kBroken);
    sent += put.bytes;
    pair.server.turn();
    const IoOutcome got = pair.client.read(buffer);
    REQUIRE(got.kind != IoOutcome::Kind::kBroken);
    if (got.kind == IoOutcome::Kind::kDone) said.append(buffer, 0, got.bytes);
  }
  pair.server.turn();
  CHECK(pair.server.heard == question);
  CHECK(said == answer);
}

TEST_CASE("a large write goes on as there is room, and nothing passes what waits") {
  const Identity identity("DNS:member.example");
  TlsPair pair(identity, trusting(identity));
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
  pair.server.turn();
  pair.pipes.room = 10'000;
  std::string said;
  for (int i = 0; i < 4; ++i) {
    const std::string piece(100'000, static_cast<char>('a' + i));
    IoOutcome how;
    while ((how = pair.client.write(piece)).kind == IoOutcome::Kind::kWouldBlock) {
      pair.server.turn();
    }
    REQUIRE(how.kind == IoOutcome::Kind::kDone);
    CHECK(how.bytes == piece.size());
    CHECK(pair.client.held_bytes() > 0);
    said += piece;
  }
  while (pair.client.held_bytes() > 0) {
    pair.server.turn();
    CHECK(pair.client.write({}).bytes == 0);
  }
  pair.server.turn();
  CHECK(pair.server.heard == said);
}

TEST_CASE("a reader without room for all is told that there is more") {
  const Identity identity("DNS:member.example");
  TlsPair pair(identity, trusting(identity));
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
  pair.server.to_say = std::string(200'000, 'x');
  while (!pair.server.to_say.empty()) {
    pair.server.turn();
    std::string buffer(1u << 14, '\0');
    std::size_t got = 0;
    do {
      const IoOutcome how = pair.client.read(buffer);
      if (how.kind == IoOutcome::Kind::kDone) got += how.bytes;
    } while (pair.client.has_more());
    CHECK(got > 0);
  }
}

TEST_CASE(
    "a reader leaves the rest to the socket, which tells of it, so that others have their turn") {
  const Identity identity("DNS:member.example");
  TlsPair pair(identity, trusting(identity));
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
  const std::string all(2'000'000, 'x');
  std::string waiting;  // more than a read takes
  pair.server.to_say = all;
  while (!pair.server.to_say.empty()) {
    pair.server.turn();
    waiting += std::exchange(pair.pipes.to_client, {});
  }
  pair.pipes.to_client = waiting;
  std::string buffer(256u << 10, '\0');
  std::size_t got = 0;
  while (!pair.pipes.to_client.empty()) {
    const IoOutcome how = pair.client.read(buffer);
    REQUIRE(how.kind == IoOutcome::Kind::kDone);
    CHECK_FALSE(pair.client.has_more());
    got += how.bytes;
  }
  CHECK(got == all.size());
}

TEST_CASE("two reads return all records, wherever the input is split") {
  const Identity identity("DNS:member.example");
  TlsPair pair(identity, trusting(identity));
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
  std::string buffer(1u << 16, '\0');
  for (std::size_t split = 0, size = 1; split < size; ++split) {
    std::string input;
    for (const char* record : {"one", "two", "three"}) {
      pair.server.to_say = record;
      pair.server.turn();
      input += std::exchange(pair.pipes.to_client, {});
    }
    size = input.size();
    std::string received;
    for (const std::string& part : {input.substr(0, split), input.substr(split)}) {
      pair.pipes.to_client = part;
      // Another connection on the same thread may have left an error in OpenSSL's queue.
      ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH);
      const IoOutcome how = pair.client.read(buffer);
      REQUIRE(how.kind == (how.bytes > 0 ? IoOutcome::Kind::kDone : IoOutcome::Kind::kWouldBlock));
      CHECK_FALSE(pair.client.has_more());
      received += buffer.substr(0, how.bytes);
    }
    CHECK(received == "onetwothree");
  }
}

TEST_CASE("a connection that is cut off is not taken for one that ended") {
  const Identity identity("DNS:member.example");
  for (const bool polite : {true, false}) {
    TlsPair pair(identity, trusting(identity));
    REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
    pair.server.to_say = "last words";
    while (!pair.server.to_say.empty()) pair.server.turn();
    if (polite) pair.server.end();
    pair.pipes.server_ended = true;
    std::string buffer(1u << 16, '\0');
    const IoOutcome words = pair.client.read(buffer);
    REQUIRE(words.kind == IoOutcome::Kind::kDone);
    CHECK(buffer.substr(0, words.bytes) == "last words");
    CHECK(pair.client.has_more() == polite);  // The alert has arrived with the data.
    CHECK(pair.client.read(buffer).kind ==
          (polite ? IoOutcome::Kind::kEnd : IoOutcome::Kind::kBroken));
    CHECK_FALSE(pair.client.has_more());
  }
}

TEST_CASE("a certificate is refused with its reason") {
  const Identity named("DNS:*.example,IP:127.0.0.1,IP:::1");
  const auto trust = trusting(named);
  CHECK(refusal(named, trust, "member.example") == "");
  CHECK(refusal(named, trust, "127.0.0.1") == "");
  CHECK(refusal(named, trust, "0:0::1") == "");
  CHECK(refusal(named, trust, "127.0.0.2") ==
        "its certificate is for *.example, 127.0.0.1, ::1, not for 127.0.0.2");
  CHECK(refusal(named, trust, "tester") ==
        "its certificate is for *.example, 127.0.0.1, ::1, not for tester");

  const Identity nameless("");
  CHECK(
      refusal(nameless, trusting(nameless), "tester") ==
      "its certificate lists no hosts as subject alternative names, so it is not valid for tester");
  CHECK(refusal(nameless, trust, "tester") ==
        "the certificate of CN=tester is signed by an untrusted CA: CN=tester");

  const Identity old("DNS:a", -3600);
  const std::string expired = refusal(old, trusting(old), "a");
  CHECK(expired.starts_with("the certificate of CN=tester expired at 20"));

  CHECK(refusal(old, context({.skip_verify = true}), "b") == "");
  const test_support::TempDir dir;
  const std::string ca = write_text(dir / "ca.pem", named.certificate_pem());
  CHECK(refusal(named, context({.ca_file = ca, .server_name = "a.example"}), "elsewhere") == "");
}

TEST_CASE("a server that wants a certificate, and gets none, one, or a strange one") {
  const Identity identity("DNS:a");
  const Identity stranger("DNS:a");
  const test_support::TempDir dir;
  TlsOptions options{.ca_file = write_text(dir / "ca.pem", identity.certificate_pem())};
  const auto outcome = [&] {
    TlsPair pair(identity, context(options), "a", true);
    IoOutcome how = pair.open();
    std::string buffer(1u << 16, '\0');
    // TLS 1.3 lets the client begin before the server has judged.
    for (int turn = 0; turn < 3 && how.kind != IoOutcome::Kind::kBroken; ++turn) {
      pair.server.turn();
      how = pair.client.read(buffer);
    }
    return pair.client.trouble();
  };
  CHECK(outcome() == "the server requires a client certificate");
  options.cert_file = write_text(dir / "a.pem", identity.certificate_pem());
  options.key_file = write_text(dir / "a.key", identity.key_pem());
  CHECK(outcome() == "");
  options.cert_file = write_text(dir / "s.pem", stranger.certificate_pem());
  options.key_file = write_text(dir / "s.key", stranger.key_pem());
  CHECK(outcome().starts_with("the server rejected the client certificate: "));
}

TEST_CASE("a refusal is heard though the server closed before we wrote") {
  const Identity identity("DNS:a");
  TlsPair pair(identity, trusting(identity), "a", true);
  REQUIRE(pair.open().kind == IoOutcome::Kind::kDone);
  pair.server.turn();
  pair.pipes.reset = true;
  CHECK(pair.client.write("question").kind == IoOutcome::Kind::kBroken);
  CHECK(pair.client.trouble() == "the server requires a client certificate");
}

TEST_CASE("who doesn't speak TLS is told from who does") {
  Pipes pipes;
  TlsStream client(context({}), std::make_unique<PipeStream>(pipes), "a", "h2");
  CHECK(client.open().kind == IoOutcome::Kind::kWouldBlock);
  SUBCASE("by an answer") {
    pipes.to_client = "HTTP/1.1 400 Bad Request\r\n\r\n";
    CHECK(client.open().kind == IoOutcome::Kind::kBroken);
    CHECK(client.trouble() == "the remote side responded without TLS");
  }
  SUBCASE("by its end") {
    pipes.server_ended = true;
    CHECK(client.open().kind == IoOutcome::Kind::kBroken);
    CHECK(client.trouble() ==
          "the remote side closed the connection during the TLS handshake; check that it uses TLS");
  }
}

TEST_CASE("files that are no certificate or key are named") {
  const Identity one("DNS:a");
  const Identity other("DNS:b");
  const test_support::TempDir dir;
  const std::string cert = write_text(dir / "a.pem", one.certificate_pem());
  const std::string key = write_text(dir / "a.key", one.key_pem());
  const std::string other_key = write_text(dir / "b.key", other.key_pem());
  std::string damaged = one.certificate_pem();
  damaged[damaged.find('\n') + 1] = 'A';  // valid base64, but not a DER sequence
  const std::string bad = write_text(dir / "bad.pem", one.certificate_pem() + damaged);
  const auto why = [](const TlsOptions& options) {
    const auto made = TlsContext::load(disk, options);
    return made ? "" : made.error().message;
  };
  CHECK(why({.ca_file = cert, .cert_file = cert, .key_file = key}) == "");
  CHECK(why({.ca_file = dir / "none"}).find(dir / "none") != std::string::npos);
  CHECK(why({.ca_file = key}) ==
        key + ": the file contains a PRIVATE KEY block instead of a certificate");
  CHECK(why({.ca_file = bad}).starts_with(bad + ": certificate 2 cannot be decoded"));
  CHECK(why({.cert_file = cert}) == "certificate " + cert + " was given without a private key");
  CHECK(why({.key_file = key}) == "key " + key + " was given without a certificate");
  CHECK(why({.cert_file = cert, .key_file = cert})
            .ends_with("the file contains a CERTIFICATE block instead of a private key"));
  CHECK(
      why({.cert_file = cert, .key_file = other_key}).ends_with("this is not the key for " + cert));
}

TEST_CASE("key exchange by RSA is there by name alone, as in Go") {
  const auto exchanges_by_rsa = [](const std::vector<std::string>& names) {
    const OpensslPtr<SSL_CTX, SSL_CTX_free> made(SSL_CTX_new(TLS_method()));
    REQUIRE(set_cipher_suites(made.get(), names));
    const STACK_OF(SSL_CIPHER)* const all = SSL_CTX_get_ciphers(made.get());
    int count = 0;
    for (int i = 0; i < sk_SSL_CIPHER_num(all); ++i) {
      count += SSL_CIPHER_get_kx_nid(sk_SSL_CIPHER_value(all, i)) == NID_kx_rsa ? 1 : 0;
    }
    return count;
  };
  CHECK(exchanges_by_rsa({}) == 0);
  CHECK(exchanges_by_rsa({"TLS_RSA_WITH_AES_128_GCM_SHA256"}) == 1);
}

}  // namespace
}  // namespace truss::net
