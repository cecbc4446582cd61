#include "truss/auth/requests.h"

#include <doctest/doctest.h>

#include "truss/common/coding.h"

using namespace truss;
using namespace truss::auth;

namespace {

template <class T>
T decode(ByteView bytes) {
  auto request = request_of(T::kField);
  REQUIRE(request);
  FieldReader root(ByteView{});
  read(*request, bytes, root);
  REQUIRE(root.ok());
  CHECK(field_of(*request) == T::kField);
  return std::get<T>(*request);
}

std::string message(std::initializer_list<std::pair<std::uint32_t, std::string>> fields) {
  std::string out;
  for (const auto& [field, bytes] : fields) PbWriter(out).put_bytes(field, bytes);
  return out;
}

}  // namespace

TEST_CASE("each request decodes its fields") {
  const auto add = decode<UserAddRequest>(message({{1, "u"}, {2, "p"}, {3, "\x08\x01"}, {4, "h"}}));
  CHECK(add.name == "u");
  CHECK(add.password == "p");
  CHECK(add.hashed_password == "h");
  CHECK(add.no_password);
  CHECK(decode<UserChangePasswordRequest>(message({{1, "u"}, {3, "h"}})).hashed_password == "h");
  CHECK(decode<AuthenticateRequest>(message({{1, "u"}, {3, "t"}})).simple_token == "t");
  CHECK(decode<UserGrantRoleRequest>(message({{1, "u"}, {2, "r"}})).role == "r");
  CHECK(decode<UserRevokeRoleRequest>(message({{1, "u"}, {2, "r"}})).user == "u");
  CHECK(decode<RoleGetRequest>(message({{1, "r"}})).name == "r");
  const auto revoke = decode<RoleRevokePermissionRequest>(message({{1, "r"}, {2, "k"}, {3, "e"}}));
  CHECK(revoke.role + revoke.key + revoke.range_end == "rke");
}

TEST_CASE("a permission may be absent, or present with default values") {
  CHECK_FALSE(decode<RoleGrantPermissionRequest>(message({{1, "r"}})).permission);
  const auto grant = decode<RoleGrantPermissionRequest>(message({{1, "r"}, {2, ""}}));
  CHECK(grant.permission == schema::Permission{});
  const auto full = decode<RoleGrantPermissionRequest>(
      message({{1, "r"}, {2, "\x08\x02" + message({{2, "k"}, {3, "e"}})}}));
  CHECK(full.permission == schema::Permission{schema::PermissionType::kReadWrite, "k", "e"});
}

TEST_CASE("other fields of the log entry are not auth requests") {
  for (const std::uint32_t field : {0U, 4U, 100U, 1001U, 1108U, 1205U, 1300U}) {
    CHECK_FALSE(request_of(field));
  }
}

TEST_CASE("malformed bytes make the entry invalid") {
  auto request = request_of(UserAddRequest::kField);
  FieldReader root(ByteView{});
  read(*request, "\x0a\x05u", root);
  CHECK_FALSE(root.ok());
}
