#pragma once

#include <cstdint>

namespace truss::cluster {

/// How well a member can do its job, from best to worst.
enum class Condition : std::uint8_t {
  kHealthy,
  kDegraded,  ///< the member can serve its clients, but should not lead
  kFailing,   ///< the member cannot serve its clients
};

}  // namespace truss::cluster
