#include "truss/auth/errors.h"

#include <string>

namespace truss::auth::errors {
namespace {

Error make(Code code, std::string_view text) {
  return {code, "etcdserver: " + std::string(text), 0};
}
Error precondition(std::string_view text) { return make(Code::kFailedPrecondition, text); }
Error argument(std::string_view text) { return make(Code::kInvalidArgument, text); }

}  // namespace

Error root_user_not_exist() { return precondition("root user does not exist"); }
Error root_role_not_exist() { return precondition("root user does not have root role"); }
Error user_already_exist() { return precondition("user name already exists"); }
Error user_empty() { return argument("user name is empty"); }
Error user_not_found() { return precondition("user name not found"); }
Error role_already_exist() { return precondition("role name already exists"); }
Error role_not_found() { return precondition("role name not found"); }
Error role_empty() { return argument("role name is empty"); }
Error auth_failed() { return argument("authentication failed, invalid user ID or password"); }
Error no_password_user() {
  return {Code::kUnknown, "auth: authentication failed, password was given for no password user",
          0};
}
Error permission_not_given() { return argument("permission not given"); }
Error permission_denied() { return make(Code::kPermissionDenied, "permission denied"); }
Error role_not_granted() { return precondition("role is not granted to the user"); }
Error permission_not_granted() { return precondition("permission is not granted to the role"); }
Error auth_not_enabled() { return precondition("authentication is not enabled"); }
Error invalid_auth_token() { return make(Code::kUnauthenticated, "invalid auth token"); }
Error invalid_auth_management() { return argument("invalid auth management"); }
Error old_revision() { return argument("revision of auth store is old"); }

}  // namespace truss::auth::errors
