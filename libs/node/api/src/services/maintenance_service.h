#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// etcdserverpb.Maintenance. Source: server/etcdserver/api/v3rpc/maintenance.go.
class MaintenanceService {
 public:
  explicit MaintenanceService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);
  /// Calls `runs` as a client's defragmentation begins and ends, from any thread. Before the first.
  void on_defragment(std::function<void(bool)> runs) { defragment_runs_ = std::move(runs); }

 private:
  void status(Done done);
  void alarm(const CallInfo& info, SharedBytes request, Done done);
  void defragment(Done done);
  void hash(Done done);
  void hash_kv(SharedBytes request, Done done);
  void move_leader(SharedBytes request, Done done);
  void downgrade(const CallInfo& info, SharedBytes request, Done done);

  Context& context_;
  std::function<void(bool)> defragment_runs_ = [](bool) {};
};

}  // namespace truss::api
