#include "gateway/json_pieces.h"

#include <doctest/doctest.h>

#include "codec/proto_bytes.h"
#include "random_message.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

TEST_CASE("json: the pieces of any response add up to its JSON") {
  SeededRandom random(7);
  const auto& file = *etcdserverpb::RangeResponse::descriptor()->file();
  for (int round = 0; round < 20 * file.message_type_count(); ++round) {
    const auto& type = *file.message_type(round % file.message_type_count());
    if (!type.name().ends_with("Response")) continue;
    const auto message = new_message(type);
    fill_randomly(*message, random, 4);
    const JsonDialect dialect = random.below(2) == 0 ? JsonDialect::kV1 : JsonDialect::kV2;
    std::string whole;
    append_json(whole, *message, dialect);
    JsonPieces pieces(type, serialize(*message), dialect, random.below(40));
    std::string joined;
    while (!pieces.done()) joined += pieces.next(1 + random.below(50)).value();
    REQUIRE(joined == whole);
  }
}

TEST_CASE("json: a truncated response is an error") {
  JsonPieces pieces(*etcdserverpb::RangeResponse::descriptor(), SharedBytes::copy("\x12\x05x"),
                    JsonDialect::kV2);
  CHECK_FALSE(pieces.next(100));
}

}  // namespace
}  // namespace truss::api
