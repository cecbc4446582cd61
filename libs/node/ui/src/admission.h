#pragma once

#include <string>
#include <string_view>

#include "truss/auth/store.h"

namespace truss::ui {

struct Admission {
  int status = 200;       ///< of HTTP
  std::string user{};     ///< whom the visitor claimed to be; empty: nobody, or it wasn't asked
  std::string refusal{};  ///< why not, for the log alone
};

/// Whether whoever sent this Authorization field may see the page. While authentication is off
/// anybody may (200). Then it takes the permission to read every key, shown by user and password
/// (Basic) or by a token, as the JSON gateway takes it: 401 without any that is right and of
/// today's users and roles, 403 if the user may not. Compares a password in some 50 ms of
/// processor. \param bcrypt_cost  of the users' passwords: a name that has none takes as long
Admission admission(const auth::AuthStore& users, std::string_view authorization, int bcrypt_cost);

}  // namespace truss::ui
