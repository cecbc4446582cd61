#include "truss/common/join.h"

#include <doctest/doctest.h>

namespace truss {
namespace {

TEST_CASE("words are joined with a separator, without the empty words at the start") {
  CHECK(join_words({}, ",").empty());
  CHECK(join_words({"a"}, ",") == "a");
  CHECK(join_words({"", "a", "", "b"}, ", ") == "a, , b");
}

TEST_CASE("other items are joined through a function that returns their text") {
  const std::vector<int> numbers = {1, 2, 3};
  CHECK(join_words(numbers, "+", [](int number) { return std::to_string(number); }) == "1+2+3");
}

}  // namespace
}  // namespace truss
