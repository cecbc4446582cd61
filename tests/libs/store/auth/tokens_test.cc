#include <doctest/doctest.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <memory>

#include "truss/auth/make_tokens.h"
#include "truss/common/base64.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/common/testing/sim_runtime.h"

using namespace truss;
using namespace truss::auth;

namespace {

std::string pem(EVP_PKEY* key, bool open) {
  BIO* out = BIO_new(BIO_s_mem());
  if (open) {
    PEM_write_bio_PUBKEY(out, key);
  } else {
    PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
  }
  char* text = nullptr;
  const long size = BIO_get_mem_data(out, &text);
  std::string result(text, static_cast<std::size_t>(size));
  BIO_free(out);
  return result;
}

struct KeyPair {
  std::string open, secret;
};
KeyPair new_key_pair(const std::string& method) {
  EVP_PKEY* key = nullptr;
  if (method.starts_with("ES")) {
    key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC",
                            method == "ES256"   ? "P-256"
                            : method == "ES384" ? "P-384"
                                                : "P-521");
  } else if (method == "EdDSA") {
    key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  } else {
    key = EVP_RSA_gen(2048);
  }
  REQUIRE(key != nullptr);
  KeyPair pair{pem(key, true), pem(key, false)};
  EVP_PKEY_free(key);
  return pair;
}

/// The RSA key is reused, because generating one is slow.
KeyPair key_pair(const std::string& method) {
  if (method.starts_with("ES") || method == "EdDSA") return new_key_pair(method);
  static const KeyPair rsa = new_key_pair(method);
  return rsa;
}

struct World {
  truss::testing::SimRuntime runtime{1};
  truss::testing::SimFileSystem files;
  truss::testing::MemoryLogger logger;

  void write(const std::string& path, const std::string& text) {
    OpenOptions options;
    options.create = options.write = options.truncate = true;
    auto file = files.open(path, options).value();
    REQUIRE(file->pwrite(text, 0));
  }
  Result<std::unique_ptr<TokenProvider>> make(const std::string& options,
                                              Duration ttl = std::chrono::seconds(300)) {
    return make_tokens(options, ttl, files, runtime, logger);
  }
};

std::string claims_of(const std::string& token) {
  const std::size_t from = token.find('.') + 1;
  return base64_decode_lenient(token.substr(from, token.rfind('.') - from)).value();
}

}  // namespace

TEST_CASE("a token with the longest TTL is valid") {
  World world;
  world.write("/key", "secret");
  world.runtime.clock().advance(std::chrono::hours(1));
  for (const std::string options : {"simple", "jwt,sign-method=HS256,priv-key=/key,ttl=2562047h"}) {
    CAPTURE(options);
    auto tokens = world.make(options, Duration::max()).value();
    tokens->enable();
    const std::string token = tokens->assign("alice", 7, tokens->prefix().value(), 42).value();
    world.runtime.clock().advance(std::chrono::years(1));
    CHECK(tokens->info(token).has_value());
  }
}

TEST_CASE("a simple token is 16 letters and its entry's index, and stays valid while it is used") {
  World world;
  auto tokens = world.make("simple", std::chrono::seconds(10)).value();
  tokens->enable();
  const std::string prefix = tokens->prefix().value();
  CHECK(prefix.size() == 16);
  CHECK(std::all_of(prefix.begin(), prefix.end(), [](char c) { return std::isalpha(c); }));
  CHECK(prefix != tokens->prefix().value());
  const std::string token = tokens->assign("alice", 7, prefix, 42).value();
  CHECK(token == prefix + ".42");
  for (int use = 0; use < 5; ++use) {
    world.runtime.clock().advance(std::chrono::seconds(9));
    CHECK(tokens->info(token) == AuthInfo{"alice", 0});
  }
  world.runtime.clock().advance(std::chrono::seconds(11));
  CHECK_FALSE(tokens->info(token));
}

TEST_CASE("simple tokens are discarded when their user is deleted or authentication is disabled") {
  World world;
  auto tokens = world.make("simple").value();
  tokens->enable();
  const std::string alice = tokens->assign("alice", 1, "a", 1).value();
  const std::string bob = tokens->assign("bob", 1, "b", 2).value();
  tokens->invalidate_user("alice");
  CHECK_FALSE(tokens->info(alice));
  CHECK(tokens->info(bob));
  tokens->disable();
  CHECK_FALSE(tokens->info(bob));
  CHECK_FALSE(tokens->info(tokens->assign("bob", 1, "c", 3).value()));
}

TEST_CASE("JWTs have etcd's claims, and each signing method accepts only its own tokens") {
  const std::vector<std::string> methods = {"HS256", "HS384", "HS512", "RS256", "RS384",
                                            "RS512", "PS256", "PS384", "PS512", "ES256",
                                            "ES384", "ES512", "EdDSA"};
  World world;
  const KeyPair rsa = key_pair("RS256");
  std::vector<std::unique_ptr<TokenProvider>> signers;
  std::vector<std::string> given;
  for (const std::string& method : methods) {
    const KeyPair keys = method[0] == 'R' || method[0] == 'P' ? rsa : key_pair(method);
    world.write("/" + method + ".pub", keys.open);
    world.write("/" + method + ".key", keys.secret);
    signers.push_back(
        world.make("jwt,ttl=1m,sign-method=" + method + ",priv-key=/" + method + ".key").value());
    given.push_back(signers.back()->assign("al\"ice", 7, "", 0).value());
    CHECK(claims_of(given.back()) ==
          R"({"exp":)" +
              std::to_string(std::chrono::duration_cast<std::chrono::seconds>(
                                 world.runtime.clock().wall().time_since_epoch())
                                 .count() +
                             60) +
              R"(,"revision":7,"username":"al\"ice"})");
  }
  for (std::size_t i = 0; i < methods.size(); ++i) {
    for (std::size_t j = 0; j < methods.size(); ++j) {
      CAPTURE(methods[i]);
      CAPTURE(methods[j]);
      CHECK(signers[i]->info(given[j]).has_value() == (i == j));
    }
    CHECK(signers[i]->info(given[i]) == AuthInfo{"al\"ice", 7});
  }
  world.runtime.clock().advance(std::chrono::seconds(61));
  CHECK_FALSE(signers[3]->info(given[3]));  // remembered
  CHECK_FALSE(world.make("jwt,sign-method=RS256,pub-key=/RS256.pub").value()->info(given[3]));
}

TEST_CASE("a public key verifies and can't sign") {
  World world;
  const KeyPair keys = key_pair("ES256");
  world.write("/pub", keys.open);
  world.write("/key", keys.secret);
  const auto signer = world.make("jwt,sign-method=ES256,pub-key=/pub,priv-key=/key").value();
  const auto reader = world.make("jwt,sign-method=ES256,pub-key=/pub").value();
  const std::string token = signer->assign("alice", 3, "", 0).value();
  CHECK(reader->info(token) == AuthInfo{"alice", 3});
  CHECK(reader->assign("alice", 3, "", 0).error().message ==
        "auth: token signing attempted with verify-only key");
}

TEST_CASE("a public key is never used as an HMAC secret, whatever the token claims") {
  World world;
  const KeyPair keys = key_pair("RS256");
  world.write("/pub", keys.open);
  const auto forger = world.make("jwt,sign-method=HS256,priv-key=/pub").value();
  const auto reader = world.make("jwt,sign-method=RS256,pub-key=/pub").value();
  CHECK_FALSE(reader->info(forger->assign("root", 3, "", 0).value()));
}

TEST_CASE("truncated, extended and malformed tokens are rejected") {
  World world;
  world.write("/secret", "0123456789abcdef");
  const auto tokens = world.make("jwt,sign-method=HS256,priv-key=/secret").value();
  const std::string good = tokens->assign("alice", 3, "", 0).value();
  for (std::size_t cut = 0; cut < good.size(); ++cut)
    CHECK_FALSE(tokens->info(good.substr(0, cut)));
  for (const std::string& bad :
       {good + "A", good + "=", good + ".", "." + good, std::string("..")}) {
    CHECK_FALSE(tokens->info(bad));
  }
  CHECK(tokens->info(good));
}

TEST_CASE("the log names the cause of each rejected JWT, however often another cause occurs") {
  World world;
  world.write("/secret", "one");
  world.write("/other", "two");
  const auto issue = [&](const std::string& options) {
    return world.make("jwt," + options).value()->assign("alice", 3, "", 0).value();
  };
  const auto tokens = world.make("jwt,sign-method=HS256,priv-key=/secret").value();
  const std::string good = issue("sign-method=HS256,priv-key=/secret,ttl=10s");
  CHECK(tokens->info(good));
  CHECK_FALSE(world.logger.contains("failed to parse a JWT token"));

  world.runtime.run_for(std::chrono::seconds(11));
  CHECK_FALSE(tokens->info(good));
  CHECK(world.logger.contains("the token expired"));
  for (int i = 0; i < 100; ++i) CHECK_FALSE(tokens->info(good));
  CHECK_FALSE(tokens->info(issue("sign-method=HS256,priv-key=/other")));
  CHECK(world.logger.contains("signature does not match this member's key"));
  CHECK_FALSE(tokens->info(issue("sign-method=HS512,priv-key=/secret")));
  CHECK(world.logger.contains("signing method is not HS256"));
  CHECK_FALSE(tokens->info("simple.12"));
  CHECK(world.logger.contains("is not a JWT"));
  CHECK_FALSE(world.logger.contains(good.substr(good.rfind('.'))));
}

TEST_CASE("changed key files are reloaded, and invalid ones leave the old keys in use") {
  World world;
  world.write("/secret", "one");
  const auto tokens = world.make("jwt,sign-method=HS256,priv-key=/secret").value();
  const std::string old = tokens->assign("alice", 3, "", 0).value();
  world.write("/secret", "");
  world.runtime.run_for(std::chrono::seconds(6));
  CHECK(tokens->info(old));
  CHECK(world.logger.contains("/secret: the file is empty"));
  world.write("/secret", "two");
  world.runtime.run_for(std::chrono::seconds(6));
  CHECK_FALSE(tokens->info(old));
  CHECK(tokens->info(tokens->assign("alice", 3, "", 0).value()));
}

TEST_CASE("invalid options are rejected with an error that names them") {
  World world;
  const KeyPair rsa = key_pair("RS256");
  const KeyPair ec = key_pair("ES384");
  world.write("/rsa.pub", rsa.open);
  world.write("/ec.pub", ec.open);
  world.write("/ec.key", ec.secret);
  world.write("/empty", "");
  const auto why = [&](const std::string& options) { return world.make(options).error().message; };
  CHECK(why("plain") ==
        "auth: invalid auth options: \"plain\" is not a token type; use simple or jwt");
  CHECK(why("jwt,priv-key") ==
        "auth: invalid auth options: \"priv-key\" must have the form NAME=VALUE");
  CHECK(why("jwt,ttl=1s,ttl=2s") == "auth: invalid auth options: ttl is given twice");
  CHECK(why("jwt").starts_with("auth: invalid auth options: sign-method \"\" is not supported"));
  CHECK(why("jwt,sign-method=none").starts_with("auth: invalid auth options: sign-method"));
  CHECK(why("jwt,sign-method=RS256,ttl=5").ends_with("is not a valid duration (example: 5m)"));
  CHECK(why("jwt,sign-method=RS256") == "auth: missing key data");
  CHECK(why("jwt,sign-method=HS256,pub-key=/rsa.pub") == "auth: missing key data");
  CHECK(why("jwt,sign-method=HS256,priv-key=/empty") == "auth: missing key data");
  CHECK(why("jwt,sign-method=RS256,pub-key=/ec.pub") ==
        "pub-key has the wrong key type for signing method RS256");
  CHECK(why("jwt,sign-method=ES256,pub-key=/ec.pub") ==
        "pub-key has the wrong key type for signing method ES256");
  CHECK(why("jwt,sign-method=RS256,pub-key=/nowhere").find("/nowhere") != std::string::npos);
  world.write("/other.pub", key_pair("ES384").open);
  CHECK(why("jwt,sign-method=ES384,pub-key=/other.pub,priv-key=/ec.key") ==
        "auth: public and private keys don't match");
  CHECK(world.make("jwt,sign-method=ES384,pub-key=/ec.pub,priv-key=/ec.key,colour=red"));
  CHECK(world.logger.contains("colour"));
}
