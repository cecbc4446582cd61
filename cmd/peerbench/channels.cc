// `peerbench channels`. run_channels() selects one of three modes: the limits of this machine
// (--limits), read-only requests to a running member (--target), or by default a "rig", which is a
// local receiver to send to.

#include "session.h"
#include "truss/common/join.h"
#include "truss/tool/next.h"
#include "typed_options.h"

namespace truss::peerbench {
namespace {

// Limits the requests per second to a running member, so that --target does not disturb it.
constexpr double kMaxTargetRate = 50;

Result<> check_channels(Session& session) {
  const bool rig = session.self || !session.rig.program.empty();
  if (!session.target.url.empty() && (rig || session.measure_limits)) {
    return usage("--target cannot be combined with --self, --against or --limits");
  }
  if (session.measure_limits && rig)
    return usage("--limits cannot be combined with --self or --against");
  if (session.rig.tls && (!session.target.url.empty() || session.measure_limits)) {
    return usage(
        "--tls cannot be combined with --target or --limits; to use TLS with --target, give an "
        "https:// URL");
  }
  return check_rig(session);
}

Result<> parse_sizes(const std::string& text, std::vector<std::uint64_t>& out) {
  constexpr std::size_t kMaxSizes = 32;
  out.clear();
  for (const auto& size : split(text, ',')) {
    TRUSS_ASSIGN(out.emplace_back(), parse_bytes(std::string(size), {0, 1u << 20}));
  }
  if (out.size() > kMaxSizes) return usage("expected at most 32 sizes");
  return {};
}

/// Loopback needs less time than a link to reach its full rate, and carries larger messages.
void use_local_defaults(Session& session) {
  using namespace std::chrono_literals;
  peertool::ChannelsOptions& options = session.channels;
  if (!tool::was_given("--duration")) options.duration = 2s;
  if (!tool::was_given("--warm-up")) options.warm_up = 500ms;
  if (!tool::was_given("--saturation")) options.saturation = 1s;
  if (!session.rig.program.empty()) return;
  options.sizes = session.remote.sizes;
  if (!tool::was_given("--sizes")) options.sizes.push_back(1U << 20);
}

int run_channels(Session& session, tool::Console& console) {
  if (const auto status = check_channels(session); !status) {
    return failed(console, status.error());
  }
  RunMonitor monitor(console, session, "channels");
  if (session.measure_limits) {
    auto report =
        peertool::measure_limits(session.environment.runtime, session.limits, monitor.tick());
    return finish(session, console, std::move(report), monitor.interrupted());
  }
  if (!session.target.url.empty()) {
    auto tls = tls_of(session);
    if (!tls) return failed(console, tls.error());
    session.target.tls = std::move(*tls);
    session.target.per_second = std::min(session.channels.per_second, kMaxTargetRate);
    session.target.duration = session.channels.duration;
    auto report =
        peertool::measure_target(session.environment.runtime, session.target, monitor.tick());
    if (!report && report.error().code == Code::kUnavailable)
      tool::add_suggestion(
          report.error(),
          tool::suggest(tool::with_typed({"peerbench", "doctor", "--peers", session.target.url},
                                         "--cacert,--cert,--key,--insecure-skip-tls-verify")));
    return finish(session, console, std::move(report), monitor.interrupted());
  }
  use_local_defaults(session);
  auto rig = make_rig(session, monitor, session.channels.snapshot_bytes);
  if (!rig) return failed(console, rig.error());
  auto report = peertool::measure_channels(**rig, session.channels, monitor.tick());
  rig->reset();
  return finish(session, console, std::move(report), monitor.interrupted());
}

}  // namespace

void add_load(tool::Command& command, Session& session, bool on_loopback) {
  add_rate(command, "--rate",
           "number of messages to send per second on each long-lived peer stream. The pipeline, "
           "which sends one HTTP request per message, uses a tenth of this rate",
           &session.channels.per_second, "1000");
  add_duration(command, "--duration",
               "how long to measure each peer channel (a kind of connection between members)",
               &session.channels.duration, on_loopback ? "2s, or 5s with --target" : "");
  add_duration(
      command, "--warm-up",
      "how long to generate load on each kind of peer connection before measurement starts",
      &session.channels.warm_up, on_loopback ? "500ms" : "");
  add_duration(
      command, "--saturation",
      "how long to run each kind of peer connection at full load to find its maximum throughput; "
      "peerbench measures for at least 200ms",
      &session.channels.saturation, on_loopback ? "1s" : "");
  command.parsed(
      "--append-bytes", "BYTES", "size, in bytes, of each Raft log entry that peerbench sends",
      [to = &session.channels.append_bytes](const std::string& text) -> Result<> {
        TRUSS_ASSIGN(*to, parse_bytes(text, {0, 1u << 20}));
        return {};
      },
      std::to_string(session.channels.append_bytes));
  command.parsed(
      "--sizes", "SIZES",
      "comma-separated message sizes to measure, up to 1MiB each, in addition to that of a log "
      "entry",
      [&session](const std::string& text) { return parse_sizes(text, session.remote.sizes); },
      on_loopback ? "4KiB,128KiB,1MiB" : "4KiB,128KiB");
  command.comma_list("--sizes");
  add_bytes(command, "--snapshot-size",
            "size of each test snapshot, such as 64MiB; a small one may measure only a burst",
            &session.channels.snapshot_bytes, on_loopback ? "" : "adapted to the link");
  add_count(command, "--snapshots", "NUMBER", "number of test snapshots to send",
            &session.channels.snapshots, {1, 100'000}, on_loopback ? "" : "1");
}

void add_channels(tool::Command& root, Session& session) {
  tool::Command& command =
      root.command("channels", "compare the rate and latency of the stream and the pipeline");
  command
      .describe(
          "Members send their messages over streams, which are long-lived connections. While no "
          "stream is connected, they use the pipeline, which sends one HTTP request per message. "
          "This command measures the highest rate and the latency of both by message size, and how "
          "long a heartbeat waits behind a large message. It also measures snapshot transfers.")
      .describe(
          "The test runs on loopback, and takes about half a minute. With --against, the two "
          "channels are compared only for heartbeats.")
      .describe(
          "Latency is measured from each message's scheduled send time, which avoids coordinated "
          "omission. With -o table, the report also shows queue waits, head-of-line blocking, and "
          "the closed-loop latency, which omits the time that a message waited to be sent.")
      .describe(
          "With --target, peerbench sends only requests that cannot disturb a running member: it "
          "reads the probing, version, members and metrics endpoints and times connection setup. "
          "It sends at most 50 requests per second. To measure the link to another host, use "
          "`peerbench link`.");
  add_rig(command, session);
  add_tls(command, session);
  add_plot(command, session);
  add_url(command, "--target",
          "measure the running member at this peer or client URL, using read-only requests",
          &session.target.url);
  add_load(command, session, true);
  command.flag("--limits",
               "instead of testing the peer connections, measure how fast this machine can encode "
               "and decode messages and transfer a snapshot over loopback",
               &session.measure_limits);
  const std::string load =
      "--warm-up,--saturation,--append-bytes,--sizes,--snapshot-size,--snapshots,--snapshot-rate";
  command.ignores_with(load, "--target");
  command.ignores_with(load + ",--rate,--duration,--plot", "--limits");
  command.ignores("--rate", "above 50 with --target", [&session] {
    return !session.target.url.empty() && session.channels.per_second > kMaxTargetRate;
  });
  command.ignores_with("--sizes", "--against");
  command.advanced("--limits");
  command.exit_code(1, "requests or messages failed, or a direction could not be tested");
  command.example("Compare the stream with the pipeline, and chart both:",
                  "peerbench channels --plot channels.svg");
  command.example("Measure etcd, and save the report for a later comparison:",
                  "peerbench channels --against etcd -o json >etcd.json");
  command.example("Measure a running member without disturbing it:",
                  "peerbench channels --target http://10.0.0.1:2380");
  command.run([&session](tool::Console& console) { return run_channels(session, console); });
}

}  // namespace truss::peerbench
