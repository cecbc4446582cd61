// Plain HTTP requests on an HTTP/2 connection, without sockets.
#include <doctest/doctest.h>

#include "support.h"

namespace truss::net {
namespace {

using namespace testing;  // NOLINT: one file
using Fields = std::vector<std::pair<std::string, std::string>>;

const std::string kDay = "Tue, 14 Nov 2023 22:13:20 GMT";

/// A server with routes like a member's, and a client that requests them.
struct WebPair : Pair {
  explicit WebPair(ServerOptions server_options = {}, std::uint32_t client_window = 1u << 20)
      : Pair(std::move(server_options), client_window) {
    table.set_filter([](const HttpRequest&, HttpReply&, Metadata& extra) {
      extra.emplace_back("Allow-Origin", "*");
      return false;
    });
    table.add_route({.path = "/echo",
                     .handler =
                         [this](HttpRequest request, HttpReply reply) {
                           last = request;
                           reply.send(request.oversized ? 413 : 200,
                                      {{"Content-Type", "text/plain"}}, request.body);
                         },
                     .max_body_bytes = 8});
    table.add_route({.path = "/stream",
                     .handler =
                         [this](HttpRequest, HttpReply reply) {
                           held = reply;
                           reply.on_disconnect([this] { ++gone; });
                           reply.on_writable([this] { ++writable; });
                           reply.on_body([this](ByteView piece, bool end) {
                             body += std::string(piece) + (end ? "$" : "");
                           });
                         },
                     .stream_body = true});
  }
  ~WebPair() { held = {}; }

  Answer& ask(const std::string& method, const std::string& path, const std::string& said = "",
              bool end = true) {
    Answer& answer = client.request({{":method", method},
                                     {":scheme", "http"},
                                     {":path", path},
                                     {":authority", "there:1"},
                                     {"content-type", "application/json"},
                                     {"grpc-metadata-token", "t"}},
                                    "", false);
    answer.out().send_raw();
    if (!said.empty()) say(answer, said);
    if (end) client.session.end_body(answer, false);
    pump();
    return answer;
  }
  void say(Answer& answer, const std::string& bytes) {
    answer.out().push(SharedBytes::copy(bytes));
    client.session.resume(answer);
  }

  HttpRequest last;
  HttpReply held;
  std::string body;
  int gone = 0;
  int writable = 0;
};

TEST_CASE("an HTTP/1 route is also served over HTTP/2") {
  WebPair net;
  const Answer& answer = net.ask("POST", "/echo?a=b", "{}");
  CHECK(answer.fields == Fields{{":status", "200"},
                                {"allow-origin", "*"},
                                {"content-type", "text/plain"},
                                {"content-length", "2"},
                                {"date", kDay}});
  CHECK(answer.data == "{}");
  CHECK(answer.closed == Http2Code::kNoError);
  CHECK(net.last.method == "POST");
  CHECK(net.last.path == "/echo");
  CHECK(net.last.query_value("a") == "b");
  CHECK(net.last.header("host") == "there:1");
  CHECK(net.last.header("content-type") == "application/json");
  CHECK(net.last.header("grpc-metadata-token") == "t");
  CHECK(net.last.peer == "1.2.3.4:5");

  const Answer& head = net.ask("HEAD", "/echo", "{}");
  CHECK(head.field("content-length") == "2");
  CHECK(head.data.empty());
  CHECK(head.closed == Http2Code::kNoError);
}

TEST_CASE("HTTP/2: an oversized body reaches the handler truncated, and the stream ends") {
  WebPair net;
  const Answer& answer = net.ask("POST", "/echo", "123456789", false);
  CHECK(answer.field(":status") == "413");
  CHECK(answer.data == "12345678");
  CHECK(answer.closed == Http2Code::kNoError);
}

TEST_CASE("HTTP/2: a request without a route is rejected as in grpc-go") {
  WebPair net;
  CHECK(net.ask("POST", "/nowhere").field(":status") == "415");
}

TEST_CASE("HTTP/2 negotiated by TLS: a request without a route gets 404") {
  WebPair net;
  net.server = std::make_unique<GrpcServerSession>(net.table, net.options, net.clock, net.mailbox,
                                                   RemoteEnd{"1.2.3.4:5", std::nullopt, true},
                                                   net.owner, WebRequests::kAll);
  const Answer& answer = net.ask("GET", "/nowhere");
  CHECK(answer.field(":status") == "404");
  CHECK(answer.field("allow-origin") == "*");
  net.ask("GET", "/echo");
  CHECK(net.last.secure);
}

TEST_CASE("HTTP/2: bodies stream both ways, and a response ends with its trailers") {
  WebPair net;
  Answer& answer = net.ask("POST", "/stream", "one ", false);
  CHECK(net.body == "one ");
  net.held.begin(200, {{"X-A", "1"}});
  net.held.write("first");
  net.pump();
  CHECK(answer.field("x-a") == "1");
  CHECK(answer.data == "first");
  net.say(answer, "two");
  net.client.session.end_body(answer, false);
  net.pump();
  CHECK(net.body == "one two$");
  net.held.write(" last");
  net.held.end({{"Grpc-Trailer-X", "2"}});
  net.pump();
  CHECK(answer.data == "first last");
  CHECK(answer.fields.back() == std::pair<std::string, std::string>("grpc-trailer-x", "2"));
  CHECK(answer.closed == Http2Code::kNoError);
  CHECK(net.held.closed());
  CHECK(net.gone == 0);
}

TEST_CASE("HTTP/2: a client disconnects, and a handler aborts its response") {
  WebPair net;
  Answer& left = net.ask("POST", "/stream");
  net.client.session.reset(left, Http2Code::kCancel);
  net.pump();
  CHECK(net.gone == 1);
  CHECK(net.held.closed());
  const Answer& cut = net.ask("POST", "/stream");
  net.held.begin(200, {});
  net.held.write("part");
  net.pump();
  net.held.abort();
  net.pump();
  CHECK(cut.closed == Http2Code::kInternalError);
  CHECK(net.gone == 1);
}

TEST_CASE("HTTP/2: pausing a request body blocks only that stream") {
  WebPair net({.stream_window_bytes = 1000});
  Answer& answer = net.ask("POST", "/stream", "", false);
  net.held.pause_body(true);
  net.say(answer, std::string(5000, 'x'));
  net.pump();
  CHECK(net.body.size() == 1000);
  CHECK(net.ask("POST", "/echo", "{}").data == "{}");
  net.held.pause_body(false);
  net.pump();
  CHECK(net.body.size() == 5000);
}

TEST_CASE("HTTP/2: a client that does not read causes backpressure and bounded buffering") {
  WebPair net({.max_queued_reply_bytes = 3000, .stream_high_water = 1000, .stream_low_water = 500},
              100);
  net.client.auto_consume = false;
  Answer& answer = net.ask("POST", "/stream");
  net.held.begin(200, {});
  CHECK(net.held.write(std::string(2000, 'x')) == 2000);
  net.pump();
  CHECK(answer.data.size() == 100);
  CHECK(net.held.queued_bytes() == 1900);
  net.client.auto_consume = true;
  net.client.session.consume(answer, 100);
  net.pump();
  CHECK(net.writable == 1);
  CHECK(net.held.queued_bytes() == 0);
  net.client.auto_consume = false;
  for (int i = 0; i < 4; ++i) net.held.write(std::string(2000, 'x'));
  net.pump();
  CHECK(answer.closed == Http2Code::kEnhanceYourCalm);
  CHECK(net.gone == 1);
}

}  // namespace
}  // namespace truss::net
