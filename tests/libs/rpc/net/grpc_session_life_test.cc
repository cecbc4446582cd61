// Pings, limits and ends of a gRPC server session, without sockets.
#include <doctest/doctest.h>

#include "grpc/grpc_client_session.h"
#include "grpc_session_support.h"
#include "truss/net/io_thread.h"

namespace truss::net {
namespace {

using namespace std::chrono_literals;
using namespace testing;  // NOLINT: one file

TEST_CASE("pings: three too many in short order end the connection") {
  Echo net;
  net.client.call(kStream, "x", {}, false);
  net.pump();
  for (int i = 0; i < 4; ++i) {
    CHECK_FALSE(net.client.goaway);
    net.client.session.ping(1);
    net.pump();
    net.clock.advance(1s);
  }
  CHECK(net.client.goaway == Http2Code::kEnhanceYourCalm);
  CHECK(net.client.goaway_text == "too_many_pings");
  CHECK(net.session().finished());
}

TEST_CASE("pings at the allowed pace, and probes after data, are welcome") {
  Echo net;
  net.client.call(kStream, "x", {}, false);
  net.pump();
  for (int i = 0; i < 20; ++i) {
    net.client.session.ping(1);
    net.pump();
    net.clock.advance(5s);
  }
  for (int i = 0; i < 20; ++i) {
    net.client.call(kEcho, "x");
    net.client.session.ping(1);
    net.pump();
  }
  CHECK_FALSE(net.client.goaway);
  CHECK(net.client.pings_acked == 40);
}

TEST_CASE("grpc-go's bandwidth ping is acknowledged at once") {
  Echo net;
  net.client.call(kEcho, "x");
  net.client.session.ping(0x02041010090e0707);
  net.pump();
  CHECK(net.client.pings_acked == 1);
}

TEST_CASE("grpc-go's bandwidth ping is acknowledged after the data that waited for the window") {
  constexpr std::uint64_t kBandwidthPing = 0x02041010090e0707;
  constexpr std::size_t kWindowUpdateBytes = 13;
  constexpr std::size_t kPingBytes = 17;
  constexpr std::size_t kInitialWindow = 65'535;
  Echo net;
  // The client's first output ends with the frame that widens the connection's window.
  std::string opening;
  net.client.session.pull(opening, 1u << 20);
  const std::string window_update = opening.substr(opening.size() - kWindowUpdateBytes);
  opening.resize(opening.size() - kWindowUpdateBytes);
  REQUIRE(net.session().receive(opening));
  const Answer& answer = net.client.call(kEcho, std::string(200'000, 'm'));
  net.pump();
  REQUIRE(answer.data.size() == kInitialWindow);

  const auto send_ping = [&](std::uint64_t opaque) {
    std::string bytes;
    net.client.session.ping(opaque);
    net.client.session.pull(bytes, 1u << 20);
    REQUIRE(net.session().receive(bytes));
  };
  const auto deliver_one_frame = [&] {
    std::string bytes;
    net.session().pull(bytes, 1);
    REQUIRE(net.client.session.receive(bytes));
  };
  SUBCASE("it ends the same output") {
    REQUIRE(net.session().receive(window_update));
    send_ping(kBandwidthPing);
    std::string bytes;
    net.session().pull(bytes, 1u << 20);
    REQUIRE(net.client.session.receive(bytes.substr(0, bytes.size() - kPingBytes)));
    CHECK(answer.ended);
    CHECK(net.client.pings_acked == 0);
    REQUIRE(net.client.session.receive(bytes.substr(bytes.size() - kPingBytes)));
  }
  SUBCASE("it waits for one output at most") {
    REQUIRE(net.session().receive(window_update));
    send_ping(kBandwidthPing);
    deliver_one_frame();
    CHECK(answer.data.size() > kInitialWindow);
    CHECK(net.client.pings_acked == 0);
    deliver_one_frame();
  }
  SUBCASE("it does not wait for the window") {
    send_ping(kBandwidthPing);
    deliver_one_frame();
  }
  SUBCASE("other pings are acknowledged first") {
    REQUIRE(net.session().receive(window_update));
    send_ping(1);
    deliver_one_frame();
  }
  CHECK(net.client.pings_acked == 1);
  net.pump();
  CHECK(net.client.pings_acked == 1);
}

TEST_CASE("pings without a call are strikes however slow") {
  Echo net;
  net.pump();
  for (int i = 0; i < 4; ++i) {
    net.client.session.ping(1);
    net.pump();
    net.clock.advance(60s);
  }
  CHECK(net.client.goaway == Http2Code::kEnhanceYourCalm);
}

TEST_CASE("a silent client is pinged, and dropped if it stays silent") {
  Echo net({.keepalive_interval = 10s, .keepalive_timeout = 2s});
  net.pump();
  CHECK(*net.session().next_time() == net.clock.now() + 10s);
  net.clock.advance(10s);
  net.session().on_time(net.clock.now());
  CHECK(*net.session().next_time() == net.clock.now() + 2s);
  SUBCASE("an answer keeps it") {
    net.pump();
    CHECK(net.client.pings_received == 1);
    net.clock.advance(2s);
    net.session().on_time(net.clock.now());
    CHECK_FALSE(net.session().finished());
  }
  SUBCASE("silence ends it") {
    net.clock.advance(2s);
    net.session().on_time(net.clock.now());
    CHECK(net.session().finished());
  }
}

TEST_CASE("a client that never completes the handshake is dropped") {
  Echo net({.handshake_timeout = 5s});
  REQUIRE(net.session().receive("PRI * HTTP/2.0\r\n"));
  CHECK(*net.session().next_time() == net.clock.now() + 5s);
  net.clock.advance(5s);
  net.session().on_time(net.clock.now());
  CHECK(net.session().finished());
}

TEST_CASE("a graceful end lets the running call finish and takes no more") {
  Echo net;
  const Answer& running = net.client.call(kHold, "x");
  net.pump();
  net.session().begin_shutdown();
  net.pump();
  CHECK(net.client.goaway == Http2Code::kNoError);
  CHECK_FALSE(net.session().finished());
  net.held[0].finish(SharedBytes::copy("done"));
  net.pump();
  CHECK(running.data == framed("done"));
  CHECK(net.session().finished());
}

TEST_CASE("calls beyond the agreed number are refused, not the connection") {
  Echo net({.max_concurrent_streams = 2});
  std::vector<const Answer*> answers;
  for (int i = 0; i < 3; ++i) answers.push_back(&net.client.call(kHold, "x"));
  net.pump();
  // The client knows the limit by now and holds the third back.
  CHECK(net.held.size() >= 2);
  net.held[0].finish(SharedBytes::copy("a"));
  net.pump();
  CHECK(answers[0]->status() == "0 ");
  CHECK_FALSE(net.client.goaway);
}

TEST_CASE("a client that knows the limit on streams holds further calls back") {
  Echo net({.max_concurrent_streams = 2});
  net.pump();
  for (int i = 0; i < 3; ++i) net.client.call(kHold, "x");
  net.pump();
  REQUIRE(net.held.size() == 2);
  net.held[0].finish(SharedBytes::copy("a"));
  net.pump();
  CHECK(net.held.size() == 3);
}

TEST_CASE("a client doubles its keepalive time when the server complains about its pings") {
  for (const std::string_view reason : {"too_many_pings", "too_many_resets"}) {
    ChannelOptions options{.keepalive = 10s};
    ManualClock clock;
    NoOwner owner;
    GrpcClientSession client(options, clock, "server", owner);
    RecordingClient unused;
    Http2Session server({.server = true}, unused);
    server.goaway(Http2Code::kEnhanceYourCalm, reason);
    std::string bytes;
    server.pull(bytes, 1u << 20);
    REQUIRE(client.receive(bytes));
    CHECK(options.keepalive == (reason == "too_many_pings" ? 20s : 10s));
    client.lost({Code::kCanceled, "over"});
  }
}

TEST_CASE("a request that was sent has an unknown outcome, whatever error ends its connection") {
  for (const bool is_sent : {false, true}) {
    ChannelOptions options;
    ManualClock clock;
    NoOwner owner;
    IoThread loop("client", clock);
    GrpcClientSession client(options, clock, "server", owner);
    std::optional<Error> outcome;
    const auto call = std::make_shared<ClientCall>(loop.impl(), 1024, 1024);
    call->path = kEcho;
    call->done = [&](const Result<SharedBytes>& response) { outcome = response.error(); };
    client.start(call, false);
    client.send(*call, SharedBytes::copy("x"));
    std::string bytes;
    if (is_sent) client.pull(bytes, 1u << 20);
    client.lost({Code::kUnavailable, "connection refused", ECONNREFUSED});
    CHECK(never_sent(outcome.value()) == !is_sent);
  }
}

TEST_CASE("a lost connection cancels every call once") {
  Echo net;
  net.client.call(kHold, "x");
  net.client.call(kStream, "x", {}, false);
  net.pump();
  const CallContext unary = net.last_call;
  net.session().lost({Code::kCanceled, "gone"});
  CHECK(unary.cancelled());
  REQUIRE(net.probe->done);
  CHECK(net.probe->done->message == "gone");
  net.held[0].finish(SharedBytes::copy("late"));
  net.probe->stream.finish({Code::kOk, {}});
  net.mailbox->run_all();
}

TEST_CASE("client bytes split at every byte give the same server bytes") {
  std::string bytes;
  {
    Echo net;
    net.client.call(kEcho, "hello", {{"token", "t"}});
    net.client.call("/test.Echo/None", "x");
    net.client.session.pull(bytes, 1u << 20);
  }
  std::string expected;
  for (std::size_t cut = 0; cut <= bytes.size(); ++cut) {
    CAPTURE(cut);
    Echo net;
    REQUIRE(net.session().receive(ByteView(bytes).substr(0, cut)));
    REQUIRE(net.session().receive(ByteView(bytes).substr(cut)));
    net.mailbox->run_all();
    std::string out;
    net.session().pull(out, 1u << 20);
    if (cut == 0) expected = out;
    CHECK(out == expected);
  }
}

}  // namespace
}  // namespace truss::net
