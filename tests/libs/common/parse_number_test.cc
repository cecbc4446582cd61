#include "truss/common/parse_number.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <string>

namespace truss {
namespace {

TEST_CASE("parse_number accepts only a complete number that fits in the type") {
  CHECK(parse_number<std::uint16_t>("65535") == 65535);
  CHECK(parse_number<std::int64_t>("-9223372036854775808") == INT64_MIN);
  CHECK(parse_number<int>("fF", 16) == 255);
  CHECK(parse_number<double>("1.5e3") == 1500.0);
  for (const std::string bad : {"", "65536", "-1", "+1", " 1", "1 ", "1x", "0x1", "1.0"}) {
    CAPTURE(bad);
    CHECK_FALSE(parse_number<std::uint16_t>(bad));
  }
  CHECK_FALSE(parse_number<int>(std::string_view()));
}

TEST_CASE("take_number removes a number, and nothing if it fails") {
  std::string_view text = "12.300";
  CHECK(take_number<std::uint8_t>(text) == 12);
  CHECK_FALSE(take_number<std::uint8_t>(text));
  REQUIRE(text.size() == 4);
  text.remove_prefix(1);
  CHECK_FALSE(take_number<std::uint8_t>(text));  // 300 does not fit
  CHECK(take_number<int>(text) == 300);
  CHECK(text.empty());
}

TEST_CASE("leading_number ignores the text after the number") {
  CHECK(leading_number<int>("512\n") == 512);
  CHECK_FALSE(leading_number<int>("x1"));
}

}  // namespace
}  // namespace truss
