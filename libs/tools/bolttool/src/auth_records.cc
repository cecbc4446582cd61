#include "auth_records.h"

#include "truss/common/join.h"
#include "truss/common/prefix_end.h"
#include "truss/schema/auth.h"

namespace truss::bolttool {
namespace {

using schema::AuthRole;
using schema::AuthUser;
using schema::Permission;

/// A record is valid only if it is stored under its own name.
template <class Record>
std::optional<Record> stored_under(ByteView key, Result<Record> record) {
  if (!record || record->name != key) return std::nullopt;
  return *std::move(record);
}

std::optional<AuthUser> decode_user(const bolt::KeyValue& kv) {
  return stored_under(kv.key, schema::decode_auth_user(kv.value));
}

std::optional<AuthRole> decode_role(const bolt::KeyValue& kv) {
  return stored_under(kv.key, schema::decode_auth_role(kv.value));
}

std::string type_text(schema::PermissionType type) {
  switch (type) {
    case schema::PermissionType::kRead:
      return "READ";
    case schema::PermissionType::kWrite:
      return "WRITE";
    case schema::PermissionType::kReadWrite:
      return "READWRITE";
  }
  return "type " + std::to_string(static_cast<std::int32_t>(type));
}

std::string range_text(const Permission& p) {
  if (p.range_end.empty()) return truss::quoted(p.key);
  if (p.range_end == prefix_end(p.key)) return "prefix " + truss::quoted(p.key);
  if (p.range_end == ByteView("\0", 1)) return "from " + truss::quoted(p.key);
  return "[" + truss::quoted(p.key) + ", " + truss::quoted(p.range_end) + ")";
}

std::string user_text(const AuthUser& user) {
  std::string out;
  for (const ByteView role : user.roles)
    out += (out.empty() ? "roles " : ", ") + truss::quoted(role);
  return (out.empty() ? "no roles" : out) +
         (user.password.empty() ? "; no password" : "; password set");
}

std::string role_text(const AuthRole& role) {
  if (role.permissions.empty()) return role.name == "root" ? "all permissions" : "no permissions";
  return join_words(role.permissions, "; ",
                    [](const Permission& p) { return type_text(p.type) + " " + range_text(p); });
}

void write_user(tool::JsonWriter& json, const AuthUser& user) {
  json.key("roles").begin_array();
  for (const ByteView role : user.roles) json.value(role);
  json.end_array().field("passwordSet", !user.password.empty());
}

void write_role(tool::JsonWriter& json, const AuthRole& role) {
  json.key("permissions").begin_array();
  for (const Permission& p : role.permissions) {
    json.begin_object().field("type", type_text(p.type)).bytes("key", p.key);
    json.bytes("rangeEnd", p.range_end).end_object();
  }
  json.end_array();
}

}  // namespace

std::optional<std::string> auth_text(ByteView bucket, const bolt::KeyValue& kv) {
  if (bucket == "authUsers") {
    if (const auto user = decode_user(kv)) return user_text(*user);
  }
  if (bucket == "authRoles") {
    if (const auto role = decode_role(kv)) return role_text(*role);
  }
  return std::nullopt;
}

bool write_auth(tool::JsonWriter& json, ByteView bucket, const bolt::KeyValue& kv) {
  if (bucket == "authUsers") {
    const auto user = decode_user(kv);
    if (user) write_user(json, *user);
    return user.has_value();
  }
  if (bucket != "authRoles") return false;
  const auto role = decode_role(kv);
  if (role) write_role(json, *role);
  return role.has_value();
}

bool holds_password(const bolt::KeyValue& kv) {
  constexpr ByteView kHashPrefix = "$2";
  if (kv.value.find(kHashPrefix) == ByteView::npos) return false;  // Most values need no decoding.
  const auto user = decode_user(kv);
  return user && user->password.starts_with(kHashPrefix);
}

}  // namespace truss::bolttool
