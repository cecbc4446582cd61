#pragma once

#include <map>
#include <string>

#include "truss/auth/store.h"

namespace truss::auth::testing {

/// An in-memory auth backend.
class MemoryBackend final : public AuthBackend {
 public:
  using Bucket = std::map<std::string, std::string>;

  void put(schema::BucketId bucket, ByteView key, ByteView value) override {
    buckets[bucket][std::string(key)] = value;
  }
  void remove(schema::BucketId bucket, ByteView key) override {
    buckets[bucket].erase(std::string(key));
  }
  Result<> for_each(schema::BucketId bucket,
                    const std::function<Result<>(ByteView, ByteView)>& visit) override {
    for (const auto& [key, value] : buckets[bucket]) TRUSS_TRY(visit(key, value));
    return {};
  }
  std::string at(schema::BucketId bucket, const std::string& key) { return buckets[bucket][key]; }

  std::map<schema::BucketId, Bucket> buckets;
};

/// A token provider whose tokens contain the user name, as in `alice@17`.
class PlainTokens final : public TokenProvider {
 public:
  void enable() override { on = true; }
  void disable() override { on = false; }
  Result<std::string> prefix() override { return std::string("p"); }
  Result<std::string> assign(std::string_view user, std::uint64_t, std::string_view,
                             std::uint64_t raft_index) override {
    return std::string(user) + "@" + std::to_string(raft_index);
  }
  std::optional<AuthInfo> info(std::string_view token) override {
    const std::string user(token.substr(0, token.find('@')));
    if (!on || gone.contains(user)) return std::nullopt;
    return AuthInfo{user, 0};
  }
  void invalidate_user(std::string_view user) override { gone[std::string(user)] = true; }

  bool on = false;
  std::map<std::string, bool> gone;
};

/// A newly opened auth store.
struct Fixture {
  explicit Fixture(CompatLevel level = CompatLevel::k36, MemoryBackend content = {})
      : backend(std::move(content)), store(backend, tokens, logger, {level, 4}) {
    recovered = store.recover();
  }
  /// Adds the root user and enables authentication.
  void secure() {
    (void)store.user_add({.name = "root", .no_password = true});
    (void)store.user_grant_role({"root", "root"});
    (void)store.enable();
  }
  /// Adds a user, and a role of the same name that has only the given permission.
  void allow(const std::string& user, schema::Permission permission) {
    (void)store.user_add({.name = user, .no_password = true});
    (void)store.role_add({user});
    (void)store.role_grant_permission({user, std::move(permission)});
    (void)store.user_grant_role({user, user});
  }
  AuthInfo now(const std::string& user) const { return {user, store.revision()}; }

  MemoryBackend backend;
  PlainTokens tokens;
  NullLogger logger;
  AuthStore store;
  Result<> recovered;
};

}  // namespace truss::auth::testing
