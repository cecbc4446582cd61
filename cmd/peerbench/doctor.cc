#include "session.h"
#include "truss/datadir/data_dir.h"
#include "typed_options.h"

namespace truss::peerbench {
namespace {

/// Returns the --data-dir value if that directory contains a member's WAL, or else an empty string.
std::string member_dir(Session& session) {
  const std::string& dir = session.doctor.data_dir;
  return datadir::find(session.files, dir).wal.empty() ? "" : dir;
}

int run_doctor(Session& session, tool::Console& console) {
  auto tls = tls_of(session);
  if (!tls) return failed(console, tls.error());
  session.doctor.tls = std::move(*tls);
  RunMonitor monitor(console, session, "doctor");
  const auto findings =
      peertool::examine(session.environment.runtime, session.doctor, monitor.tick());
  if (!findings) return failed(console, findings.error());
  peertool::Diagnosis diagnosis = peertool::diagnose(*findings);
  diagnosis.next = peertool::next_after(diagnosis, *findings, member_dir(session));
  diagnosis.machine = peertool::machine_text();
  diagnosis.date = peertool::utc_text(session.environment.runtime.clock().wall());
  console.out << peertool::render(diagnosis, session.output.format());
  return peertool::worst(diagnosis) == peertool::Verdict::kFail ? tool::kFoundWrong : tool::kFine;
}

}  // namespace

void add_doctor(tool::Command& root, Session& session) {
  tool::Command& command = root.command(
      "doctor", "find a member's bottleneck and recommend heartbeat and election timeouts");
  command
      .describe(
          "Measures fdatasync latency with WAL-like writes to an unnamed temporary file, which "
          "leaves the data directory unchanged. Also measures CPU contention, and each peer's "
          "round-trip time and clock offset (GET /raft/probing). The command gets the member list "
          "from the peers, and reads each member's /metrics before and after "
          "the tests. The metrics show WAL sync and backend commit latency, entries committed but "
          "not applied, dropped messages and late heartbeats.")
      .describe(
          "Short bursts of padded GET requests test each peer's link for low bandwidth, packet "
          "loss and dropped large packets, in both directions. They do not reach raft or the disk. "
          "At most 28 KiB are under way, which cannot cause an election at the default timeouts on "
          "a link of 300 kbit/s or more. "
          "A bandwidth is shown only if the link slows these bursts down; `peerbench link` "
          "measures it in any case. "
          "The command also fails if the peers belong to different clusters, or if a member has no "
          "leader.")
      .describe(
          "Each check passes, warns or fails according to its limits, which -o table shows. The "
          "bottleneck is the worst of the disk, network and CPU checks. CPU starvation takes "
          "precedence, because it makes everything else look slow. Slow applies or slow peer "
          "channels are reported as the bottleneck only if the disk, network and CPU checks pass. "
          "If the disk or a round trip was measured, the report also recommends a heartbeat "
          "interval and an election timeout.");
  command.option("--data-dir", "DIR",
                 "directory in which to test the disk; choose one on the same file system as the "
                 "member's WAL (default: skip the disk test)",
                 &session.doctor.data_dir, tool::Hint::kFolder);
  command.parsed("--peers", "URLS",
                 "comma-separated peer URLs of the other members, for the network test (default: "
                 "skip the network test)",
                 [&session](const std::string& text) -> Result<> {
                   TRUSS_ASSIGN(session.doctor.peers, parse_urls(text));
                   return {};
                 });
  command.comma_list("--peers");
  add_tls(command, session);
  add_duration(command, "--duration", "how long to run each test", &session.doctor.duration);
  command.example("Test a machine before you set up a member, or while the member runs:",
                  "peerbench doctor --data-dir /var/lib/etcd --peers "
                  "http://10.0.0.2:2380,http://10.0.0.3:2380");
  command.exit_code(1, "a check or a request to a peer failed");
  command.run([&session](tool::Console& console) { return run_doctor(session, console); });
}

}  // namespace truss::peerbench
