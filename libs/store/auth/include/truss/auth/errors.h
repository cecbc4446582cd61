#pragma once

#include "truss/common/error.h"

/// The auth errors that clients can receive. The texts and gRPC codes are exactly etcd's, because
/// clients match on them. Source: api/v3rpc/rpctypes/error.go.
namespace truss::auth::errors {

Error root_user_not_exist();      ///< FailedPrecondition
Error root_role_not_exist();      ///< FailedPrecondition
Error user_already_exist();       ///< FailedPrecondition
Error user_empty();               ///< InvalidArgument
Error user_not_found();           ///< FailedPrecondition
Error role_already_exist();       ///< FailedPrecondition
Error role_not_found();           ///< FailedPrecondition
Error role_empty();               ///< InvalidArgument
Error auth_failed();              ///< InvalidArgument
Error no_password_user();         ///< Unknown, as in etcd
Error permission_not_given();     ///< InvalidArgument
Error permission_denied();        ///< PermissionDenied
Error role_not_granted();         ///< FailedPrecondition
Error permission_not_granted();   ///< FailedPrecondition
Error auth_not_enabled();         ///< FailedPrecondition
Error invalid_auth_token();       ///< Unauthenticated
Error invalid_auth_management();  ///< InvalidArgument
Error old_revision();             ///< InvalidArgument

}  // namespace truss::auth::errors
