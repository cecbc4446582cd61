#include "session.h"
#include "typed_options.h"

// A "rig" is the receiver of the load: a built-in server, or the member that --against starts.
namespace truss::peerbench {
namespace {

constexpr std::uint64_t kMaxProfileBytes = 256U << 20;

Result<peertool::Profile> profile_of(Session& session) {
  TRUSS_TRY(check_rig(session));
  if (session.profile != "recorded" && !session.wal_dir.empty()) {
    return usage("--data-dir requires --profile recorded");
  }
  if (session.profile.empty()) return peertool::Profile{.name = "256 bytes"};
  if (session.profile != "recorded") {
    TRUSS_ASSIGN(const std::string text,
                 read_file(session.files, session.profile, kMaxProfileBytes));
    return peertool::parse_profile(text, session.profile);
  }
  if (session.wal_dir.empty()) {
    return usage("--profile recorded requires --data-dir DIR");
  }
  return peertool::record_profile(session.files, session.wal_dir);
}

int run_mix(Session& session, tool::Console& console) {
  auto profile = profile_of(session);
  if (!profile) return failed(console, profile.error());
  session.mix.profile = std::move(*profile);
  RunMonitor monitor(console, session, "mix");
  if (!session.remote.url.empty()) return run_remote(session, console, monitor, session.mix);
  auto rig = make_rig(session, monitor, 0);
  if (!rig) return failed(console, rig.error());
  auto report = peertool::measure_mix(**rig, session.mix, monitor.tick());
  rig->reset();
  return finish(session, console, std::move(report), monitor.interrupted());
}

}  // namespace

void add_mix(tool::Command& root, Session& session) {
  tool::Command& command = root.command("mix",
                                        "generate load on all peer channels at the same time, with "
                                        "configurable message rates and sizes");
  command
      .describe(
          "Generates open-loop load: each message is sent at its scheduled time, even if earlier "
          "messages are still in flight. The profile is a JSON file. With --profile recorded, the "
          "message sizes come from the entries of a WAL instead. peerbench only reads the WAL, so "
          "the member can keep running.")
      .describe(
          "Example profile: {\"heartbeats_per_second\": 10, \"appends_per_second\": 1000, "
          "\"posts_per_second\": 0, \"append_sizes\": [{\"bytes\": 256, \"weight\": 9}, "
          "{\"bytes\": 65536, \"weight\": 1}]}.")
      .describe("The report states whether latency was steady or still warming up.");
  add_rig(command, session);
  add_remote(command, session);
  add_plot(command, session);
  command.option(
      "--profile", "FILE|recorded",
      "JSON file that sets the message rates and sizes; the value `recorded` takes the sizes from "
      "the WAL in --data-dir instead (default: 1000 appends of 256 bytes per second)",
      &session.profile, tool::Hint::kFile);
  command.option("--data-dir", "DIR",
                 "with `--profile recorded`, take the message sizes from the WAL in this data "
                 "directory or WAL directory",
                 &session.wal_dir, tool::Hint::kFolder);
  add_rate(command, "--rate",
           "number of Raft append messages to send per second (default: the rate in the --profile "
           "file, or 1000)",
           &session.mix.rate, "");
  add_duration(command, "--duration", "how long to measure", &session.mix.duration);
  add_duration(command, "--warm-up", "how long to generate load before measurement starts",
               &session.mix.warm_up);
  command.option("--seed", "NUMBER", "random seed for message arrival times and sizes",
                 &session.mix.seed);
  command.ignores_without("--snapshot-rate", "--remote");
  command.exit_code(1, "messages were lost, or a direction could not be tested");
  command.example("Load etcd with the entry sizes from a member's WAL:",
                  "peerbench mix --profile recorded --data-dir /var/lib/etcd/default --rate 2000 "
                  "--against etcd");
  command.run([&session](tool::Console& console) { return run_mix(session, console); });
}

}  // namespace truss::peerbench
