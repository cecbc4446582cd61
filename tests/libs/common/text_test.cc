#include "truss/common/text.h"

#include <doctest/doctest.h>

#include "truss/common/base64.h"
#include "truss/common/format.h"
#include "truss/common/json_writer.h"

using namespace truss;

namespace {

std::string json(ByteView text, JsonStyle style = JsonStyle::kGo) {
  std::string out;
  append_json_string(out, text, style);
  return out;
}

}  // namespace

TEST_CASE("the log's timestamps do not depend on the previous call") {
  for (const std::int64_t micros : {0, 999'999, 1'000'000, 1'000'042, 7, -1, 2'000'000'000}) {
    const truss::WallTime time{std::chrono::microseconds(micros)};
    CHECK(truss::log_time_text(time) == truss::format_utc(time, "%Y-%m-%dT%H:%M:%E6SZ"));
  }
}

TEST_CASE("text: JSON as Go's encoding/json writes it") {
  CHECK(json("plain \xc3\xa9 \xf0\x9f\x98\x80") == "\"plain \xc3\xa9 \xf0\x9f\x98\x80\"");
  CHECK(json(ByteView("\0\x1f\n\r\t\\\"", 7)) == R"("\u0000\u001f\n\r\t\\\"")");
  CHECK(json("a<b>&\"\\\n\x01\xff\xe2\x80\xa8") ==
        R"("a\u003cb\u003e\u0026\"\\\n\u0001\ufffd\u2028")");
  CHECK(json("\b\f\x7f") == "\"\\u0008\\u000c\x7f\"");
  CHECK(json("\xed\xa0\x80") == R"("\ufffd\ufffd\ufffd")");  // a surrogate
  CHECK(json("\xc0\x80\xe2\x28\xa1") == R"("\ufffd\ufffd\ufffd(\ufffd")");
  CHECK(json("\xe2\x80\xa9\xf0\x9f") == R"("\u2029\ufffd\ufffd")");
}

TEST_CASE("text: JSON as zap and protojson write it") {
  CHECK(json("<\b\f>\xe2\x80\xa8\xff", JsonStyle::kLog) == R"("<\u0008\u000c>\u2028\ufffd")");
  CHECK(json("<\b\f>\xe2\x80\xa8\xff", JsonStyle::kProtobuf) ==
        "\"<\\b\\f>\xe2\x80\xa8\xef\xbf\xbd\"");
  std::string list;
  JsonWriter(list).value(std::vector<std::string>{"a", "\""});
  CHECK(list == R"(["a","\""])");
}

TEST_CASE("text: JSON for logs and tools escapes control, bidirectional and invisible characters") {
  for (const auto& [code, escaped] : {std::pair{0x7fU, R"("\u007f")"},
                                      {0x9bU, R"("\u009b")"},
                                      {0x202eU, R"("\u202e")"},
                                      {0xe0041U, R"("\udb40\udc41")"}}) {
    std::string text;
    append_utf8(text, code);
    CHECK(json(text, JsonStyle::kLog) == escaped);
    CHECK(json(text, JsonStyle::kGo) == '"' + text + '"');
    CHECK(json(text, JsonStyle::kProtobuf) == '"' + text + '"');
  }
  CHECK(json("\xc3\xa9", JsonStyle::kLog) == "\"\xc3\xa9\"");
}

TEST_CASE("text: quoted as Go's %q") {
  CHECK(truss::quoted("plain") == "\"plain\"");
  CHECK(truss::quoted(ByteView("k\0\n\"\\", 5)) == "\"k\\x00\\n\\\"\\\\\"");
  CHECK(truss::quoted("\a\b\f\v\t\x7f") == R"("\a\b\f\v\t\x7f")");
  CHECK(truss::quoted("\xff\xc3\xa9\xed\xa0\x80") == "\"\\xff\xc3\xa9\\xed\\xa0\\x80\"");
  CHECK(truss::quoted("\xc2\x85\xc2\xa1\xc2\xad") == "\"\\u0085\xc2\xa1\\u00ad\"");
  CHECK(truss::quoted("\xe2\x80\x8b\xe2\x82\xac\xf3\xa0\x81\x81") ==
        "\"\\u200b\xe2\x82\xac\\U000e0041\"");
}

TEST_CASE("text: long text is escaped like its parts, wherever a character is") {
  for (const ByteView special : {"\"", "\x01", "\xc3\xa9", "\xff", "\xe2\x80\xa8"}) {
    for (std::size_t before = 0; before < 520; ++before) {
      std::string expected;
      for (std::size_t i = 0; i < before; ++i) expected += "\\u003c";
      const std::string head(before, '<');
      const std::string text = head + std::string(special) + "z";
      CHECK(json(text) == '"' + expected + json(std::string(special) + "z").substr(1));
      CHECK(printable(text) == head + printable(special) + "z");
    }
  }
  CHECK(printable("a\"b\\\n") == R"(a"b\\\n)");
}

TEST_CASE("text: one byte at any position decides whether a value is shown as text") {
  const auto shown = [](const std::string& bytes) {
    const std::string object = json_object([&](JsonWriter& out) { out.bytes("v", bytes); });
    const std::string head = R"({"v":")" + base64_encode(bytes) + R"(","vText":)";
    REQUIRE(object.starts_with(head));
    return object.substr(head.size(), object.size() - head.size() - 1);
  };
  for (std::size_t at = 0; at < 20; ++at) {
    for (int byte = 0; byte < 256; ++byte) {
      std::string bytes = std::string(20, ' ') + "\\\xc3\xa9";
      bytes[at] = static_cast<char>(byte);
      const bool is_text = (byte >= ' ' && byte < 0x80) || byte == 9 || byte == 10 || byte == 13;
      CHECK(shown(bytes) == json(is_text ? bytes : printable(bytes)));
    }
  }
}

TEST_CASE("text: UTF-8 both ways") {
  for (const unsigned code :
       {0x0u, 0x7fu, 0x80u, 0x7ffu, 0x800u, 0xd7ffu, 0xe000u, 0xffffu, 0x10000u, 0x10ffffu}) {
    std::string text;
    append_utf8(text, code);
    CHECK(utf8_length(text) == text.size());
    CHECK(valid_utf8(text + "x"));
    if (text.size() > 1) CHECK_FALSE(valid_utf8(text.substr(0, text.size() - 1)));
  }
  CHECK_FALSE(valid_utf8("\xf4\x90\x80\x80"));
  CHECK_FALSE(valid_utf8("\xc1\xbf"));
  CHECK(valid_utf8(""));
}

TEST_CASE("text: percent-decoding keeps malformed escapes") {
  CHECK(percent_decode("a%41%4") == "aA%4");
  CHECK(percent_decode("%zz%e9+") == "%zz\xe9+");
  CHECK(percent_decode("a+b%2B", true) == "a b+");
}

TEST_CASE("a JSON name is escaped like a value, whatever its length and its bytes") {
  for (std::size_t length = 0; length < 40; ++length) {
    for (int byte = 0; byte < 256; ++byte) {
      const std::string name = std::string(length, 'a') + static_cast<char>(byte);
      std::string expected = "{";
      append_json_string(expected, name, JsonStyle::kGo);
      expected += R"(:"",)";
      append_json_string(expected, name + "Text", JsonStyle::kGo);
      expected += R"(:""})";
      REQUIRE(json_object([&](JsonWriter& out) { out.bytes(name, ""); }) == expected);
    }
  }
}
