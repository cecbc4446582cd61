#include "truss/common/text_file.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace truss {
namespace {

TEST_CASE("text file: a byte-order mark and CRLF do not change the text") {
  for (const char* bytes : {"ä\nb\n", "\ufeffä\nb\n", "ä\r\nb\n", "\ufeffä\r\nb\r\n"})
    CHECK(plain_text(bytes).value() == "ä\nb\n");
  CHECK(plain_text("").value().empty());
  CHECK(plain_text("\ufeff").value().empty());
  CHECK(plain_text(" a\t").value() == " a\t");
}

TEST_CASE("text file: any other encoding is rejected with its line, and without its text") {
  const std::pair<std::string, std::string> cases[] = {{std::string("\xff\xfes\0", 4), "1"},
                                                       {std::string("\xfe\xff\0s", 4), "1"},
                                                       {std::string("s\0\n\0", 4), "1"},
                                                       {std::string("\0s", 2), "1"},
                                                       {"a\r\n\n\xe4\n", "3"},
                                                       {"a\n\xc3", "2"},
                                                       {"a\rb\r", "1"},
                                                       {"a\nb\r\r\n", "2"}};
  for (const auto& one : cases) {
    CHECK(plain_text(one.first).error().message ==
          "line " + one.second +
              " is not plain UTF-8 text; save the file as UTF-8 with LF or CRLF line endings");
  }
}

}  // namespace
}  // namespace truss
