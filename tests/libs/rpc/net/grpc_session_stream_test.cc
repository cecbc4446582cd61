// Streams of the gRPC server session, without sockets.
#include <doctest/doctest.h>

#include "grpc_session_support.h"

namespace truss::net {
namespace {

using namespace std::chrono_literals;
using namespace testing;  // NOLINT: one file

TEST_CASE("a bidirectional stream: messages, half-close, status with trailers") {
  Echo net;
  Answer& answer = net.client.call(kStream, "one", {}, false);
  answer.out().push(SharedBytes::copy("two"));
  net.pump();
  REQUIRE(net.probe);
  CHECK(net.probe->messages == std::vector<std::string>{"one", "two"});
  CHECK_FALSE(net.probe->half_closed);
  CHECK(answer.fields.empty());  // headers wait for the first message, as grpc-go's do
  net.probe->stream.send(SharedBytes::copy("reply"));
  net.pump();
  CHECK(answer.data == framed("reply"));
  CHECK_FALSE(answer.ended);
  net.client.session.end_body(answer, false);
  net.pump();
  CHECK(net.probe->half_closed);
  net.probe->stream.send(SharedBytes::copy("last"));
  net.probe->stream.finish({Code::kOk, {}}, {{"t", "1"}});
  net.pump();
  CHECK(answer.data == framed("reply") + framed("last"));
  CHECK(answer.status() == "0 ");
  CHECK(answer.field("t") == "1");
  REQUIRE(net.probe->done);
  CHECK(net.probe->done->code == Code::kOk);
}

TEST_CASE("a stream that the server ends first is closed on both sides") {
  Echo net;
  const Answer& answer = net.client.call(kStream, "x", {}, false);
  net.pump();
  net.probe->stream.finish({Code::kUnavailable, "etcdserver: no leader"});
  net.pump();
  CHECK(answer.status() == "14 etcdserver: no leader");
  CHECK(answer.closed == Http2Code::kNoError);
  CHECK(net.probe->done);
}

TEST_CASE("a reader that stops holds its own stream only, and the sender hears when it may go on") {
  Echo net({.stream_high_water = 100'000, .stream_low_water = 20'000}, 65'535);
  net.client.auto_consume = false;
  Answer& slow = net.client.call(kStream, "x", {}, false);
  net.pump();
  std::size_t queued = 0;
  int sent = 0;
  while (queued <= 100'000) {
    queued = net.probe->stream.send(SharedBytes::copy(std::string(10'000, 'm')));
    ++sent;
  }
  net.pump();
  CHECK(sent == 10);
  CHECK(slow.data.size() == 65'535);
  CHECK(net.probe->stream.queued_bytes() == queued - 65'535);
  CHECK(net.probe->writable == 0);
  net.client.auto_consume = true;
  const Answer& other = net.client.call(kEcho, "y");
  net.pump();
  CHECK(other.status() == "0 ");
  net.client.session.consume(slow, 65'535);
  net.pump();
  CHECK(net.probe->writable == 1);
  CHECK(net.probe->stream.queued_bytes() == 0);
}

TEST_CASE("a sender that stops at the high-water mark itself hears when it may go on") {
  Echo net({.stream_high_water = 1000, .stream_low_water = 100});
  net.client.call(kStream, "x", {}, false);
  net.pump();
  CHECK(net.probe->stream.send(SharedBytes::copy(std::string(995, 'm'))) == 1000);
  net.pump();
  CHECK(net.probe->writable == 1);
}

TEST_CASE("a series of messages comes as each of them, and all of it counts as queued") {
  Echo net;
  const Answer& answer = net.client.call(kStream, "x", {}, false);
  net.pump();
  MessageSeries::Marks marks;
  for (const char* mark : {"1", "2", "33"}) marks.add(mark);
  const MessageSeries series(SharedBytes::copy("a"), marks, SharedBytes::copy("z"));
  CHECK(net.probe->stream.send(series) == 25);
  net.probe->stream.send(SharedBytes::copy("last"));
  net.pump();
  CHECK(answer.data == framed("a1z") + framed("a2z") + framed("a33z") + framed("last"));
  CHECK(net.probe->stream.queued_bytes() == 0);
}

TEST_CASE("a long message comes in frames as large as the client takes") {
  Echo net;
  const Answer& answer = net.client.call(kEcho, std::string(100'000, 'm'));
  net.pump();
  CHECK(answer.data == framed(std::string(100'000, 'm')));
  CHECK(answer.largest_piece == 65'536);
}

TEST_CASE("a paused stream delivers nothing and buffers one window at most") {
  Echo net({.stream_window_bytes = 65'535});
  Answer& answer = net.client.call(kStream, "first", {}, false);
  net.pump();
  net.probe->stream.pause_receiving(true);
  net.pump();
  for (int i = 0; i < 30; ++i) answer.out().push(SharedBytes::copy(std::string(10'000, 'm')));
  net.client.session.resume(answer);
  net.client.session.end_body(answer, false);
  net.pump();
  CHECK(net.probe->messages.size() == 1);
  CHECK(answer.out().size_bytes() > 200'000);
  const Answer& other = net.client.call(kEcho, "y");
  net.pump();
  CHECK(other.status() == "0 ");
  net.probe->stream.pause_receiving(false);
  net.pump();
  CHECK(net.probe->messages.size() == 31);
  CHECK(net.probe->half_closed);
}

TEST_CASE("a stream whose responses are not read is not read either") {
  Echo net({}, 65'535);
  net.client.auto_consume = false;
  Answer& answer = net.client.call(kStream, "first", {}, false);
  net.pump();
  net.probe->stream.send(SharedBytes::copy(std::string(2u << 20, 'r')));
  net.pump();
  for (int i = 0; i < 300; ++i) answer.out().push(SharedBytes::copy(std::string(10'000, 'm')));
  net.client.session.resume(answer);
  net.client.session.end_body(answer, false);
  net.pump();
  CHECK(net.probe->messages.size() == 1);
  CHECK(answer.out().size_bytes() > 3'000'000 - net.options.stream_window_bytes);
  net.client.auto_consume = true;
  net.client.session.consume(answer, 65'535);
  net.pump();
  CHECK(net.probe->messages.size() == 301);
  CHECK(net.probe->half_closed);
}

TEST_CASE("large requests arrive without another frame from the server") {
  Echo net;
  net.pump();
  for (int i = 0; i < 20; ++i) net.client.call(kHold, std::string(1536u << 10, 'l'));
  std::string bytes;
  net.client.session.pull(bytes, SIZE_MAX);
  REQUIRE(net.session().receive(bytes));
  CHECK(net.held.size() == 20);
}

TEST_CASE("only streams that are reset before their response count as a flood") {
  for (const bool responds : {true, false}) {
    Echo net;
    for (int i = 0; i < ResetPolicy::kBurst * 3 / 2 && !net.client.goaway; ++i) {
      Answer& answer = net.client.call(kStream, "x", {}, false);
      net.pump();
      if (responds) net.probe->stream.send(SharedBytes());
      net.mailbox->run_all();
      net.client.session.reset(answer, Http2Code::kCancel);
      net.pump();
    }
    CHECK(net.client.goaway.has_value() == !responds);
  }
}

TEST_CASE("a client that reads nothing is heard only until many responses are queued") {
  Echo net;
  net.pump();
  int calls = 0;
  for (; calls < 2'000 && net.session().reads_while_blocked(); ++calls) {
    net.client.call(kEcho, "x");
    std::string bytes;
    net.client.session.pull(bytes, SIZE_MAX);
    REQUIRE(net.session().receive(bytes));
    net.mailbox->run_all();
  }
  CHECK(calls == 1'000);
}

TEST_CASE("a request that is larger than the stream's window is received") {
  Echo net({.max_receive_message_bytes = 20u << 20});
  net.client.call(kHold, std::string(18u << 20, 'l'));
  net.pump();
  CHECK(net.held.size() == 1);
}

TEST_CASE("a small response passes a large one that is being sent") {
  Echo net({}, 8u << 20);
  const Answer& large = net.client.call(kHold, "x");
  const Answer& small = net.client.call(kHold, "y");
  net.pump();
  const auto send_some = [&] {
    net.mailbox->run_all();
    std::string bytes;
    net.session().pull(bytes, 256u << 10);
    REQUIRE(net.client.session.receive(bytes));
  };
  net.held[0].finish(SharedBytes::copy(std::string(4u << 20, 'l')));
  send_some();
  net.held[1].finish(SharedBytes::copy("small"));
  send_some();
  CHECK(small.status() == "0 ");
  CHECK(large.data.size() < 1u << 20);
}

}  // namespace
}  // namespace truss::net
