// Any message with the remaining times of leases that can be decoded must encode to the same bytes.
#include <cstdint>

#include "consensus/failover/lease_handover.h"
#include "serve/renewal_batch.h"
#include "truss/common/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const truss::ByteView bytes(reinterpret_cast<const char*>(data), size);
  if (const auto batch = truss::server::decode_renewal_batch(bytes)) {
    if (truss::server::encode_renewal_batch(*batch) != bytes) __builtin_trap();
  }
  if (const auto times = truss::server::decode_lease_times(bytes)) {
    TRUSS_CHECK(truss::server::encode_lease_times(times->term, times->leases) == bytes);
  }
  return 0;
}
