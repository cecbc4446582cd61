#include "truss/net/gzip.h"

#include <doctest/doctest.h>

#include <string>

#include "truss/common/random.h"

namespace truss::net {
namespace {

TEST_CASE("gzip: data of any size survives a round trip") {
  SeededRandom random(7);
  for (const std::size_t size : {0u, 1u, 100u, 65'535u, 65'536u, 65'537u, 1'000'000u}) {
    CAPTURE(size);
    std::string text(size, 'a');
    for (std::size_t i = 0; i < size; i += 3) text[i] = static_cast<char>(random.next());
    const std::string packed = gzip(text);
    CHECK(packed.starts_with("\x1f\x8b\x08"));
    const auto back = gunzip(packed, size);
    REQUIRE(back);
    CHECK(*back == text);
  }
  const std::string zeros(1'000'000, '\0');
  CHECK(gzip(zeros).size() < 20'000);
}

TEST_CASE("gzip: several members are concatenated") {
  CHECK(gunzip(gzip("one ") + gzip("") + gzip("two"), 7).value_or("bad") == "one two");
}

TEST_CASE("gzip: output above the limit is rejected") {
  const std::string packed = gzip(std::string(10'000'000, 'x'));
  CHECK(gunzip(packed, 9'999'999).error().code == Code::kResourceExhausted);
  CHECK(gunzip(packed, 0).error().code == Code::kResourceExhausted);
  CHECK(gunzip(packed, 10'000'000));
}

TEST_CASE("gzip: corruption or truncation at any byte is an error") {
  const std::string packed = gzip("some text that is long enough, some text, some text");
  for (std::size_t i = 0; i < packed.size(); ++i) {
    CAPTURE(i);
    CHECK(gunzip(packed.substr(0, i), 1000).error().code == Code::kInvalidArgument);
  }
  std::string wrong = packed;
  wrong[wrong.size() - 6] = static_cast<char>(wrong[wrong.size() - 6] ^ 1);  // of the checksum
  CHECK_FALSE(gunzip(wrong, 1000));
  CHECK_FALSE(gunzip("no gzip at all", 1000));
  CHECK_FALSE(gunzip(packed + "more", 1000));
}

}  // namespace
}  // namespace truss::net
