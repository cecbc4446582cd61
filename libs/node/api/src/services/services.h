#pragma once

#include <memory>

#include "calls/context.h"
#include "calls/dispatcher.h"
#include "calls/method.h"
#include "calls/tracer.h"
#include "services/auth_service.h"
#include "services/cluster_service.h"
#include "services/election_service.h"
#include "services/health_service.h"
#include "services/kv_service.h"
#include "services/lease_service.h"
#include "services/lock_service.h"
#include "services/maintenance_service.h"
#include "services/range_stream.h"
#include "services/watch_service.h"

namespace truss::api {

/// The services that are implemented by calling other services. `table` must outlive them.
struct CompositeServices {
  CompositeServices(Context& context, MethodTable& table)
      : lock(context, waiting), election(context, waiting) {
    lock.register_methods(table);
    election.register_methods(table);
    // etcd has this method only since 3.7. Kubernetes detects it by calling it, so every level
    // serves it.
    register_range_stream(context, table);
  }
  WaitingCalls waiting;
  LockService lock;
  ElectionService election;
};

/// Every service with its threads, in start order: the API without any network.
struct Services {
  Services(server::Server& server, Runtime& runtime, Logger& logger, Options given);
  ~Services() { stop(); }
  Services(const Services&) = delete;
  Services& operator=(const Services&) = delete;
  /// Ends the threads. Idempotent.
  void stop();

  Options options;
  std::unique_ptr<Executor> calls;
  std::unique_ptr<Executor> watches;
  ReadPool short_reads;
  ReadPool medium_reads;
  ReadPool long_reads;
  std::unique_ptr<Executor> hashes;
  auth::PasswordWorkers passwords;
  Observed observed;
  std::unique_ptr<Tracer> tracer;  ///< null: off
  std::shared_ptr<net::MemoryAccount> memory;
  ReadAdmission read_admission;
  Context context;
  KvService kv{context};
  WatchService watch;
  LeaseService lease{context};
  ClusterService cluster{context};
  MaintenanceService maintenance{context};
  AuthService auth{context};
  HealthService health;
  MethodTable methods;
  CompositeServices composites{context, methods};
  Dispatcher dispatcher{context, methods};
};

}  // namespace truss::api
