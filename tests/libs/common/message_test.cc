#include "truss/common/message.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace truss {
namespace {

struct LayoutSample {
  std::uint64_t id = 0;
  SharedBytes data{};
  std::uint64_t nested = 0;
  std::vector<std::uint64_t> even{};

  bool operator==(const LayoutSample&) const = default;
};

void read_even_number(std::vector<std::uint64_t>& numbers, FieldReader& in) {
  if (numbers.emplace_back(in.uint64()) % 2 != 0) in.mark_bad();
}

constexpr auto kSampleLayout = [](auto& sample, auto& field) {
  field.required(1, sample.id);
  field(2, sample.data);
  field(3, sample.nested, kSingleField);
  field.custom(4, sample.even, read_even_number);
};

TEST_CASE("one layout encodes and decodes a message") {
  const LayoutSample sample{7, SharedBytes::copy("xy"), 9, {2, 4}};
  const std::string bytes = "\x08\x07\x12\x02xy\x1a\x02\x08\x09\x20\x02\x20\x04";
  CHECK(encode_proto(sample, kSampleLayout) == bytes);
  CHECK(decode_proto<LayoutSample>(bytes, kSampleLayout) == sample);

  std::string out = "head";
  append_proto(LayoutSample(), kSampleLayout, out);
  CHECK(out == std::string("head\x08\x00", 6));
}

TEST_CASE("a custom field can reject the message") {
  CHECK_FALSE(decode_proto<LayoutSample>("\x20\x02\x20\x03", kSampleLayout));
}

TEST_CASE("fixed-width numbers are accepted only on request, also in nested messages") {
  const std::string fixed32("\x0d\x05\x00\x00\x00", 5);
  const std::string nested = "\x1a\x05" + fixed32;
  const auto leniently = [](ByteView bytes) {
    return decode_proto<LayoutSample>(bytes, kSampleLayout, {}, Numbers::kVarintOrFixed);
  };
  CHECK_FALSE(decode_proto<LayoutSample>(fixed32, kSampleLayout));
  CHECK_FALSE(decode_proto<LayoutSample>(nested, kSampleLayout));
  CHECK(leniently(fixed32) == LayoutSample{.id = 5});
  CHECK(leniently(nested) == LayoutSample{.nested = 5});
  CHECK_FALSE(leniently("\x0a\x01x"));  // a string is never a number
}

}  // namespace
}  // namespace truss
