#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <functional>
#include <string>

#include "truss/cluster/member.h"
#include "truss/common/error.h"

/// The requests that Truss adds to the peer protocol of etcd, for leases, disk space and repairs.
/// The transport does not interpret their bodies.
namespace truss::cluster {

inline constexpr std::size_t kMaxExtensionRequestBytes = 64 << 10;
inline constexpr std::size_t kMaxExtensionResponseBytes = 64 << 20;

/// `POST /members/repair/<name>`. Every extension has this path, even if it repairs nothing.
struct ExtensionRequest {
  ClusterId cluster;
  std::string name;
  std::string body;
};

using ExtensionReply = absl::AnyInvocable<void(Result<std::string>)>;
/// Responds to a request, on any thread. It must not block.
using ExtensionService = std::function<void(ExtensionRequest, ExtensionReply)>;

/// Serves extension requests on the peer URLs of a member that cannot start yet. Without it,
/// members that are corrupt in different places would wait for each other forever. Thread: the one
/// that starts the server.
class ExtensionPort {
 public:
  virtual ~ExtensionPort() = default;
  virtual Result<> open(ExtensionService service) = 0;
  /// Makes the peer URLs available to the transport again. The service is not called afterwards.
  virtual Result<> close() = 0;
};

}  // namespace truss::cluster
