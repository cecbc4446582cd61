#include "truss/common/byte_size.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace truss {
namespace {

TEST_CASE("a size has a decimal unit, a binary unit or none") {
  const std::pair<std::string, std::uint64_t> cases[] = {{"0", 0},
                                                         {"4096", 4096},
                                                         {"17B", 17},
                                                         {"1kB", 1000},
                                                         {"8GB", 8'000'000'000},
                                                         {"8gb", 8'000'000'000},
                                                         {"4.1GB", 4'100'000'000},
                                                         {"2TB", 2'000'000'000'000},
                                                         {"2Gi", 2ULL << 30},
                                                         {"1.5 GiB", 3ULL << 29},
                                                         {"64M", 64ULL << 20},
                                                         {"0.3MiB", 314'572},
                                                         {"1e3", 1000},
                                                         {"18446744073709551615", UINT64_MAX}};
  for (const auto& one : cases) {
    CAPTURE(one.first);
    CHECK(parse_byte_size(one.first).value() == one.second);
  }
}

TEST_CASE("an invalid size is rejected with examples") {
  for (const std::string text : {"", "GB", "-1", "-1GB", "1X", "1GiBs", "1,5GB", "1 ", "1iB", "nan",
                                 "inf", "18446744073709551616", "99999999TiB"}) {
    CAPTURE(text);
    const auto size = parse_byte_size(text);
    REQUIRE_FALSE(size);
    CHECK(size.error().message.ends_with("(examples: 4096, 64MiB, 2Gi, 8GB)"));
  }
}

}  // namespace
}  // namespace truss
