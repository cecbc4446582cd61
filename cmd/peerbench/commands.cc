#include "commands.h"

#include "session.h"

namespace truss::peerbench {

struct Commands::Impl {
  explicit Impl(Environment environment) : session(std::move(environment)) {}
  Session session;
  tool::Command root{"peerbench",
                     "measure the links between members, and find what slows a cluster"};
};

Commands::Commands(Environment environment)
    : impl_(std::make_unique<Impl>(std::move(environment))) {
  tool::Command& root = impl_->root;
  Session& session = impl_->session;
  root.describe(
          "Compares the two channels between members, the stream and the pipeline. Also finds the "
          "bottleneck of a cluster: the disk, the network, the CPU, the channels, or the time "
          "taken "
          "to apply entries. With -o json, reports are JSON documents with stable keys.")
      .remark("Stream against pipeline, on this machine")
      .task("channels", "compare their rates, latencies and heartbeat delays")
      .remark("")
      .remark("While a cluster runs")
      .task("doctor --peers URLS", "test links and CPU; with --data-dir, also the disk")
      .task("top --endpoints URLS", "show the members' state, and the busiest clients")
      .remark("")
      .remark("Between two hosts (saturates the link)")
      .task("serve", "first, on one host: wait for the measurement")
      .task("link HOST", "then, on the other: throughput, delay and timeouts")
      .remark("")
      .remark("After a change")
      .task("compare OLD NEW", "compare two reports that were saved with -o json")
      .remark("")
      .remark("Heartbeats during snapshots, and custom loads: peerbench heartbeat and mix")
      .remark("Who wrote a key: walctl history. What fills the database: boltctl top")
      .example("Compare the stream with the pipeline:", "peerbench channels")
      .example("Find a member's bottleneck, and get recommended timeouts:",
               "peerbench doctor --data-dir /var/lib/etcd --peers http://10.0.0.2:2380")
      .example("Find the clients that load a cluster:",
               "peerbench top --endpoints http://10.0.0.1:2379")
      .example("Test whether a snapshot transfer delays heartbeats:",
               "peerbench heartbeat --against etcd");
  tool::add_output_options(root, session.output);
  add_channels(root, session);
  add_doctor(root, session);
  add_top(root, session);
  add_serve(root, session);
  add_link(root, session);
  add_compare(root, session);
  add_heartbeat(root, session);
  add_mix(root, session);
  root.use_shared_names();
}

Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::peerbench
