#pragma once

#include <doctest/doctest.h>

#include <string>

#include "sim_member.h"

/// Builds Auth service requests in their log encoding.
namespace truss::server::testing {

struct Step {
  Op op;
  std::string body;
};

inline std::string auth_message(
    std::initializer_list<std::pair<std::uint32_t, std::string>> fields) {
  std::string out;
  for (const auto& [field, bytes] : fields) PbWriter(out).put_bytes(field, bytes);
  return out;
}

inline std::string numbers(std::initializer_list<std::pair<std::uint32_t, std::uint64_t>> fields) {
  std::string out;
  for (const auto& [field, value] : fields) PbWriter(out).put_varint(field, value);
  return out;
}

/// Builds a request that adds a user without a password.
inline Step add_user(const std::string& name) {
  return {Op::kAuthUserAdd, auth_message({{1, name}, {3, numbers({{1, 1}})}})};
}
inline Step delete_user(const std::string& name) {
  return {Op::kAuthUserDelete, auth_message({{1, name}})};
}
inline Step grant_role(const std::string& user, const std::string& role) {
  return {Op::kAuthUserGrantRole, auth_message({{1, user}, {2, role}})};
}
inline Step revoke_role(const std::string& user, const std::string& role) {
  return {Op::kAuthUserRevokeRole, auth_message({{1, user}, {2, role}})};
}
inline Step add_role(const std::string& name) {
  return {Op::kAuthRoleAdd, auth_message({{1, name}})};
}
inline Step delete_role(const std::string& name) {
  return {Op::kAuthRoleDelete, auth_message({{1, name}})};
}
inline Step grant_permission(const std::string& role, const schema::Permission& permission) {
  std::string given;
  PbWriter out(given);
  out.field_varint(1, static_cast<std::uint64_t>(permission.type));
  out.field_bytes(2, permission.key);
  out.field_bytes(3, permission.range_end);
  return {Op::kAuthRoleGrantPermission, auth_message({{1, role}, {2, given}})};
}

inline Step enable_auth() { return {Op::kAuthEnable, {}}; }

/// Returns the identity of `user` at the current auth revision.
inline auth::AuthInfo as(SimServer& server, const std::string& user) {
  return {user, server->auth_store().revision()};
}

/// Submits a request without a user or, once authentication is enabled, as root. Returns the error
/// message, or an empty string on success.
inline std::string run(SimServer& server, const Step& step) {
  const auto answer = server.ask(
      step.op, step.body, server->auth_store().enabled() ? as(server, "root") : auth::AuthInfo{});
  if (!answer) return "died: " + server.member().death();
  return *answer ? "" : answer->error().message;
}

/// Creates the user root with the role root and enables authentication.
inline void secure(SimServer& server) {
  for (const Step& step : {add_user("root"), grant_role("root", "root"), enable_auth()}) {
    const std::string problem = run(server, step);
    REQUIRE_MESSAGE(problem.empty(), problem);
  }
}

/// Returns all of the member's users and roles as text.
inline std::string users_of(const Server& server) {
  const auth::AuthStore& store = server.auth_store();
  std::string out = std::to_string(store.revision()) + (store.enabled() ? " on" : " off");
  for (const std::string& user : store.user_list()) {
    const auto roles = store.user_get(user).value();
    out += "\nuser " + user + ":";
    for (const std::string& role : roles) out += " " + role;
  }
  for (const std::string& role : store.role_list()) {
    const auto permissions = store.role_get(role).value();
    out += "\nrole " + role + ":";
    for (const schema::Permission& p : permissions) {
      out += " " + std::to_string(static_cast<int>(p.type)) + "[" + p.key + "," + p.range_end + ")";
    }
  }
  return out;
}

}  // namespace truss::server::testing
