// Any message of the database repair that can be decoded must survive encoding and decoding.
#include <cstdint>
#include <string>

#include "truss/common/check.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/recovery/peer_messages.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace truss;
  using namespace truss::recovery;
  std::string bytes(reinterpret_cast<const char*>(data), size);
  const std::uint32_t crc = crc32c(bytes);
  bytes.resize(size + sizeof crc);
  store_le(bytes.data() + size, crc);
  if (const auto request = decode_database_request(bytes)) {
    TRUSS_CHECK(decode_database_request(encode(*request)) == *request);
  }
  if (const auto response = decode_database_response(bytes)) {
    TRUSS_CHECK(decode_database_response(encode(*response)) == *response);
  }
  return 0;
}
