#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "malformed_support.h"

namespace truss::net::testing {
namespace {

/// A server that records the values of the header `x` in each call.
struct HeaderRecorder : Pair {
  explicit HeaderRecorder(ServerOptions server_options = {}) : Pair(std::move(server_options)) {
    table.add_method("/test.Echo/Unary", {[this](const CallContext& context,
                                                 const SharedBytes& request, UnaryReply reply) {
                                            for (const auto value : context.all_metadata("x"))
                                              seen.emplace_back(value);
                                            reply.finish(request);
                                          },
                                          nullptr});
  }

  std::string status_of(std::vector<HeaderField> fields) {
    const Answer& answer = client.call("/test.Echo/Unary", "body", std::move(fields));
    pump();
    return answer.status();
  }

  void receive_in_chunks(ByteView bytes, std::size_t size) {
    for (std::size_t at = 0; at < bytes.size(); at += size) {
      REQUIRE(session().receive(bytes.substr(at, size)));
    }
    mailbox->run_all();
    std::string output;
    session().pull(output, 1u << 20);
  }

  std::vector<std::string> seen;
};

constexpr unsigned char kPaddedWithPriority = 0x28;
const std::string kLengthOf70000 = "\xf1\xa1\x04";  // after a prefix of 127

std::string continuations(const std::string& fields, unsigned char last_flags = kEndHeaders) {
  std::string out;
  for (std::size_t at = 0; at < fields.size(); at += 16384) {
    out += frame(kContinuation, 0, 1, fields.substr(at, 16384));
  }
  return out + frame(kContinuation, last_flags, 1, "");
}

TEST_CASE("long headers: a value up to the limit arrives unchanged") {
  std::string every_byte(200'000, 'a');  // Short codes make the client choose Huffman coding.
  for (int byte = ' '; byte < 256; ++byte)
    every_byte += static_cast<char>(byte == 127 ? '\t' : byte);
  HeaderRecorder net;
  for (const std::string& value : {std::string(20'000, '~'), std::string(100'000, '~'), every_byte,
                                   std::string(1'040'000, '~')}) {
    net.seen.clear();
    CHECK(net.status_of({{"x", "before"}, {"x", value}, {"x", "after"}}) == "0 ");
    CHECK((net.seen == std::vector<std::string>{"before", value, "after"}));
  }
}

TEST_CASE("long headers: a long name and many fields are accepted") {
  HeaderRecorder net;
  const std::string value(5000, '~');
  CHECK(net.status_of({{std::string(100'000, '~'), "v"}}) == "0 ");
  CHECK(net.status_of(std::vector<HeaderField>(150, {"x", value})) == "0 ");
  CHECK(net.seen.size() == 150);
}

TEST_CASE("long headers: an error ends only the call") {
  HeaderRecorder net;
  CHECK(net.status_of({{"x", std::string(1'100'000, '~')}}) ==
        "13 peer header list size exceeded limit");
  CHECK(net.status_of({{"x-bin", std::string(100'000, '%')}}).starts_with("13 malformed binary"));
  CHECK(net.status_of({}) == "0 ");
}

TEST_CASE("long headers: padding, priority and the size of reads change nothing") {
  const std::string value(70'000, 'v');
  const std::string head =
      "\x03" + big_endian(0, 4) + "\x10" + request_fields() + std::string(3, '\0');
  const std::string bytes = kStart + frame(kHeaders, kPaddedWithPriority, 1, head) +
                            continuations("\x40\x01x\x7f" + kLengthOf70000 + value) +
                            frame(kData, kEndStream, 1, message("body"));
  for (const std::size_t size : {1, 7, 16'390, 1'000'000}) {
    HeaderRecorder net;
    net.receive_in_chunks(bytes, size);
    CHECK((net.seen == std::vector{value}));
    CHECK_FALSE(net.session().finished());
  }
}

TEST_CASE("long headers: a malformed or endless block closes the connection") {
  std::string empty_frames;
  for (int i = 0; i < 3000; ++i) empty_frames += frame(kContinuation, 0, 1, "");
  const std::string name = "\x10\x01x";
  for (const std::string& rest :
       {continuations(name + "\xff" + kLengthOf70000 + std::string(70'000, '\xff')),
        continuations(name + "\x7f" + kLengthOf70000 + "too short"),
        continuations(name + "\x7f\xff\xff\xff\x7f" + std::string(3'000'000, 'v'), 0),
        frame(kPing, 0, 0, "12345678"), empty_frames}) {
    HeaderRecorder net;
    (void)net.session().receive(kStart + frame(kHeaders, 0, 1, request_fields()) + rest);
    net.receive_in_chunks({}, 1);
    CHECK(net.session().finished());
    CHECK(net.seen.empty());
  }
}

TEST_CASE("long headers: an incomplete field counts toward the memory budget") {
  HeaderRecorder net({.max_unfinished_request_bytes = 128u << 10});
  net.receive_in_chunks(
      kStart + frame(kHeaders, 0, 1, request_fields()) +
          continuations("\x10\x01x\x7f\xff\xff\x1f" + std::string(300'000, 'v'), 0),
      16'384);
  CHECK(net.session().finished());
}

}  // namespace
}  // namespace truss::net::testing
