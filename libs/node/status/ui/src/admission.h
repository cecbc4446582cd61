#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "truss/auth/store.h"

namespace truss::ui {

struct Admission {
  int status = 200;       ///< HTTP status code
  std::string user{};     ///< the user name that the visitor presented; may be empty
  std::string refusal{};  ///< reason for the rejection; logged, never sent to the visitor
};

/// Decides whether a request with this Authorization header may see the page. While authentication
/// is disabled, every request may (200). Otherwise the visitor needs permission to read every key,
/// and authenticates with a user name and password (Basic) or with a token, as for the JSON
/// gateway. The status is 401 if the credentials are missing, wrong or older than the last change
/// to users and roles, and 403 if the user lacks the permission. A password check takes about 50 ms
/// of CPU.
/// \param bcrypt_cost  cost of the stored hashes, so that checking an unknown user takes as long
Admission admission(const auth::AuthStore& users, std::string_view authorization, int bcrypt_cost);

/// Decides the same for a gRPC call, which has a token or else the user name of a certificate.
/// Errors: etcd's errors for a missing user, an invalid or old token, and a missing permission.
Result<> admit_call(const auth::AuthStore& users, std::string_view token,
                    std::optional<std::string_view> certificate_user);

}  // namespace truss::ui
