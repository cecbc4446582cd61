// The steps of a login, in order:
// 1. begin() waits for a read index, so that this member knows the latest password.
// 2. check() compares the password with its hash, and records the auth store's revision.
// 3. assign() proposes the token through raft.
// 4. answer() responds, or returns to step 2 if the auth store's revision has changed.

#include "calls/login.h"

#include "codec/proto_bytes.h"
#include "codec/proto_header.h"
#include "truss/auth/errors.h"
#include "truss/proto/raft_internal.pb.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

void Login::begin(Context& context, const CallInfo& info, std::string user, std::string password,
                  Done done) {
  const auto login =
      std::make_shared<Login>(context, info, std::move(user), std::move(password), std::move(done));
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
       refusal = stored->refusal](Result<bool> right) {
        if (!right) return self->refuse(std::move(right).error());
        if (*right) return self->assign(revision);
        self->context_.logger.warn("invalid authentication was requested",
                                   {{"user", self->user_}, {"error", refusal.message}});
        self->refuse(refusal);
      },
      host_, work_);
}

void Login::assign(std::uint64_t checked_revision) {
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

}  // namespace truss::api
