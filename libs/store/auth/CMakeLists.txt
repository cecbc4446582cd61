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
    src/requests.cc
    src/simple_tokens.cc
    src/state.cc
    src/store.cc
    src/store_changes.cc
  PUBLIC common cluster schema
  PRIVATE json PkgConfig::nettle OpenSSL::Crypto)
