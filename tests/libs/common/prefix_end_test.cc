#include "truss/common/prefix_end.h"

#include <doctest/doctest.h>

namespace truss {
namespace {

TEST_CASE("the end of a prefix is the first key that does not start with it") {
  CHECK(prefix_end("a/") == "a0");
  CHECK(prefix_end("a\x7f") == "a\x80");
  CHECK(prefix_end("a\xff\xff") == "b");
  CHECK(prefix_end("\xff/") == std::string("\xff") + "0");
  CHECK(prefix_end(std::string(1, '\0')) == "\x01");
}

TEST_CASE("a prefix that no key follows has an open end") {
  CHECK(prefix_end("") == std::string(1, '\0'));
  CHECK(prefix_end("\xff\xff") == std::string(1, '\0'));
}

}  // namespace
}  // namespace truss
