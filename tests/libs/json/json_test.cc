#include "truss/json/json.h"

#include <doctest/doctest.h>

#include "truss/common/json_writer.h"

using namespace truss;

TEST_CASE("json: a value outlives its root, and other types are absent") {
  const Json list = Json::parse(R"({"a":[1,-2,"x",null]})")["a"];
  REQUIRE(list.items().size() == 4);
  CHECK(list.items()[1].int64() == -2);
  CHECK_FALSE(list.items()[1].uint64());
  CHECK_FALSE(list["a"]["b"].exists());
  CHECK(list.fields().empty());
  std::vector<std::uint64_t> numbers;
  CHECK_FALSE(list.read(numbers));
}

TEST_CASE("json: each limit is exact, and nesting does not use the stack") {
  CHECK(Json::parse_within("[[1,2]]", {2, 4, 2}).exists());
  for (const Json::Limits limits : {Json::Limits{1, 4, 2}, {2, 3, 2}, {2, 4, 1}})
    CHECK_FALSE(Json::parse_within("[[1,2]]", limits).exists());
  CHECK(Json::parse(std::string(200'000, '[') + std::string(200'000, ']')).is_array());
}

TEST_CASE("json: numbers keep their type and value, whatever their exponent") {
  CHECK(Json::parse("18446744073709551615").uint64() == UINT64_MAX);
  CHECK(Json::parse("-9223372036854775808").int64() == INT64_MIN);
  CHECK(Json::parse("7").uint64() == 7U);
  CHECK(Json::parse("-1.25E+2").number() == -125.0);
  for (const char* text : {"18446744073709551616", "1.0", "1e2"}) {
    CHECK(Json::parse(text).number());
    CHECK_FALSE(Json::parse(text).uint64());
  }
  for (const char* text : {"", "01", "+1", "-", "1.", "1e", "1e999", "[1 2]"})
    CHECK_FALSE(Json::parse(text).exists());
  for (const std::size_t zeros : {0U, 9U, 20U, 900U}) {
    const std::string tiny = "0." + std::string(zeros, '0') + "1e-2147483639";
    CHECK(Json::parse(tiny).number() == 0.0);
    CHECK(Json::parse_within(tiny, {1, 1, 1}).number() == 0.0);
  }
}

TEST_CASE("json: the writer omits empty fields and escapes like Go") {
  const std::string text = json_object([](JsonWriter& json) {
    json.field_if_set("zero", 0).field_if_set("list", std::vector<std::string>{"a<b", ""});
  });
  CHECK(text == R"({"list":["a\u003cb",""]})");
}
