#include <doctest/doctest.h>

#include <string>

#include "truss/common/hex.h"
#include "truss/common/percent_encode.h"
#include "truss/common/text.h"
#include "truss/common/unescape.h"

namespace truss {
namespace {

TEST_CASE("escapes: each decoder reverses its encoder") {
  std::string bytes = "ä\u200b\U000e0001" + std::string("a\0b", 3);
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
  std::string printable;
  append_printable(printable, bytes);
  CHECK(unescape(printable).value() == bytes);
  CHECK(from_hex(to_hex(bytes)) == bytes);
  CHECK(percent_decode(percent_encode(bytes, alphanumeric_or("/"))) == bytes);
  CHECK(percent_encode("aZ9/ +\xff", alphanumeric_or("/")) == "aZ9/%20%2B%FF");
}

TEST_CASE("escapes: an invalid escape is reported with its position") {
  for (const char* bad : {"\\", "\\q", "\\x1", "\\x-1", "\\xzz", "\\u123", "\\U00110000"}) {
    CAPTURE(bad);
    CHECK(unescape(std::string("ab") + bad).error().message ==
          "invalid escape sequence at character 3");
  }
}

TEST_CASE("escapes: hexadecimal text has only digits, and names are in lower case") {
  CHECK(from_hex("4A4b") == "JK");
  for (const char* bad : {"4", "4a4", "+1", "-0", "0x", " 1"}) CHECK_FALSE(from_hex(bad));
  CHECK(parse_lower_hex("00000000000000ff") == 255);
  for (const char* bad : {"", "fF", "+1", "0x1", "10000000000000000"})
    CHECK_FALSE(parse_lower_hex(bad));
}

}  // namespace
}  // namespace truss
