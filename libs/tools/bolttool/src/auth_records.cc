#include "auth_records.h"

#include <vector>

#include "truss/common/coding.h"

// Format: authpb.User {1 name, 2 password (bcrypt), 3 roles}, authpb.Role {1 name, 2 permissions},
// authpb.Permission {1 type, 2 key, 3 range end}. The key of the pair is the name.
namespace truss::bolttool {
namespace {

struct UserRecord {
  ByteView name;
  ByteView hash;
  std::vector<ByteView> roles;
};

struct Permission {
  std::uint64_t type = 0;
  ByteView key;
  ByteView range_end;
};

struct RoleRecord {
  ByteView name;
  std::vector<Permission> permissions;
};

std::optional<UserRecord> decode_user(const bolt::KeyValue& kv) {
  UserRecord user;
  PbReader in(kv.value);
  while (in.next()) {
    if (in.field() == 1) user.name = in.bytes();
    if (in.field() == 2) user.hash = in.bytes();
    if (in.field() == 3) user.roles.push_back(in.bytes());
  }
  if (!in.ok() || user.name != kv.key) return std::nullopt;
  return user;
}

bool decode_permission(ByteView bytes, Permission& out) {
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) out.type = in.varint();
    if (in.field() == 2) out.key = in.bytes();
    if (in.field() == 3) out.range_end = in.bytes();
  }
  return in.ok();
}

std::optional<RoleRecord> decode_role(const bolt::KeyValue& kv) {
  RoleRecord role;
  PbReader in(kv.value);
  while (in.next()) {
    if (in.field() == 1) role.name = in.bytes();
    if (in.field() != 2) continue;
    if (!decode_permission(in.bytes(), role.permissions.emplace_back())) in.mark_bad();
  }
  if (!in.ok() || role.name != kv.key) return std::nullopt;
  return role;
}

std::string type_text(std::uint64_t type) {
  constexpr const char* kTypes[] = {"READ", "WRITE", "READWRITE"};
  return type < std::size(kTypes) ? kTypes[type] : "type " + std::to_string(type);
}

/// The range end that clients send for all keys that begin with `prefix`.
std::string end_of_prefix(ByteView prefix) {
  std::string end(prefix);
  while (end.ends_with('\xff')) end.pop_back();
  if (end.empty()) return std::string(1, '\0');
  end.back() = static_cast<char>(end.back() + 1);
  return end;
}

std::string range_text(const Permission& p) {
  if (p.range_end.empty()) return truss::quoted(p.key);
  if (p.range_end == end_of_prefix(p.key)) return "prefix " + truss::quoted(p.key);
  if (p.range_end == ByteView("\0", 1)) return "from " + truss::quoted(p.key);
  return "[" + truss::quoted(p.key) + ", " + truss::quoted(p.range_end) + ")";
}

std::string user_text(const UserRecord& user) {
  std::string out;
  for (const ByteView role : user.roles)
    out += (out.empty() ? "roles " : ", ") + truss::quoted(role);
  return (out.empty() ? "no roles" : out) +
         (user.hash.empty() ? "; no password" : "; password set");
}

std::string role_text(const RoleRecord& role) {
  std::string out;
  for (const Permission& p : role.permissions) {
    out += (out.empty() ? "" : "; ") + type_text(p.type) + " " + range_text(p);
  }
  if (!out.empty()) return out;
  return role.name == "root" ? "all permissions" : "no permissions";
}

void write_user(tool::JsonWriter& json, const UserRecord& user) {
  json.key("roles").begin_array();
  for (const ByteView role : user.roles) json.value(role);
  json.end_array().field("passwordSet", !user.hash.empty());
}

void write_role(tool::JsonWriter& json, const RoleRecord& role) {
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
  const auto user = decode_user(kv);
  return user && user->hash.starts_with("$2");
}

}  // namespace truss::bolttool
