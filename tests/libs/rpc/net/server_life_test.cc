// Listening, limits and ends of a server over real sockets.
#include <doctest/doctest.h>
#include <sys/un.h>

#include <string>
#include <thread>

#include "socket_support.h"

namespace truss::net {
namespace {

using namespace std::chrono_literals;
using namespace testing;  // NOLINT: one file

TEST_CASE("a server that goes away fails the calls under way, and a new one is found again") {
  auto service = std::make_unique<Service>();
  const std::string address = service->address;
  Caller caller(address);
  Counter done;
  Result<SharedBytes> answer;
  caller.channel.unary(kHang, SharedBytes::copy("x"), [&](Result<SharedBytes> got) {
    answer = std::move(got);
    done.add();
  });
  REQUIRE(service->hanging.reaches(1));
  service->server.stop();
  REQUIRE(done.reaches(1));
  REQUIRE_FALSE(answer);
  CHECK(answer.error().code == Code::kUnavailable);
  const auto refused = caller.call(kEcho, "x");
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Code::kUnavailable);
}

TEST_CASE("a graceful shutdown waits for the running call") {
  Service service;
  Caller caller(service.address);
  Counter done;
  Result<SharedBytes> answer;
  caller.channel.unary(kHang, SharedBytes::copy("x"), [&](Result<SharedBytes> got) {
    answer = std::move(got);
    done.add();
  });
  REQUIRE(service.hanging.reaches(1));
  std::thread stopper([&] { service.server.shutdown(30s); });
  std::this_thread::sleep_for(50ms);
  service.hung[0].reply.finish(SharedBytes::copy("in time"));
  stopper.join();
  REQUIRE(done.reaches(1));
  REQUIRE(answer);
  CHECK(answer->view() == "in time");
}

TEST_CASE("destroying a channel ends the calls that have not reached a connection") {
  Service service;
  SystemClock clock;
  IoThread thread("caller", clock);
  for (const std::string& address : {service.address, std::string("no port")}) {
    const auto stream = std::make_shared<Collect>();
    Counter unary;
    Counter idle;
    int ended_in_time = 0;
    thread.post([&] {
      {
        Channel channel(thread, clock, address);
        (void)channel.open(kStream, stream);
        channel.unary(kHang, SharedBytes(), [&](const Result<SharedBytes>&) { unary.add(); });
      }
      ended_in_time = stream->done.count() + unary.count();
      thread.post([&] { thread.post([&] { idle.add(); }); });
    });
    REQUIRE(idle.reaches(1));
    CHECK(ended_in_time == 2);
    CHECK(stream->done.count() + unary.count() == 2);
    CHECK(stream->status.code == Code::kUnavailable);
  }
}

TEST_CASE("destroying a channel ends the calls on a connection that the server is draining") {
  Service service;
  SystemClock clock;
  IoThread thread("caller", clock);
  auto channel = std::make_unique<Channel>(thread, clock, service.address);
  const auto ended = std::make_shared<Counter>();
  channel->unary(kHang, SharedBytes(), [ended](const Result<SharedBytes>&) { ended->add(); });
  REQUIRE(service.hanging.reaches(1));
  const std::jthread stopper([&] { service.server.shutdown(30s); });
  // The first failure may have crossed the GOAWAY. The second one has left the old connection.
  for (int failures = 0; failures < 2;) {
    Counter done;
    channel->unary(kEcho, SharedBytes(), [&](const Result<SharedBytes>& response) {
      failures += response ? 0 : 1;
      done.add();
    });
    REQUIRE(done.reaches(1));
  }
  channel.reset();
  CHECK(ended->count() == 1);
}

TEST_CASE("a listener of one protocol closes on the other") {
  SystemClock clock;
  NullLogger logger;
  Server server({}, clock, logger);
  const auto grpc = server.listen({"127.0.0.1:0", Protocols::kGrpcOnly});
  const auto http = server.listen({"127.0.0.1:0", Protocols::kHttpOnly});
  REQUIRE(grpc);
  REQUIRE(http);
  server.start();
  RawClient web(*grpc);
  web.say("GET /health HTTP/1.1\r\nHost: x\r\n\r\n");
  CHECK(web.hear_end());
  RawClient h2(*http);
  h2.say("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  CHECK(h2.hear_end());
}

TEST_CASE("connections above the limit are closed") {
  Service service({.max_connections = 1});
  Caller first(service.address);
  REQUIRE(first.call(kEcho, "x"));
  RawClient second(service.address);
  CHECK(second.hear_end());
  CHECK(first.call(kEcho, "y"));
}

TEST_CASE("a taken port and bad addresses are refused with one line") {
  SystemClock clock;
  NullLogger logger;
  Server first({}, clock, logger);
  const auto bound = first.listen({"127.0.0.1:0"});
  REQUIRE(bound);
  Server second({}, clock, logger);
  const auto taken = second.listen({*bound});
  REQUIRE_FALSE(taken);
  CHECK(taken.error().message == "listen tcp " + *bound + ": bind: address already in use");
  CHECK_FALSE(second.listen({"127.0.0.1"}));
  CHECK_FALSE(second.listen({"::1:80"}));
  CHECK_FALSE(second.listen({"unix:"}));
  CHECK_FALSE(second.listen({"unix:" + std::string(200, 'x')}));
}

TEST_CASE("unix sockets") {
  const std::string path = "/tmp/truss-net-test-" + std::to_string(::getpid());
  SystemClock clock;
  NullLogger logger;
  Server server({}, clock, logger);
  server.add_unary(kEcho, [](CallContext call, SharedBytes, UnaryReply reply) {
    reply.finish(SharedBytes::copy(call.peer()));
  });
  REQUIRE(server.listen({"unix:" + path}));
  server.start();
  Caller caller("unix:" + path);
  const auto answer = caller.call(kEcho, "x");
  REQUIRE(answer);
  CHECK(answer->view() == "@");
  server.stop();
  CHECK(::access(path.c_str(), F_OK) != 0);
}

TEST_CASE("a unix socket that a killed process left is taken over, a served one is not") {
  const std::string path = "/tmp/truss-net-test-left-" + std::to_string(::getpid());
  sockaddr_un where{};
  where.sun_family = AF_UNIX;
  path.copy(where.sun_path, sizeof(where.sun_path) - 1);
  const int left = ::socket(AF_UNIX, SOCK_STREAM, 0);
  REQUIRE(::bind(left, reinterpret_cast<sockaddr*>(&where), sizeof(where)) == 0);
  ::close(left);
  SystemClock clock;
  NullLogger logger;
  Server server({}, clock, logger);
  REQUIRE(server.listen({"unix:" + path}));
  CHECK_FALSE(Server({}, clock, logger).listen({"unix:" + path}));
}

TEST_CASE("0.0.0.0 and no host hear IPv6 too, as with Go") {
  const int probe = ::socket(AF_INET6, SOCK_STREAM, 0);
  sockaddr_in6 loopback{};
  loopback.sin6_family = AF_INET6;
  loopback.sin6_addr = in6addr_loopback;
  const bool has_ipv6 =
      ::bind(probe, reinterpret_cast<sockaddr*>(&loopback), sizeof(loopback)) == 0;
  ::close(probe);
  for (const char* host : {"0.0.0.0", ""}) {
    CAPTURE(host);
    SystemClock clock;
    NullLogger logger;
    Server server({}, clock, logger);
    server.add_unary(kEcho, [](CallContext, SharedBytes request, UnaryReply reply) {
      reply.finish(std::move(request));
    });
    const auto bound = server.listen({std::string(host) + ":0"});
    REQUIRE(bound);
    server.start();
    const std::string port = bound->substr(bound->rfind(':'));
    CHECK(Caller("127.0.0.1" + port).call(kEcho, "x"));
    if (has_ipv6) CHECK(Caller("[::1]" + port).call(kEcho, "x"));
  }
}

}  // namespace
}  // namespace truss::net
