// A message of a peer extension that can be decoded must survive another round trip.
#include <cstdint>

#include "truss/common/check.h"
#include "truss/extensions/commit_check.h"
#include "truss/extensions/divergence.h"
#include "truss/extensions/lease_renewals.h"
#include "truss/extensions/lease_times.h"
#include "truss/extensions/lost_commit.h"
#include "truss/extensions/lost_entries.h"
#include "truss/extensions/slow_watchers.h"
#include "truss/extensions/space.h"

namespace {

template <class Message>
void check_round_trip(truss::ByteView bytes) {
  const auto message = Message::decode(bytes);
  if (!message) return;
  const auto again = Message::decode(message->encode());
  TRUSS_CHECK(again && again->encode() == message->encode());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace truss::extensions;
  const truss::ByteView bytes(reinterpret_cast<const char*>(data), size);
  if (const auto batch = decode_renewal_batch(bytes)) {
    TRUSS_CHECK(encode_renewal_batch(*batch) == bytes);
  }
  if (const auto times = decode_lease_times(bytes)) {
    TRUSS_CHECK(encode_lease_times(times->term, times->leases) == bytes);
  }
  check_round_trip<CommitCheckRequest>(bytes);
  check_round_trip<CommitCheckResponse>(bytes);
  check_round_trip<DataReport>(bytes);
  check_round_trip<DataVerdict>(bytes);
  check_round_trip<EntryRequest>(bytes);
  check_round_trip<EntryResponse>(bytes);
  check_round_trip<LostCommit>(bytes);
  check_round_trip<SlowWatchersResponse>(bytes);
  check_round_trip<SpaceRequest>(bytes);
  check_round_trip<SpaceResponse>(bytes);
  return 0;
}
