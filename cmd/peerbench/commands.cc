#include "commands.h"

#include "session.h"

namespace truss::peerbench {

struct Commands::Impl {
  explicit Impl(Environment environment) : session(std::move(environment)) {}
  Session session;
  tool::Command root{
      "peerbench",
      "benchmark the channels between members, and diagnose disk, network, CPU and clients"};
};

Commands::Commands(Environment environment)
    : impl_(std::make_unique<Impl>(std::move(environment))) {
  tool::Command& root = impl_->root;
  Session& session = impl_->session;
  root.describe(
          "Finds the bottleneck of a cluster: the disk, the network, the CPU, the channels between "
          "members, or the time taken to apply entries. Latencies are measured in microseconds, "
          "without coordinated omission. Start with `peerbench doctor`. With -o json, reports are "
          "JSON documents with stable keys. The Cereal library can also load the reports of "
          "measurements.")
      .example("Find a member's bottleneck, and get recommended timeouts:",
               "peerbench doctor --data-dir /var/lib/etcd --peers http://10.0.0.2:2380")
      .example("Find the clients that load a cluster:",
               "peerbench top --endpoints http://10.0.0.1:2379")
      .example("Test whether a snapshot transfer delays heartbeats:",
               "peerbench heartbeat --against etcd");
  tool::add_output_options(root, session.output);
  add_channels(root, session);
  add_heartbeat(root, session);
  add_mix(root, session);
  add_serve(root, session);
  add_doctor(root, session);
  add_compare(root, session);
  add_top(root, session);
  root.use_shared_names();
}

Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::peerbench
