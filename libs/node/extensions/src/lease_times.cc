#include "truss/extensions/lease_times.h"

#include "truss/common/coding.h"

namespace truss::extensions {

std::string encode_lease_times(raft::Term term, std::span<const lease::TimeLeft> leases) {
  std::string message(kLeaseTermBytes + leases.size() * kLeaseTimeBytes, '\0');
  store_le<std::uint64_t>(message.data(), term.value());
  char* next = message.data() + kLeaseTermBytes;
  for (const lease::TimeLeft& left : leases) {
    store_le<std::int64_t>(next, static_cast<std::int64_t>(left.id));
    store_le<std::int64_t>(next + sizeof(std::int64_t), left.time.count());
    next += kLeaseTimeBytes;
  }
  return message;
}

std::optional<LeaseTimes> decode_lease_times(ByteView message) {
  if (message.size() % kLeaseTimeBytes != kLeaseTermBytes) return std::nullopt;
  LeaseTimes times{raft::Term(load_le<std::uint64_t>(message.data())), {}};
  for (std::size_t at = kLeaseTermBytes; at < message.size(); at += kLeaseTimeBytes) {
    const Duration time(load_le<std::int64_t>(message.data() + at + sizeof(std::int64_t)));
    if (time < Duration{}) return std::nullopt;
    times.leases.push_back({lease::LeaseId{load_le<std::int64_t>(message.data() + at)}, time});
  }
  return times;
}

}  // namespace truss::extensions
