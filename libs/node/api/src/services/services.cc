#include "services/services.h"

#include "calls/guard.h"

namespace truss::api {

Services::Services(server::Server& server, Runtime& runtime, Logger& logger, Options given)
    : options(std::move(given)),
      reads(runtime.make_relay("api-read", Lent::kNo)),
      watches(runtime.make_relay("api-watch", Lent::kNo)),
      ranges(runtime.make_executor("api-range")),
      bulk(runtime.make_executor("api-bulk")),
      hashes(runtime.make_executor("api-hash")),
      passwords(runtime, {.cost = server.config().bcrypt_cost,
                          .on_spare_thread = options.on_spare_password_thread}),
      tracer(options.tracing
                 ? std::make_unique<Tracer>(*options.tracing, runtime.clock(), logger, entropy64())
                 : nullptr),
      memory(options.memory_limit, runtime.clock(), anonymous_memory),
      memory_gate({options.memory_limit, options.hard_memory_limit, anonymous_memory,
                   runtime.clock(), *bulk,
                   [&logger](std::uint64_t bytes) {
                     logger.info("the memory limit has changed", {{"memory-limit", bytes}});
                   }}),
      read_admission(runtime.clock(), {*reads, *ranges, *bulk}),
      context{server,       options, runtime.clock(), logger,        *reads,
              *watches,     *bulk,   *hashes,         passwords,     observed,
              tracer.get(), memory,  memory_gate,     read_admission},
      watch(context, runtime) {
  kv.register_methods(methods);
  watch.register_methods(methods);
  lease.register_methods(methods);
  cluster.register_methods(methods);
  maintenance.register_methods(methods);
  auth.register_methods(methods);
  health.register_methods(methods);
  if (options.unhealthy_in_defragmentation) {
    maintenance.on_defragment([this](bool runs) { health.set_serving(!runs); });
  }
  guard(context, methods);
}

void Services::stop() {
  context.stopping = true;
  read_admission.stop();
  passwords.stop();
  hashes->stop();
  bulk->stop();
  ranges->stop();
  watch.stop();
  watches->stop();
  reads->stop();
  read_admission.clear();
  memory_gate.stop();
}

}  // namespace truss::api
