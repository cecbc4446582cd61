// Tokens that a member forgets, and members that know no users: against a server that answers by
// rote.
#include <doctest/doctest.h>

#include <atomic>
#include <string>

#include "truss/client/client.h"
#include "truss/client/error_kind.h"
#include "truss/common/coding.h"
#include "truss/common/log.h"
#include "truss/net/server.h"

namespace truss::client {
namespace {

/// Gives tokens `t1`, `t2`... and takes only the last.
struct Doorkeeper {
  explicit Doorkeeper(Result<SharedBytes> refusal = SharedBytes()) {
    server.add_unary("/etcdserverpb.Auth/Authenticate",
                     [this, refusal](net::CallContext, SharedBytes, net::UnaryReply reply) {
                       if (!refusal) return reply.finish(refusal);
                       std::string answer;  // AuthenticateResponse
                       PbWriter(answer).put_bytes(2, "t" + std::to_string(++logins));
                       reply.finish(SharedBytes::copy(answer));
                     });
    server.add_unary("/etcdserverpb.KV/Range",
                     [this](net::CallContext call, SharedBytes, net::UnaryReply reply) {
                       const std::string want = logins > 0 ? "t" + std::to_string(logins) : "";
                       ++calls;
                       if (!forgetful && call.metadata("token") == want) {
                         return reply.finish(SharedBytes());
                       }
                       forgetful = false;
                       reply.finish(fail(Code::kUnauthenticated, "etcdserver: invalid auth token"));
                     });
    const auto bound = server.listen({"127.0.0.1:0"});
    REQUIRE(bound);
    address = *bound;
    server.start();
  }
  ~Doorkeeper() { server.stop(); }

  std::atomic<int> logins{0};
  std::atomic<int> calls{0};
  std::atomic<bool> forgetful{false};  ///< refuses the next call
  SystemClock clock;
  NullLogger logger;
  std::string address;
  net::Server server{{}, clock, logger};
};

TEST_CASE("a token that the member forgot is renewed, and the call made again") {
  Doorkeeper member;
  Client client(member.clock, member.address);
  REQUIRE(client.authenticate("root", "pw"));
  REQUIRE(client.get("k"));
  CHECK(member.logins == 1);
  member.forgetful = true;
  CHECK(client.get("k"));
  CHECK(member.logins == 2);
  CHECK(member.calls == 3);
}

TEST_CASE("nobody is logged in unasked") {
  Doorkeeper member;
  Client client(member.clock, member.address);
  member.forgetful = true;
  const auto refused = client.get("k");
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Code::kUnauthenticated);
  CHECK(member.logins == 0);
}

TEST_CASE("a member without authentication takes everybody; a wrong password nobody") {
  Doorkeeper open(fail(Code::kFailedPrecondition, "etcdserver: authentication is not enabled"));
  Client client(open.clock, open.address);
  CHECK(client.authenticate("root", "pw"));
  CHECK(client.get("k"));

  const Error wrong{Code::kInvalidArgument,
                    "etcdserver: authentication failed, invalid user ID or password"};
  Doorkeeper strict{Result<SharedBytes>(std::unexpected(wrong))};
  Client stranger(strict.clock, strict.address);
  const auto in = stranger.authenticate("root", "pw");
  REQUIRE_FALSE(in);
  CHECK(in.error() == wrong);
}

}  // namespace
}  // namespace truss::client

TEST_CASE("an error keeps its kind under any context, and similar texts have no kind") {
  using truss::Code;
  using truss::client::kind_of;
  using enum truss::client::ErrorKind;
  CHECK(kind_of({Code::kInvalidArgument, "etcdserver: user name is empty"}) == kNoUser);
  CHECK(kind_of({Code::kUnknown, "host:2379: auth: user name is empty"}) == kNoUser);
  CHECK(kind_of({Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"}) ==
        kCompacted);
  CHECK(kind_of({Code::kResourceExhausted, "grpc: received message larger than max (9 vs. 8)"}) ==
        kTooLarge);
  for (const char* message :
       {"", "no such file: user name is empty", "dial unix:s: connect: permission denied",
        "etcdserver: request timed out, possibly due to connection lost",
        "etcdserver: can only promote a learner member which is in sync with leader"}) {
    CAPTURE(message);
    CHECK(kind_of({Code::kUnknown, message}) == kOther);
  }
}
