// How sessions send their clients to other servers, without sockets.
#include "grpc_session_support.h"
#include "http1_session_support.h"
#include "truss/net/drain_policy.h"

namespace truss::net {
namespace {

using namespace std::chrono_literals;
using namespace testing;  // NOLINT: one file

constexpr Duration kDrainGrace = 500ms;

/// Covers every path except that of the echo method and the subtree `/tree/`.
std::shared_ptr<const DrainPolicy> test_drain_policy() {
  const auto covers = [](std::string_view path) {
    return path != kEcho && !path.starts_with("/tree/");
  };
  return std::make_shared<DrainPolicy>(DrainPolicy{covers, "refused", "interrupted", kDrainGrace});
}

/// Advances the clock to the time that the session has asked to be woken at.
void run_next_timer(Session& session, ManualClock& clock) {
  clock.advance(session.next_time().value() - clock.now());
  session.on_time(clock.now());
}

TEST_CASE("drain: streams end at once, and unary calls after the grace period") {
  Echo net;
  const Answer& stream = net.client.call(kStream, "x", {}, false);
  const Answer& quick = net.client.call(kHold, "x");
  const Answer& stuck = net.client.call(kHold, "x");
  net.pump();
  const MonoTime began = net.clock.now();
  net.session().set_drain_policy(test_drain_policy());
  net.pump();
  CHECK(net.client.goaway == Http2Code::kNoError);
  CHECK(stream.status() == "14 interrupted");
  CHECK(net.probe->done.has_value());

  net.held[0].finish(SharedBytes::copy("done"));
  net.pump();
  CHECK(quick.data == framed("done"));
  CHECK_FALSE(stuck.ended);

  run_next_timer(net.session(), net.clock);
  net.pump();
  CHECK(net.clock.now() == began + kDrainGrace);
  CHECK(stuck.status() == "14 interrupted");
  CHECK(net.session().finished());
}

TEST_CASE("drain: a call that crosses the GOAWAY is refused, so that it can be retried") {
  Echo net;
  net.pump();
  const Answer& crossing = net.client.call(kHold, "x");
  const Answer& uncovered = net.client.call(kEcho, "x");
  net.session().set_drain_policy(test_drain_policy());
  net.pump();
  CHECK(crossing.closed == Http2Code::kRefusedStream);
  CHECK(net.held.empty());
  CHECK(uncovered.data == framed("x"));
}

TEST_CASE("drain: a client that waits for SETTINGS gets none") {
  Echo net;
  net.session().set_drain_policy(test_drain_policy());
  std::string bytes;
  net.client.session.pull(bytes, 1U << 20);
  REQUIRE(net.session().receive(bytes));
  std::string heard;
  net.session().pull(heard, 1U << 20);
  CHECK(heard.empty());

  SUBCASE("and its connection is closed") {
    run_next_timer(net.session(), net.clock);
    net.session().pull(heard, 1U << 20);
    CHECK(heard.empty());
    CHECK(net.session().finished());
  }
  SUBCASE("until the server accepts clients again") {
    net.session().set_drain_policy(nullptr);
    net.session().pull(heard, 1U << 20);
    CHECK_FALSE(heard.empty());
    net.clock.advance(1s);
    net.session().on_time(net.clock.now());
    CHECK_FALSE(net.session().finished());
  }
}

TEST_CASE("drain: a client that does not wait for SETTINGS is served or told why not") {
  Echo net;
  net.session().set_drain_policy(test_drain_policy());
  const Answer& uncovered = net.client.call(kEcho, "x");
  net.pump();
  CHECK(uncovered.data == framed("x"));
  CHECK_FALSE(net.client.goaway);

  const Answer& covered = net.client.call(kHold, "x");
  net.pump();
  CHECK(covered.status() == "14 refused");
  CHECK(net.held.empty());
  CHECK(net.client.goaway == Http2Code::kNoError);
}

TEST_CASE("drain: an HTTP/1.1 stream is cut off at once") {
  Web web;
  web.say("POST /body HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\nx");
  web.server().set_drain_policy(test_drain_policy());
  CHECK(web.server().finished());
}

TEST_CASE("drain: an HTTP/1.1 request is cut off after the grace period") {
  Web web;
  web.say("GET /hold HTTP/1.1\r\nHost: h\r\n\r\n");
  web.server().set_drain_policy(test_drain_policy());
  CHECK_FALSE(web.server().finished());
  run_next_timer(web.server(), web.clock);
  CHECK(web.gone == 1);
  CHECK(web.server().finished());
}

TEST_CASE("drain: new HTTP/1.1 requests for covered paths are marked while it lasts") {
  Web web;
  std::vector<bool> marks;
  web.table.set_filter([&marks](const HttpRequest& request, HttpReply&, Metadata&) {
    marks.push_back(request.drained);
    return false;
  });
  web.server().set_drain_policy(test_drain_policy());
  web.say("GET /whole HTTP/1.1\r\nHost: h\r\n\r\n");
  web.say("GET /tree/a HTTP/1.1\r\nHost: h\r\n\r\n");
  web.server().set_drain_policy(nullptr);
  web.say("GET /whole HTTP/1.1\r\nHost: h\r\n\r\n");
  CHECK(marks == std::vector{true, false, false});
}

}  // namespace
}  // namespace truss::net
