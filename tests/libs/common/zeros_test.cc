#include "truss/common/zeros.h"

#include <doctest/doctest.h>

#include <string>

using namespace truss;

TEST_CASE("all zero: no bytes, or none that is set, wherever it lies") {
  CHECK(all_zero(""));
  CHECK_FALSE(all_zero(std::string(100, '\x01')));
  for (const std::size_t size : {1u, 2u, 511u, 4096u}) {
    std::string bytes(size, '\0');
    CHECK(all_zero(bytes));
    for (const std::size_t at : {std::size_t{0}, size / 2, size - 1}) {
      bytes[at] = '\x80';
      CHECK_FALSE(all_zero(bytes));
      bytes[at] = '\0';
    }
  }
}
