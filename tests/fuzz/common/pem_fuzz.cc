#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/base64.h"
#include "truss/common/byte_size.h"
#include "truss/common/check.h"
#include "truss/common/pem.h"

// No text may hide a block that follows it on a new line. The input is also parsed as a size.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  const truss::PemFile pem = truss::decode_pem(
      input + "\n-----BEGIN LAST-----\n" + truss::base64_encode(input) + "\n-----END LAST-----");
  TRUSS_CHECK(!pem.blocks.empty() && pem.blocks.back().label == "LAST");
  TRUSS_CHECK(pem.blocks.back().bytes == input);
  if (const auto bytes = truss::parse_byte_size(input)) {
    TRUSS_CHECK(truss::parse_byte_size(std::to_string(*bytes)) == *bytes);
  }
  return 0;
}
