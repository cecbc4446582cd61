truss_library(auth
  SOURCES
    src/errors.cc
    src/jwt_claims.cc
    src/jwt_key.cc
    src/jwt_tokens.cc
    src/key_ranges.cc
    src/make_tokens.cc
    src/password.cc
    src/password_workers.cc
    src/permission_tree.cc
    src/picture.cc
    src/proved_passwords.cc
    src/requests.cc
    src/simple_tokens.cc
    src/store.cc
    src/store_changes.cc
  PUBLIC common cluster schema
  PRIVATE PkgConfig::nettle OpenSSL::Crypto)
