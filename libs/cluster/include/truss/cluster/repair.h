#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <functional>
#include <string>

#include "truss/cluster/member.h"
#include "truss/common/error.h"

/// The requests with which a member fetches good copies of its corrupt data from its peers. The
/// transport does not interpret their bodies.
namespace truss::cluster {

inline constexpr std::size_t kMaxRepairRequestBytes = 64 << 10;
inline constexpr std::size_t kMaxRepairResponseBytes = 64 << 20;

/// `POST /members/repair/<topic>`.
struct RepairRequest {
  ClusterId cluster;
  std::string topic;
  std::string body;
};

using RepairReply = absl::AnyInvocable<void(Result<std::string>)>;
/// Responds to a request, on any thread. It must not block.
using RepairService = std::function<void(RepairRequest, RepairReply)>;

/// Serves repair requests on the peer URLs of a member that cannot start yet. Without it, members
/// that are corrupt in different places would wait for each other forever.
/// Thread: the one that starts the server.
class RepairPort {
 public:
  virtual ~RepairPort() = default;
  virtual Result<> open(RepairService service) = 0;
  /// Makes the peer URLs available to the transport again. The service is not called afterwards.
  virtual Result<> close() = 0;
};

}  // namespace truss::cluster
