#pragma once

#include <memory>
#include <string>

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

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
  const std::string user_;
  const std::string password_;
  Done done_;
};

}  // namespace truss::api
