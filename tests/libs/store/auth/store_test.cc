#include "truss/auth/store.h"

#include <doctest/doctest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "auth_fixture.h"
#include "truss/auth/errors.h"
#include "truss/auth/password.h"
#include "truss/common/base64.h"
#include "truss/schema/records.h"

using namespace truss;
using namespace truss::auth;
using namespace truss::auth::testing;
using schema::BucketId;
using schema::PermissionType;

namespace {

const std::string kFromKey(1, '\0');

template <class T>
bool fails(const Result<T>& result, const Error& error) {
  return !result && result.error() == error;
}

}  // namespace

TEST_CASE("a new database gets revision 1, and an existing one keeps its state") {
  Fixture fresh;
  REQUIRE(fresh.recovered);
  CHECK(fresh.store.revision() == 1);
  CHECK(fresh.backend.at(BucketId::kAuth, "authRevision") == schema::encode_u64(1));
  fresh.secure();
  fresh.allow("alice", {PermissionType::kRead, "a", "b"});

  Fixture again(CompatLevel::k36, fresh.backend);
  REQUIRE(again.recovered);
  CHECK(again.store.enabled());
  CHECK(again.tokens.on);
  CHECK(again.store.revision() == fresh.store.revision());
  CHECK(again.store.user_list() == std::vector<std::string>{"alice", "root"});
  CHECK(again.store.is_range_permitted(again.now("alice"), "a1", {}));
  CHECK(again.backend.buckets == fresh.backend.buckets);
}

TEST_CASE("a corrupt record is reported without its content") {
  MemoryBackend content;
  content.put(BucketId::kAuthUsers, "alice", "\x12\x7f$2a$");
  Fixture f(CompatLevel::k36, content);
  REQUIRE_FALSE(f.recovered);
  CHECK(f.recovered.error().message.find("$2a$") == std::string::npos);
}

TEST_CASE("every change increments the revision, and a no-op does not") {
  Fixture f;
  AuthStore& store = f.store;
  const auto costs = [&](auto&& change) {
    const std::uint64_t before = store.revision();
    (void)change();
    return store.revision() - before;
  };
  CHECK(costs([&] { return store.user_add({.name = "root", .no_password = true}); }) == 1);
  CHECK(costs([&] { return store.user_add({.name = "root", .no_password = true}); }) == 0);
  CHECK(costs([&] { return store.user_grant_role({"root", "root"}); }) == 1);
  CHECK(costs([&] { return store.user_grant_role({"root", "root"}); }) == 0);
  CHECK(costs([&] { return store.role_add({"r"}); }) == 1);
  CHECK(costs([&] {
          return store.role_grant_permission({"r", schema::Permission{{}, "k", ""}});
        }) == 1);
  CHECK(costs([&] { return store.enable(); }) == 0);
  CHECK(costs([&] {
          store.disable();
          return 0;
        }) == 1);
  CHECK(costs([&] {
          store.disable();
          return 0;
        }) == 0);
}

TEST_CASE("invalid requests get etcd's errors") {
  Fixture f;
  AuthStore& store = f.store;
  CHECK(fails(store.enable(), errors::root_user_not_exist()));
  CHECK(fails(store.user_add({}), errors::user_empty()));
  CHECK(fails(store.role_add({}), errors::role_empty()));
  REQUIRE(store.user_add({.name = "root", .no_password = true}));
  CHECK(fails(store.enable(), errors::root_role_not_exist()));
  CHECK(fails(store.user_add({.name = "root"}), errors::user_already_exist()));
  CHECK(fails(store.user_grant_role({"root", "r"}), errors::role_not_found()));
  CHECK(fails(store.user_grant_role({"nobody", "root"}), errors::user_not_found()));
  CHECK(fails(store.user_revoke_role({"root", "root"}), errors::role_not_granted()));
  CHECK(fails(store.user_delete({"nobody"}), errors::user_not_found()));
  CHECK(fails(store.user_change_password({.name = "nobody"}), errors::user_not_found()));
  CHECK(fails(store.role_delete({"r"}), errors::role_not_found()));
  REQUIRE(store.role_add({"r"}));
  CHECK(fails(store.role_add({"r"}), errors::role_already_exist()));
  CHECK(fails(store.role_grant_permission({"r", {}}), errors::permission_not_given()));
  CHECK(fails(store.role_revoke_permission({"r", "k", ""}), errors::permission_not_granted()));
  CHECK(fails(store.user_get("nobody"), errors::user_not_found()));
  CHECK(fails(store.role_get("nobody"), errors::role_not_found()));
  CHECK(fails(store.authenticate({"root", ""}, 1), errors::auth_not_enabled()));
  CHECK(fails(store.password_check("root"), errors::auth_not_enabled()));
}

TEST_CASE("the root user and role cannot be removed while authentication is enabled") {
  Fixture f;
  f.secure();
  REQUIRE(f.store.role_add({"root"}));
  CHECK(fails(f.store.user_delete({"root"}), errors::invalid_auth_management()));
  CHECK(fails(f.store.user_revoke_role({"root", "root"}), errors::invalid_auth_management()));
  CHECK(fails(f.store.role_delete({"root"}), errors::invalid_auth_management()));
  f.store.disable();
  CHECK(f.store.user_revoke_role({"root", "root"}));
  CHECK(f.store.user_delete({"root"}));
}

TEST_CASE("inverted ranges are rejected since 3.5, and grant nothing before") {
  const schema::Permission upside_down{PermissionType::kReadWrite, "z", "a"};
  Fixture now;
  REQUIRE(now.store.role_add({"r"}));
  CHECK(fails(now.store.role_grant_permission({"r", upside_down}),
              errors::invalid_auth_management()));
  CHECK(fails(now.store.role_grant_permission({"r", schema::Permission{{}, "", "b"}}),
              errors::invalid_auth_management()));
  CHECK(now.store.role_grant_permission({"r", schema::Permission{{}, "z", kFromKey}}));

  Fixture then(CompatLevel::k34);
  then.secure();
  then.allow("alice", upside_down);
  CHECK(then.store.role_get("alice")->size() == 1);
  for (const char* key : {"a", "b", "z"}) {
    CHECK(fails(then.store.is_put_permitted(then.now("alice"), key), errors::permission_denied()));
  }
}

// The expected results come from pkg/adt in etcd 3.6.14 and 3.7.1. In every case, the user may read
// the first key itself.
TEST_CASE("empty ranges are authorized according to the shape of etcd's permission tree") {
  struct Row {
    std::vector<std::pair<std::string, std::string>> permissions;  // in the roles' order
    std::string key, end;
    bool until_36, since_37;
  };
  const std::string open = kFromKey;
  const std::vector<Row> rows = {
      {{{"c", ""}}, "c", "a", true, true},
      {{{"a", ""}}, "a", "a", true, true},
      {{{"a", ""}, {"f", ""}}, "f", "a", false, false},
      {{{"c", ""}, {"a", open}}, "f", "b", false, false},
      {{{"b", open}, {"c", ""}}, "f", "b", true, true},
      {{{"a", ""}, {"a", open}, {"a", "ac"}}, "f", "a", true, false},
      {{{"b", open}, {"f", "fd"}, {"b", ""}}, "f", "a", false, true},
  };
  for (const Row& row : rows) {
    for (const CompatLevel level : {CompatLevel::k34, CompatLevel::k36, CompatLevel::k37}) {
      CAPTURE(row.permissions.size());
      CAPTURE(level);
      Fixture f(level);
      f.secure();
      REQUIRE(f.store.user_add({.name = "alice", .no_password = true}));
      int number = 0;
      for (const auto& [first, last] : row.permissions) {
        const std::string role = "r" + std::to_string(number++);
        REQUIRE(f.store.role_add({role}));
        const schema::Permission given{PermissionType::kReadWrite, first, last};
        REQUIRE(f.store.role_grant_permission({role, given}));
        REQUIRE(f.store.user_grant_role({"alice", role}));
      }
      CHECK(f.store.is_range_permitted(f.now("alice"), row.key, row.end).has_value() ==
            (level == CompatLevel::k37 ? row.since_37 : row.until_36));
      CHECK(f.store.is_delete_range_permitted(f.now("alice"), row.key, row.end).has_value() ==
            f.store.is_range_permitted(f.now("alice"), row.key, row.end).has_value());
    }
  }
}

TEST_CASE("permissions of several roles together cover a range") {
  Fixture f;
  f.secure();
  f.allow("alice", {PermissionType::kRead, "a", "c"});
  REQUIRE(f.store.role_add({"more"}));
  const auto grant = [&](schema::Permission p) {
    REQUIRE(f.store.role_grant_permission({"more", std::move(p)}));
  };
  grant({PermissionType::kReadWrite, "c", "e"});
  grant({PermissionType::kWrite, "e", kFromKey});
  REQUIRE(f.store.user_grant_role({"alice", "more"}));
  const auto may_read = [&](ByteView key, ByteView end) {
    return f.store.is_range_permitted(f.now("alice"), key, end).has_value();
  };
  CHECK(may_read("b", "d"));
  CHECK(may_read("a", "e"));
  CHECK(may_read("dz", {}));
  CHECK_FALSE(may_read("a", "e0"));
  CHECK_FALSE(may_read("d", kFromKey));
  CHECK_FALSE(may_read("e", {}));
  CHECK(f.store.is_delete_range_permitted(f.now("alice"), "c", kFromKey));
  CHECK_FALSE(f.store.is_delete_range_permitted(f.now("alice"), "b", "d"));
  CHECK(f.store.is_put_permitted(f.now("alice"), "\xff\xff"));
}

TEST_CASE("a request needs a named, existing user and a current auth revision") {
  Fixture f;
  CHECK(f.store.is_put_permitted({}, "k"));
  CHECK(f.store.is_admin_permitted({}));
  f.secure();
  const AuthInfo before = f.now("root");
  CHECK(f.store.is_put_permitted(before, "k"));
  CHECK(fails(f.store.is_put_permitted({}, "k"), errors::user_empty()));
  CHECK(fails(f.store.is_admin_permitted({}), errors::user_empty()));
  CHECK(fails(f.store.is_put_permitted(f.now("nobody"), "k"), errors::permission_denied()));
  CHECK(fails(f.store.is_admin_permitted(f.now("nobody")), errors::user_not_found()));
  REQUIRE(f.store.role_add({"r"}));
  CHECK(fails(f.store.is_put_permitted(before, "k"), errors::old_revision()));
  CHECK(f.store.is_admin_permitted(before));
}

TEST_CASE("changing or deleting a role changes its users' permissions") {
  Fixture f;
  f.secure();
  f.allow("alice", {PermissionType::kRead, "k", ""});
  const auto may_read = [&] {
    return f.store.is_range_permitted(f.now("alice"), "k", {}).has_value();
  };
  CHECK(may_read());
  REQUIRE(
      f.store.role_grant_permission({"alice", schema::Permission{PermissionType::kWrite, "k"}}));
  CHECK(f.store.role_get("alice")->size() == 1);
  CHECK_FALSE(may_read());
  CHECK(f.store.is_put_permitted(f.now("alice"), "k"));
  REQUIRE(f.store.role_delete({"alice"}));
  CHECK_FALSE(f.store.is_put_permitted(f.now("alice"), "k"));
  CHECK(f.store.user_get("alice")->empty());
  CHECK_FALSE(f.store.has_role("alice", "alice"));
}

TEST_CASE("a simple token uses the current revision, and is invalid once its user is deleted") {
  Fixture f;
  f.secure();
  REQUIRE(f.store.user_add(
      {.name = "alice", .hashed_password = base64_encode(hash_password("secret", 4).value())}));
  const auto token = f.store.authenticate({"alice", "p"}, 17);
  REQUIRE(token);
  CHECK(f.store.info_from_token(*token) == f.now("alice"));
  CHECK(fails(f.store.authenticate({"root", "p"}, 18), errors::auth_failed()));
  CHECK(fails(f.store.authenticate({"nobody", "p"}, 18), errors::auth_failed()));
  REQUIRE(f.store.user_delete({"alice"}));
  CHECK_FALSE(f.store.info_from_token(*token));
}

TEST_CASE("a snapshot invalidates the tokens of users that it deletes or gives a new password") {
  Fixture f;
  f.secure();
  const std::string hashed = base64_encode(hash_password("secret", 4).value());
  for (const char* user : {"alice", "bob", "carol"}) {
    REQUIRE(f.store.user_add({.name = user, .hashed_password = hashed}));
  }
  Fixture leader(CompatLevel::k36, f.backend);
  REQUIRE(leader.store.user_delete({"alice"}));
  REQUIRE(leader.store.user_change_password({"bob", "", base64_encode("another")}));
  f.backend.buckets = leader.backend.buckets;
  REQUIRE(f.store.recover());
  CHECK_FALSE(f.store.info_from_token("alice@1"));
  CHECK_FALSE(f.store.info_from_token("bob@1"));
  CHECK(f.store.info_from_token("carol@1") == f.now("carol"));
}

TEST_CASE("a login is checked against the hash at one auth revision") {
  Fixture f;
  f.secure();
  const std::string hash = hash_password("secret", 4).value();
  REQUIRE(f.store.user_add({.name = "alice", .hashed_password = base64_encode(hash)}));
  const PasswordCheck alice = f.store.password_check("alice").value();
  CHECK(alice.hash == hash);
  CHECK(alice.revision == f.store.revision());
  CHECK(alice.refusal == errors::auth_failed());
  CHECK(f.store.password_check("nobody")->hash.empty());
  CHECK(f.store.password_check("nobody")->refusal == errors::auth_failed());
  CHECK(f.store.password_check("root")->hash.empty());
  CHECK(f.store.password_check("root")->refusal == errors::no_password_user());
  CHECK(fails(f.store.user_change_password({.name = "alice", .hashed_password = "no base64"}),
              errors::no_password_user()));
  CHECK(f.store.password_check("alice")->hash == hash);
}

TEST_CASE("a 3.4 entry contains the plaintext password") {
  Fixture f(CompatLevel::k34);
  f.secure();
  const auto has_password = [&](const std::string& user, const std::string& password) {
    return password_matches(f.store.password_check(user)->hash, password);
  };
  REQUIRE(f.store.user_add({.name = "alice", .password = "secret"}));
  CHECK(has_password("alice", "secret"));
  // etcd 3.4.23 hashes the first 72 bytes, even of an empty password, and also sets a password for
  // a user who had none.
  REQUIRE(f.store.user_add({.name = "long", .password = std::string(80, 'x')}));
  CHECK(has_password("long", std::string(72, 'x')));
  const std::string other = base64_encode(hash_password("other", 4).value());
  REQUIRE(f.store.user_add({.name = "both", .password = "plain", .hashed_password = other}));
  CHECK(has_password("both", "plain"));
  REQUIRE(f.store.user_add({.name = "upgrading", .hashed_password = other}));
  CHECK(has_password("upgrading", "other"));
  REQUIRE(f.store.user_add({.name = "empty"}));
  CHECK(has_password("empty", ""));
  REQUIRE(f.store.user_add({.name = "zero", .password = std::string("a\0b", 3)}));
  CHECK(has_password("zero", std::string("a\0b", 3)));
  REQUIRE(f.store.user_change_password({.name = "root", .password = "new"}));
  CHECK(f.store.password_check("root")->refusal == errors::no_password_user());
  CHECK(f.backend.at(BucketId::kAuthUsers, "root").find("$2a$") != std::string::npos);
}

TEST_CASE("the root role lists its permissions since 3.6") {
  for (const CompatLevel level : {CompatLevel::k34, CompatLevel::k35, CompatLevel::k36}) {
    Fixture f(level);
    REQUIRE(f.store.role_add({"root"}));
    CHECK(f.store.role_get("root")->size() == (level == CompatLevel::k36 ? 1 : 0));
  }
}

TEST_CASE("records match those of etcd 3.4.23 after the same changes") {
  Fixture f(CompatLevel::k34);
  AuthStore& store = f.store;
  const auto grant = [&](const std::string& role, PermissionType type, const std::string& key,
                         const std::string& end) {
    REQUIRE(store.role_grant_permission({role, schema::Permission{type, key, end}}));
  };
  REQUIRE(store.user_add({.name = "alice", .password = "alicepw"}));
  REQUIRE(store.user_add({.name = "bob", .no_password = true}));
  REQUIRE(store.role_add({"root"}));
  REQUIRE(store.role_add({"writers"}));
  REQUIRE(store.role_add({"readers"}));
  grant("writers", PermissionType::kReadWrite, "k1", "");
  grant("writers", PermissionType::kWrite, "a", "b");
  grant("writers", PermissionType::kRead, "a", "b");
  grant("writers", PermissionType::kRead, kFromKey, kFromKey);
  grant("writers", PermissionType::kRead, "z", "a");
  grant("readers", PermissionType::kRead, "a", "b");
  grant("readers", PermissionType::kReadWrite, "a", "b");
  REQUIRE(store.user_grant_role({"alice", "writers"}));
  REQUIRE(store.user_grant_role({"alice", "readers"}));
  REQUIRE(store.user_grant_role({"bob", "readers"}));
  REQUIRE(store.role_revoke_permission({"writers", "k1", ""}));

  using namespace std::string_literals;
  CHECK(f.backend.at(BucketId::kAuth, "authRevision") == "\0\0\0\0\0\0\0\x11"s);
  CHECK(f.backend.at(BucketId::kAuthRoles, "readers") ==
        "\n\areaders\x12\b\b\x02\x12\x01"
        "a\x1a\x01"
        "b"s);
  CHECK(f.backend.at(BucketId::kAuthRoles, "root") == "\n\x04root"s);
  CHECK(f.backend.at(BucketId::kAuthRoles, "writers") ==
        "\n\awriters\x12\x06\x12\x01\0\x1a\x01\0\x12\x06\x12\x01"
        "a\x1a\x01"
        "b\x12\x06\x12\x01z\x1a\x01"
        "a"s);
  CHECK(f.backend.at(BucketId::kAuthUsers, "bob") ==
        "\n\x03"
        "bob\x1a\areaders\"\x02\b\x01"s);
  std::string alice = f.backend.at(BucketId::kAuthUsers, "alice");
  REQUIRE(alice.size() == 89);
  alice.replace(9, 60, "");  // the hash is salted, so it differs each time
  CHECK(alice ==
        "\n\x05"
        "alice\x12<\x1a\areaders\x1a\awriters\"\0"s);
}

TEST_CASE("a name that is too long for a bolt key is rejected when it is applied") {
  Fixture f(CompatLevel::k36);
  CHECK(f.store.role_add({std::string(32768, 'r')}));
  CHECK(f.store.role_add({std::string(32769, 'r')}).error().code == Code::kInvalidArgument);
  CHECK(f.store.user_add({.name = std::string(32769, 'u')}).error().code == Code::kInvalidArgument);
}

TEST_CASE("a set of keys is checked like each of its keys, with one lookup per granted range") {
  Fixture f;
  f.allow("app", {PermissionType::kWrite, "b", "d"});
  f.allow("app", {PermissionType::kReadWrite, "e", ""});
  f.allow("app", {PermissionType::kRead, "f", "g"});
  f.allow("app", {PermissionType::kWrite, "x", std::string(1, '\0')});
  f.secure();
  const std::vector<std::string> all = {"a", "b", "b1", "c", "d", "e", std::string("e\0", 2),
                                        "f", "x", "z"};
  for (const AuthInfo& by :
       {f.now("app"), f.now("root"), f.now("unknown"), AuthInfo{"app", 1}, AuthInfo{}}) {
    for (unsigned subset = 0; subset < 1U << all.size(); ++subset) {
      std::set<std::string, std::less<>> keys;
      Result<> writable;
      Result<> readable;
      for (std::size_t i = 0; i < all.size(); ++i) {
        if ((subset >> i & 1U) == 0) continue;
        keys.insert(all[i]);
        if (writable) writable = f.store.is_put_permitted(by, all[i]);
        if (readable) readable = f.store.is_range_permitted(by, all[i], {});
      }
      std::size_t lookups = 0;
      const auto first_from = [&](ByteView from) {
        ++lookups;
        const auto it = keys.lower_bound(from);
        return it == keys.end() ? std::nullopt : std::optional(*it);
      };
      const auto text = [](const Result<>& status) { return status ? "" : status.error().message; };
      REQUIRE(text(f.store.are_keys_permitted(by, PermissionType::kWrite, first_from)) ==
              text(writable));
      REQUIRE(lookups <= f.store.writable_ranges("app") + 1);
      REQUIRE(text(f.store.are_keys_permitted(by, PermissionType::kRead, first_from)) ==
              text(readable));
    }
  }
}

TEST_CASE("users who share roles follow each change of those roles") {
  Fixture f;
  f.allow("first", {PermissionType::kWrite, "a", ""});
  REQUIRE(f.store.user_add({.name = "second", .no_password = true}));
  REQUIRE(f.store.user_grant_role({"second", "first"}));
  f.secure();
  const auto may_put = [&](const std::string& user, ByteView key) {
    return f.store.is_put_permitted(f.now(user), key).has_value();
  };
  CHECK((may_put("first", "a") && may_put("second", "a") && !may_put("second", "b")));
  REQUIRE(f.store.role_grant_permission({"first", {{PermissionType::kWrite, "b", ""}}}));
  CHECK((may_put("first", "b") && may_put("second", "b")));
  REQUIRE(f.store.user_revoke_role({"first", "first"}));
  CHECK((!may_put("first", "b") && may_put("second", "b")));
  REQUIRE(f.store.role_delete({"first"}));
  REQUIRE(f.store.role_add({"first"}));
  REQUIRE(f.store.user_grant_role({"first", "first"}));
  CHECK((!may_put("first", "b") && !may_put("second", "b")));
  CHECK(f.store.user_get("second")->empty());
}
