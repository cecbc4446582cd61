#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cluster.h"

namespace truss::simulator {

/// The clients of one run. Each knows all endpoints and runs on its own fiber.
class Workloads {
 public:
  explicit Workloads(Cluster& cluster);
  ~Workloads();

  /// Returns the name of a client that has made no progress up to `revision`, or an empty string. A
  /// key-value client needs a linearizable response at that revision or later, and a watch client
  /// needs all events up to it.
  std::string client_behind(std::int64_t revision) const;
  /// Stops the key-value and lease clients. The watch clients continue.
  void stop_writers();

 private:
  class Client;
  class KvWorkload;
  class LeaseWorkload;
  class WatchWorkload;

  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::unique_ptr<Fiber>> fibers_;  ///< one for each client
};

}  // namespace truss::simulator
