#include "admission.h"

#include <doctest/doctest.h>

#include "../../store/auth/auth_fixture.h"
#include "truss/common/base64.h"

using namespace truss;
using namespace truss::auth;
using schema::PermissionType;

namespace {

/// Fake tokens that contain the auth revision at which they were issued: `alice@17`.
class DatedTokens final : public TokenProvider {
 public:
  void enable() override {}
  void disable() override {}
  Result<std::string> prefix() override { return std::string(); }
  Result<std::string> assign(std::string_view user, std::uint64_t revision, std::string_view,
                             std::uint64_t) override {
    return std::string(user) + "@" + std::to_string(revision);
  }
  std::optional<AuthInfo> info(std::string_view token) override {
    const auto at = token.find('@');
    if (at == std::string_view::npos) return std::nullopt;
    return AuthInfo{std::string(token.substr(0, at)),
                    std::stoull(std::string(token.substr(at + 1)))};
  }
  void invalidate_user(std::string_view) override {}
};

/// Users with passwords: root, a reader of every key, and guest, who may read from "a" to "b".
struct Members {
  Members() {
    REQUIRE(store.recover());
    add("root", {});
    REQUIRE(store.user_grant_role({"root", "root"}));
    add("reader", {PermissionType::kRead, std::string(1, '\0'), std::string(1, '\0')});
    add("guest", {PermissionType::kRead, "a", "b"});
    REQUIRE(store.user_add({.name = "locked", .no_password = true}));
  }
  void add(const std::string& name, schema::Permission permission) {
    REQUIRE(store.user_add({.name = name, .password = "pw:" + name}));
    if (name == "root") return;
    (void)store.role_add({name});
    (void)store.role_grant_permission({name, std::move(permission)});
    (void)store.user_grant_role({name, name});
  }
  int by_field(std::string_view field) const { return ui::admission(store, field, 4).status; }
  int by_password(const std::string& user, const std::string& password) const {
    return by_field("Basic " + base64_encode(user + ":" + password));
  }
  int by_token(const std::string& user, std::uint64_t revision) {
    return by_field(*tokens.assign(user, revision, {}, 0));
  }

  testing::MemoryBackend backend;
  DatedTokens tokens;
  NullLogger logger;
  AuthStore store{backend, tokens, logger, {CompatLevel::k36, 4}};
};

}  // namespace

TEST_CASE("the page is open to all while authentication is off") {
  const Members members;
  CHECK(members.by_field("") == 200);
  CHECK(members.by_password("nobody", "") == 200);
}

TEST_CASE("with authentication on, the page requires permission to read every key") {
  Members members;
  REQUIRE(members.store.enable());

  SUBCASE("by password") {
    CHECK(members.by_password("root", "pw:root") == 200);
    CHECK(members.by_password("reader", "pw:reader") == 200);
    CHECK(members.by_password("guest", "pw:guest") == 403);
  }
  SUBCASE("by token, until users or roles change") {
    const std::uint64_t now = members.store.revision();
    CHECK(members.by_token("reader", now) == 200);
    CHECK(members.by_token("guest", now) == 403);
    CHECK(members.by_token("reader", now - 1) == 401);
  }
  SUBCASE("other credentials are rejected") {
    CHECK(members.by_password("root", "pw:reader") == 401);
    CHECK(members.by_password("root", "") == 401);
    CHECK(members.by_password("nobody", "pw") == 401);
    CHECK(members.by_password("locked", "") == 401);
    for (const char* const field :
         {"", "Basic", "Basic ", "Basic !!", "Basic cm9vdA==", "Bearer x", "root"}) {
      CAPTURE(field);
      CHECK(members.by_field(field) == 401);
    }
  }
  SUBCASE("disabling authentication opens the page again") {
    members.store.disable();
    CHECK(members.by_field("") == 200);
  }
}
