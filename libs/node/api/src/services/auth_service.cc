// Every Auth RPC except Authenticate (see Login) is proposed through raft, even one that only
// reads. Requests that add users or roles, change passwords or grant permissions are validated
// first. Above compatibility level 3.4, this member hashes a password before it proposes the
// request.

#include "services/auth_service.h"

#include <memory>
#include <string>

#include "calls/context.h"
#include "calls/method.h"
#include "codec/proto_bytes.h"
#include "codec/proto_header.h"
#include "truss/auth/errors.h"
#include "truss/auth/password.h"
#include "truss/auth/requests.h"
#include "truss/common/base64.h"
#include "truss/proto/raft_internal.pb.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

/// One Authenticate call. This member checks the password locally, then proposes the token through
/// raft. If users or roles changed in between, the password may have changed too, so it is checked
/// again.
class Login : public std::enable_shared_from_this<Login> {
 public:
  static void begin(Context& context, const CallInfo& info, std::string user, std::string password,
                    Done done);

  Login(Context& context, const CallInfo& info, std::string user, std::string password, Done done)
      : context_(context),
        requester_(info.requester),
        work_(info.cost != nullptr ? &info.cost->work : nullptr),
        host_(info.caller.host()),
        is_local_(LocalLogins::are_needed(context.server)),
        user_(std::move(user)),
        password_(std::move(password)),
        done_(std::move(done)) {}

 private:
  void check();
  void assign(std::uint64_t checked_revision);
  void answer(std::uint64_t checked_revision, Result<server::ApplyResponse> assigned);
  void refuse(Error error);

  Context& context_;
  const server::Requester requester_;
  Duration* const work_;    ///< the call's measured work, to which hashing is added; may be null
  const std::string host_;  ///< the client's address without the port
  const bool is_local_;     ///< the login does not pass through raft
  const std::string user_;
  const std::string password_;
  Done done_;
};

// The steps of a login, in order:
// 1. begin() waits for a read index, so that this member knows the latest password.
// 2. check() compares the password with its hash, and records the auth store's revision.
// 3. assign() proposes the token through raft.
// 4. answer() responds, or returns to step 2 if the auth store's revision has changed.
// A member that needs LocalLogins skips raft in steps 1 and 3.

void Login::begin(Context& context, const CallInfo& info, std::string user, std::string password,
                  Done done) {
  const auto login =
      std::make_shared<Login>(context, info, std::move(user), std::move(password), std::move(done));
  if (login->is_local_) return login->check();
  context.server.kv().linearizable_read_notify([login](Result<> ready) {
    if (!ready) return login->refuse(std::move(ready).error());
    login->check();
  });
}

void Login::check() {
  const auto stored = context_.server.auth_store().password_check(user_);
  if (!stored) return refuse(stored.error());
  context_.passwords.check(
      user_, stored->hash, password_,
      [self = shared_from_this(), revision = stored->revision,
       refusal = stored->refusal](Result<bool> matches) {
        if (!matches) return self->refuse(std::move(matches).error());
        if (*matches) return self->assign(revision);
        self->context_.logger.warn("invalid authentication was requested",
                                   {{"user", self->user_.substr(0, kMaxLoggedName)},
                                    {"error", refusal.message},
                                    {"remote", self->host_}});
        self->refuse(refusal);
      },
      host_, work_);
}

void Login::assign(std::uint64_t checked_revision) {
  if (is_local_) {
    const server::AuthResult issued{.token =
                                        context_.local_logins.issue({user_, checked_revision})};
    return answer(checked_revision,
                  server::ApplyResponse{context_.server.store().current_revision(), issued});
  }
  auto simple_token = context_.server.auth_store().token_prefix();
  if (!simple_token) return refuse(std::move(simple_token).error());
  etcdserverpb::InternalAuthenticateRequest request;
  request.set_name(user_);
  request.set_simple_token(*std::move(simple_token));
  context_.server.kv().propose(
      server::Op::kAuthenticate, serialize(request).view(), {},
      [self = shared_from_this(), checked_revision](Result<server::ApplyResponse> assigned) {
        self->answer(checked_revision, std::move(assigned));
      },
      requester_);
}

void Login::answer(std::uint64_t checked_revision, Result<server::ApplyResponse> assigned) {
  if (!assigned) return refuse(std::move(assigned).error());
  if (context_.server.auth_store().revision() != checked_revision) {
    context_.logger.info("revision when password checked became stale; retrying");
    return check();
  }
  etcdserverpb::AuthenticateResponse response;
  fill_header(*response.mutable_header(), context_.header(assigned->revision));
  response.set_token(std::get<server::AuthResult>(assigned->result).token);
  done_(serialize(response));
}

void Login::refuse(Error error) { done_(Unexpected(std::move(error))); }

namespace pb = etcdserverpb;
using server::AuthResult;
using server::Op;

/// The `fill` function for a response that has only a header.
constexpr auto kNothing = [](auto& /*response*/, const AuthResult& /*result*/) {};

template <class List>
void fill_names(List& out, const AuthResult& result) {
  for (const std::string& name : result.names) *out.Add() = name;
}

void fill_permissions(pb::AuthRoleGetResponse& out, const AuthResult& result) {
  for (const schema::Permission& permission : result.permissions) {
    auto& perm = *out.add_perm();
    perm.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    perm.set_key(permission.key);
    perm.set_range_end(permission.range_end);
  }
}

}  // namespace

template <class Response, class Fill>
void AuthService::add(MethodTable& table, Rpc rpc, Op op, Fill fill) {
  table.add_unary(rpc, [this, op, fill](const CallInfo& info, SharedBytes request, Done done) {
    propose<Response>(op, info, request.view(), fill, std::move(done));
  });
}

template <class Response>
void AuthService::add(MethodTable& table, Rpc rpc, Op op) {
  add<Response>(table, rpc, op, kNothing);
}

void AuthService::register_methods(MethodTable& table) {
  table.add_unary("/etcdserverpb.Auth/Authenticate",
                  [this](const CallInfo& info, SharedBytes request, Done done) {
                    auto r = parse<pb::AuthenticateRequest>(request.view());
                    Login::begin(context_, info, std::move(*r.mutable_name()),
                                 std::move(*r.mutable_password()), std::move(done));
                  });
  add<pb::AuthEnableResponse>(table, "/etcdserverpb.Auth/AuthEnable", Op::kAuthEnable);
  add<pb::AuthDisableResponse>(table, "/etcdserverpb.Auth/AuthDisable", Op::kAuthDisable);
  if (context_.level() >= server::CompatLevel::k35) {
    add<pb::AuthStatusResponse>(table, "/etcdserverpb.Auth/AuthStatus", Op::kAuthStatus,
                                [](auto& out, const AuthResult& result) {
                                  out.set_enabled(result.enabled);
                                  out.set_authrevision(result.revision);
                                });
  }
  const auto bind = [this](void (AuthService::*method)(const CallInfo&, ByteView, Done)) {
    return [this, method](const CallInfo& info, SharedBytes request, Done done) {
      (this->*method)(info, request.view(), std::move(done));
    };
  };
  table.add_unary("/etcdserverpb.Auth/UserAdd", bind(&AuthService::user_add));
  table.add_unary("/etcdserverpb.Auth/UserChangePassword",
                  bind(&AuthService::user_change_password));
  add<pb::AuthUserDeleteResponse>(table, "/etcdserverpb.Auth/UserDelete", Op::kAuthUserDelete);
  add<pb::AuthUserGrantRoleResponse>(table, "/etcdserverpb.Auth/UserGrantRole",
                                     Op::kAuthUserGrantRole);
  add<pb::AuthUserRevokeRoleResponse>(table, "/etcdserverpb.Auth/UserRevokeRole",
                                      Op::kAuthUserRevokeRole);
  table.add_unary("/etcdserverpb.Auth/RoleAdd", bind(&AuthService::role_add));
  add<pb::AuthRoleDeleteResponse>(table, "/etcdserverpb.Auth/RoleDelete", Op::kAuthRoleDelete);
  table.add_unary("/etcdserverpb.Auth/RoleGrantPermission",
                  bind(&AuthService::role_grant_permission));
  add<pb::AuthRoleRevokePermissionResponse>(table, "/etcdserverpb.Auth/RoleRevokePermission",
                                            Op::kAuthRoleRevokePermission);
  add<pb::AuthUserGetResponse>(
      table, "/etcdserverpb.Auth/UserGet", Op::kAuthUserGet,
      [](auto& out, const AuthResult& result) { fill_names(*out.mutable_roles(), result); });
  add<pb::AuthUserListResponse>(
      table, "/etcdserverpb.Auth/UserList", Op::kAuthUserList,
      [](auto& out, const AuthResult& result) { fill_names(*out.mutable_users(), result); });
  add<pb::AuthRoleListResponse>(
      table, "/etcdserverpb.Auth/RoleList", Op::kAuthRoleList,
      [](auto& out, const AuthResult& result) { fill_names(*out.mutable_roles(), result); });
  add<pb::AuthRoleGetResponse>(table, "/etcdserverpb.Auth/RoleGet", Op::kAuthRoleGet,
                               fill_permissions);
}

template <class Response, class Fill>
void AuthService::propose(Op op, const CallInfo& info, ByteView request, Fill fill, Done done) {
  context_.server.kv().propose(
      op, request, info.by,
      [this, fill, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (!applied) return done(Unexpected(std::move(applied).error()));
        Response response;
        fill_header(*response.mutable_header(), context_.header(applied->revision));
        fill(response, std::get<AuthResult>(applied->result));
        done(serialize(response));
      },
      info.requester);
}

// --- Validation before a request is proposed ---------------------------------------------------

/// Whether this member rejects an invalid request instead of proposing it. `wrong` is the result of
/// the validation. Late patches of etcd 3.4 reject an invalid request when they apply it, and early
/// patches accept it. Keeping it out of the raft log prevents these members from diverging. A
/// request from a user without the root role is still proposed and is rejected when it is applied,
/// as in etcd.
bool AuthService::rejects_locally(const CallInfo& info, const Result<>& wrong) const {
  return !wrong && context_.level() == server::CompatLevel::k34 &&
         context_.server.auth_store().is_admin_permitted(info.by);
}

void AuthService::role_grant_permission(const CallInfo& info, ByteView bytes, Done done) {
  const auto request = parse<pb::AuthRoleGrantPermissionRequest>(bytes);
  const schema::Permission given{{}, request.perm().key(), request.perm().range_end()};
  const bool wrong = request.has_perm() && !auth::is_valid_range(given);
  const Result<> refusal =
      wrong ? Result<>(Unexpected(auth::errors::invalid_auth_management())) : Result<>();
  if (rejects_locally(info, refusal)) return done(Unexpected(refusal.error()));
  propose<pb::AuthRoleGrantPermissionResponse>(Op::kAuthRoleGrantPermission, info, bytes, kNothing,
                                               std::move(done));
}

/// A name that is too long must not reach the raft log: etcd members would crash on it at every
/// start.
void AuthService::role_add(const CallInfo& info, ByteView bytes, Done done) {
  const auto fits = auth::check_name(parse<pb::AuthRoleAddRequest>(bytes).name());
  if (!fits) return done(Unexpected(fits.error()));
  propose<pb::AuthRoleAddResponse>(Op::kAuthRoleAdd, info, bytes, kNothing, std::move(done));
}

void AuthService::user_add(const CallInfo& info, ByteView bytes, Done done) {
  auto request = parse<pb::AuthUserAddRequest>(bytes);
  if (const auto fits = auth::check_name(request.name()); !fits)
    return done(Unexpected(fits.error()));
  const bool takes_password = !request.options().no_password();
  const Result<> status = takes_password && !request.name().empty()
                              ? auth::check_password(request.password())
                              : Result<>();
  if (rejects_locally(info, status)) return done(Unexpected(status.error()));
  if (!takes_password || context_.level() == server::CompatLevel::k34) {
    return propose<pb::AuthUserAddResponse>(Op::kAuthUserAdd, info, bytes, kNothing,
                                            std::move(done));
  }
  propose_hashed<pb::AuthUserAddResponse>(Op::kAuthUserAdd, info, std::move(request),
                                          std::move(done));
}

void AuthService::user_change_password(const CallInfo& info, ByteView bytes, Done done) {
  auto request = parse<pb::AuthUserChangePasswordRequest>(bytes);
  const Result<> status = auth::check_password(request.password());
  if (rejects_locally(info, status)) return done(Unexpected(status.error()));
  if (request.password().empty() || context_.level() == server::CompatLevel::k34) {
    return propose<pb::AuthUserChangePasswordResponse>(Op::kAuthUserChangePassword, info, bytes,
                                                       kNothing, std::move(done));
  }
  propose_hashed<pb::AuthUserChangePasswordResponse>(Op::kAuthUserChangePassword, info,
                                                     std::move(request), std::move(done));
}

template <class Response, class Request>
void AuthService::propose_hashed(Op op, const CallInfo& info, Request request, Done done) {
  std::string password = std::move(*request.mutable_password());
  request.clear_password();
  context_.passwords.hash(
      std::move(password),
      [this, op, info, request = std::move(request),
       done = std::move(done)](Result<std::string> hash) mutable {
        if (!hash) return done(Unexpected(std::move(hash).error()));
        request.set_hashedpassword(base64_encode(*hash));
        propose<Response>(op, info, serialize(request).view(), kNothing, std::move(done));
      },
      info.cost != nullptr ? &info.cost->work : nullptr);
}

}  // namespace truss::api
