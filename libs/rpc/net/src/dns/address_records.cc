#include "dns/address_records.h"

#include <arpa/inet.h>

#include <array>
#include <cstring>

namespace truss::net {
namespace {

constexpr std::size_t kResponseHeaderBytes = 12;
constexpr std::size_t kQuestionFieldBytes = 4;  ///< type and class
constexpr std::size_t kRecordFieldBytes = 10;   ///< type, class, TTL and data size
constexpr std::size_t kRecordTypeA = 1;
constexpr std::size_t kRecordTypeAaaa = 28;
constexpr std::size_t kNamePointerBits = 0xc0;

std::size_t dns_byte(ByteView bytes, std::size_t at) {
  return static_cast<unsigned char>(bytes[at]);
}

std::size_t dns_word(ByteView bytes, std::size_t at) {
  return dns_byte(bytes, at) << 8U | dns_byte(bytes, at + 1);
}

/// Returns the offset after the name at `at`, which may be past the end. Pointers are not followed.
std::size_t skip_dns_name(ByteView response, std::size_t at) {
  while (at < response.size() && dns_byte(response, at) != 0) {
    if (dns_byte(response, at) >= kNamePointerBits) return at + 2;
    at += dns_byte(response, at) + 1;
  }
  return at + 1;
}

std::string record_address_text(int family, ByteView data) {
  in6_addr address{};
  std::memcpy(&address, data.data(), data.size());
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(family, &address, text.data(), text.size());
  return text.data();
}

}  // namespace

std::vector<NameRecord> address_records(int family, ByteView response) {
  if (response.size() < kResponseHeaderBytes) return {};
  const std::size_t wanted_type = family == AF_INET ? kRecordTypeA : kRecordTypeAaaa;
  const std::size_t wanted_size = family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr);
  std::size_t at = kResponseHeaderBytes;
  // The header has the number of questions at offset 4, and the number of answers at offset 6.
  for (std::size_t questions = dns_word(response, 4); questions > 0; --questions) {
    at = skip_dns_name(response, at) + kQuestionFieldBytes;
  }
  std::vector<NameRecord> records;
  for (std::size_t answers = dns_word(response, 6); answers > 0; --answers) {
    const std::size_t fields = skip_dns_name(response, at);
    const std::size_t data = fields + kRecordFieldBytes;
    if (data > response.size()) break;
    const std::size_t size = dns_word(response, data - 2);
    at = data + size;
    if (at > response.size()) break;
    if (dns_word(response, fields) != wanted_type || size != wanted_size) continue;
    records.push_back({record_address_text(family, response.substr(data, size))});
  }
  return records;
}

}  // namespace truss::net
