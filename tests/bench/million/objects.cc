#include "objects.h"

#include <charconv>

#include "truss/common/coding.h"

namespace truss::million {
namespace {

constexpr std::size_t kDigits = 8;

std::string field_of(std::uint32_t number, ByteView content) {
  std::string out;
  PbWriter(out).put_bytes(number, content);
  return out;
}

std::string field_of(std::uint32_t number, std::uint64_t value) {
  std::string out;
  PbWriter(out).field_varint(number, value);
  return out;
}

}  // namespace

std::string Kind::key(std::size_t node) const {
  const std::string number = std::to_string(node);
  return std::string(prefix).append(kDigits - number.size(), '0').append(number);
}

std::string Kind::range_end() const { return std::string(prefix) + ':'; }

ByteView bytes_at(ByteView message, std::uint32_t field) {
  ByteView out;
  for (PbReader in(message); in.next();) {
    if (in.field() == field) out = in.bytes();
  }
  return out;
}

std::uint64_t number_at(ByteView message, std::uint32_t field) {
  std::uint64_t out = 0;
  for (PbReader in(message); in.next();) {
    if (in.field() == field) out = in.varint();
  }
  return out;
}

std::size_t node_of(ByteView kv) {
  const ByteView digits = bytes_at(kv, 1).substr(kLease.prefix.size());
  std::size_t node = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), node);
  return node;
}

SharedBytes put(const Kind& kind, std::size_t node) {
  return SharedBytes::copy(field_of(1, kind.key(node)) +
                           field_of(2, std::string(kind.value_bytes, 'v')));
}

SharedBytes renewal(std::size_t node, std::uint64_t revision) {
  constexpr std::uint64_t kTargetMod = 2;
  const std::string key = kLease.key(node);
  return SharedBytes::copy(
      field_of(1, field_of(2, kTargetMod) + field_of(3, key) + field_of(6, revision)) +
      field_of(2, field_of(2, put(kLease, node).view())) +
      field_of(3, field_of(1, field_of(1, key))));
}

SharedBytes page_of_leases(std::size_t first_node) {
  constexpr std::uint64_t kPage = 10'000;
  return SharedBytes::copy(field_of(1, kLease.key(first_node)) + field_of(2, kLease.range_end()) +
                           field_of(3, kPage));
}

SharedBytes watch_of_leases(std::uint64_t from_revision) {
  const std::string prev_kv = field_of(6, std::uint64_t{1});
  return SharedBytes::copy(field_of(1, field_of(1, kLease.prefix) +
                                           field_of(2, kLease.range_end()) +
                                           field_of(3, from_revision) + prev_kv));
}

FailoverChannel::FailoverChannel(net::IoThread& thread, Clock& clock,
                                 const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    channels_.push_back(std::make_unique<net::Channel>(thread, clock, address));
  }
}

}  // namespace truss::million
