#include "services/services.h"

#include <algorithm>

#include "calls/guard.h"
#include "truss/common/log_rate_limit.h"
#include "truss/common/memory_meter.h"

namespace truss::api {
namespace {

/// A read that waits for the disk needs no CPU, so even a small machine gets threads for several
/// disk accesses.
ReadPool::Options short_read_pool(const Options& options, Executor& timers) {
  return {.threads = std::clamp<std::size_t>(4 * options.read_threads, 16, 64),
          .cpus = options.read_threads,
          .patience = std::chrono::milliseconds(1),
          .timers = &timers};
}

/// Without client fairness, no admission limits the memory of concurrent reads. With a memory
/// limit, large reads then run one at a time.
ReadPool::Options large_read_pool(const Options& options) {
  const bool is_parallel = options.client_fairness || options.memory_limit == 0;
  const std::size_t threads = is_parallel ? options.read_threads : 1;
  return {.threads = threads, .cpus = threads};
}

std::shared_ptr<net::MemoryAccount> make_memory_account(const Options& options, Clock& clock,
                                                        Executor& executor, Logger& logger) {
  const auto on_resize = [&logger](std::uint64_t bytes) {
    logger.info("the memory limit has changed", {{"memory-limit", bytes}});
  };
  const auto on_reject = [&clock, &logger, rate = std::make_shared<LogRateLimit>()](
                             std::string_view what, std::string_view address, std::uint64_t bytes) {
    const auto suppressed = rate->admit(clock.now());
    if (!suppressed) return;
    logger.warn(
        "rejected a client that holds too much memory; fix the client, or raise the memory limit",
        {{"remote-addr", address},
         {"too-many", what},
         {"held-bytes", bytes},
         {"suppressed", *suppressed}});
  };
  const auto is_resumable = [](std::string_view path) {
    return path == "/etcdserverpb.Watch/Watch" || path == "/v3/watch" || path == "/v3beta/watch";
  };
  return std::make_shared<net::MemoryAccount>(net::MemoryAccount::Dependencies{
      .limit = options.memory_limit,
      .hard_limit = options.hard_memory_limit,
      .used = options.memory_used ? options.memory_used : anonymous_memory,
      .buffers = shared_bytes_in_use,
      .clock = clock,
      .executor = executor,
      .on_resize = on_resize,
      .on_reject = on_reject,
      .is_resumable = is_resumable,
      .counts_kernel_memory = options.hard_memory_limit != nullptr,
      .sockets = options.socket_memory,
      .beyond_limit = options.memory_beyond_limit});
}

}  // namespace

/// A relay is an executor whose tasks may run inline on the dispatching thread. Lent::kNo declares
/// that those tasks may block.
Services::Services(server::Server& server, Runtime& runtime, Logger& logger, Options given)
    : options(std::move(given)),
      calls(runtime.make_relay("api-calls", Lent::kNo)),
      watches(runtime.make_relay("api-watch", Lent::kNo)),
      short_reads(runtime, "api-read", short_read_pool(options, *calls)),
      medium_reads(runtime, "api-range", large_read_pool(options)),
      long_reads(runtime, "api-bulk", large_read_pool(options)),
      hashes(runtime.make_executor("api-hash")),
      passwords(runtime, {.cost = server.config().bcrypt_cost,
                          .on_spare_thread = options.on_spare_password_thread}),
      tracer(options.tracing
                 ? std::make_unique<Tracer>(*options.tracing, runtime.clock(), logger, entropy64())
                 : nullptr),
      memory(make_memory_account(options, runtime.clock(), *calls, logger)),
      read_admission(runtime.clock(), {short_reads, medium_reads, long_reads, *calls},
                     options.read_threads, *memory),
      context{server,
              options,
              runtime.clock(),
              logger,
              *calls,
              *watches,
              long_reads.serial_executor(),
              *hashes,
              passwords,
              observed,
              tracer.get(),
              memory,
              read_admission},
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
  context.memory->stop();
  read_admission.stop();
  passwords.stop();
  hashes->stop();
  long_reads.stop();
  medium_reads.stop();
  short_reads.stop();
  watch.stop();
  watches->stop();
  calls->stop();
}

}  // namespace truss::api
