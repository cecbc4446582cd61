#include "truss/auth/password.h"

#include <doctest/doctest.h>

using namespace truss;
using namespace truss::auth;

TEST_CASE("a hash has Go's format, is salted, and matches only its password") {
  const std::string hash = hash_password("secret", 4).value();
  CHECK(hash.size() == 60);
  CHECK(hash.starts_with("$2a$04$"));
  CHECK(hash != hash_password("secret", 4).value());
  CHECK(password_matches(hash, "secret"));
  CHECK_FALSE(password_matches(hash, "Secret"));
  CHECK_FALSE(password_matches(hash, ""));
}

TEST_CASE("hashes from other implementations match, including for bytes above 127") {
  // Test vectors from crypt_blowfish, which Go's tests also use. Go ignores the version letter.
  for (const char* version : {"$2a$", "$2b$", "$2y$"}) {
    const std::string v = version;
    CHECK(password_matches(v + "05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW", "U*U"));
    CHECK(password_matches(v + "05$/OK.fbVrR/bpIqNJ5ianF.Sa7shbm4.OzKpvFnX1pQLmQW96oUlCq", "\xa3"));
  }
}

TEST_CASE("a malformed hash matches no password") {
  for (const char* text :
       {"", "$2a$", "secret", "$2a$99$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW",
        "$1a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"}) {
    CHECK_FALSE(password_matches(text, "U*U"));
    CHECK_FALSE(password_matches(text, ""));
  }
}

TEST_CASE("passwords longer than bcrypt's limit are rejected") {
  CHECK(hash_password(std::string(72, 'x'), 4));
  CHECK(hash_password(std::string(73, 'x'), 4).error().message ==
        "bcrypt: password length exceeds 72 bytes");
}

TEST_CASE("a zero byte is part of a password") {
  const std::string hash = hash_password(std::string("a\0b", 3), 4).value();
  CHECK(password_matches(hash, std::string("a\0b", 3)));
  CHECK_FALSE(password_matches(hash, std::string("a\0c", 3)));
  CHECK_FALSE(password_matches(hash, "a"));
}

TEST_CASE("a cost below the minimum is replaced by the default") {
  CHECK(hash_password("x", 3).value().starts_with("$2a$10$"));
}
