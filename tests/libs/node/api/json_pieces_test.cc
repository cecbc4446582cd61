#include "gateway/json_pieces.h"

#include <doctest/doctest.h>

#include "codec/proto_bytes.h"
#include "random_message.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

template <class Message>
Result<std::string> json_of_encoding(ByteView encoded) {
  return to_json(*Message::descriptor(), SharedBytes::copy(encoded), JsonDialect::kV2);
}

TEST_CASE("json: the pieces of any message add up to JSON that reads back as that message") {
  SeededRandom random(7);
  const auto& file = *etcdserverpb::RangeResponse::descriptor()->file();
  for (int round = 0; round < 20 * file.message_type_count(); ++round) {
    const auto& type = *file.message_type(round % file.message_type_count());
    const auto message = new_message(type);
    fill_randomly(*message, random, 4);
    const JsonDialect dialect = random.below(2) == 0 ? JsonDialect::kV1 : JsonDialect::kV2;
    JsonPieces pieces(type, serialize(*message), dialect);
    std::string joined;
    while (!pieces.done()) joined += pieces.next(1 + random.below(50)).value();
    REQUIRE(joined == to_json(type, serialize(*message), dialect).value());
    const auto again = new_message(type);
    REQUIRE(from_json(read_json(joined, true).value, *again, dialect));
    REQUIRE(again->SerializeAsString() == message->SerializeAsString());
  }
}

TEST_CASE("json: the output does not depend on how the fields are encoded") {
  std::string encoded;
  PbWriter writer(encoded);
  writer.put_varint(4, 1);   // `count`, which a later value replaces
  writer.put_bytes(2, "");   // an element of `kvs`
  writer.put_varint(3, 0);   // `more` with its zero value
  writer.put_varint(2, 5);   // `kvs` with the wrong wire type
  writer.put_bytes(9, "x");  // an unknown field
  writer.put_varint(4, 2);
  writer.put_bytes(2, "\x0a\x01k");
  writer.put_bytes(1, "");
  CHECK(json_of_encoding<etcdserverpb::RangeResponse>(encoded).value() ==
        R"({"header":{},"kvs":[{},{"key":"aw=="}],"count":"2"})");
}

TEST_CASE("json: a truncated response and a string that is not UTF-8 are errors") {
  CHECK_FALSE(json_of_encoding<etcdserverpb::RangeResponse>("\x12\x05x"));
  CHECK_FALSE(json_of_encoding<etcdserverpb::RangeResponse>("\x12\x02\x0a\x05"));
  CHECK_FALSE(json_of_encoding<etcdserverpb::AuthUserListResponse>("\x12\x01\xff"));
}

}  // namespace
}  // namespace truss::api
