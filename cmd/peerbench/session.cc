#include "session.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "truss/common/log_text.h"
#include "truss/tool/next.h"
#include "typed_options.h"

// A "rig" is the receiver of the load: a built-in server, or the member that --against starts.
namespace truss::peerbench {
namespace {

/// Checks that `path` can be written, so that a bad path is rejected before the measurement starts.
Result<> check_writable(const std::string& path) {
  const std::string parent = parent_path(path);
  const bool present = ::access(path.c_str(), F_OK) == 0;
  struct stat info {};
  const bool directory = present && ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
  if (directory || ::access(present ? path.c_str() : parent.c_str(), W_OK) != 0) {
    return fail(Code::kPermissionDenied, path +
                                             ": cannot write the --plot file: choose a file name "
                                             "in an existing, writable directory");
  }
  return {};
}

Result<> save(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::binary);
  out << text;
  out.flush();
  if (!out) return fail(Code::kInternal, path + ": failed to write the --plot file");
  return {};
}

}  // namespace

Unexpected usage(const std::string& what) { return fail(Code::kInvalidArgument, what); }

int failed(tool::Console& console, const Error& error) {
  return tool::report_error(console, "peerbench", error);
}

Result<> check_rig(Session& session) {
  TRUSS_TRY(resolve_remote(session));
  if (!session.plot.empty()) TRUSS_TRY(check_writable(session.plot));
  if (session.rig.program.empty()) {
    if (session.rig.keep) return usage("--keep-data requires --against PROGRAM");
    if (!session.rig.temp_dir.empty()) return usage("--scratch requires --against PROGRAM");
    return {};
  }
  if (session.self) return usage("--self and --against cannot be used together");
  return {};
}

Result<std::unique_ptr<peertool::Rig>> make_rig(Session& session, const RunMonitor& monitor,
                                                std::uint64_t snapshot_bytes) {
  session.rig.go_on = [&monitor] { return !monitor.interrupted(); };
  if (session.rig.program.empty())
    return peertool::make_self_rig(session.environment.runtime, session.rig);
  session.rig.snapshot_bytes = snapshot_bytes;
  return peertool::make_member_rig(session.environment.runtime, session.rig);
}

int finish(const Session& session, tool::Console& console, Result<peertool::Report> report,
           bool interrupted) {
  if (!report) return failed(console, report.error());
  report->command = session.environment.command_line;
  // Suggests a next command: the same one after an interruption, or one that runs three times as
  // long if the latency was not steady.
  const bool unsteady = std::ranges::any_of(
      report->series, [](const peertool::Series& s) { return s.latency.count > 0 && !s.steady; });
  if (report->next.empty() && interrupted) report->next = report->command;
  if (report->next.empty() && unsteady && report->kind != "heartbeat" && !report->is_remote()) {
    const Duration last = report->kind == "mix" ? session.mix.duration : session.channels.duration;
    report->next = tool::command_line(tool::typed_with({"--duration", duration_text(3 * last)}));
  }
  if (interrupted) {
    peertool::note_interruption(*report);
  } else {
    peertool::note_lost_messages(*report);
  }
  console.out << peertool::render(*report, session.output.format());
  if (!session.plot.empty() && !session.measure_limits) {
    if (const auto saved = save(session.plot, peertool::svg(*report)); !saved)
      return failed(console, saved.error());
  }
  if (interrupted) return tool::kInterrupted;
  return report->problems.empty() &&
                 report->heartbeat.verdict != peertool::HeartbeatVerdict::kAtRisk
             ? tool::kFine
             : tool::kFoundWrong;
}

Result<std::shared_ptr<const net::TlsContext>> tls_of(const Session& session) {
  return net::TlsContext::load(session.files, session.tls);
}

void add_rig(tool::Command& command, Session& session) {
  command.flag("--self",
               "measure peerbench's own test server, which runs on loopback and stores no data; "
               "this is the default",
               &session.self);
  command.option("--against", "PROGRAM",
                 "start this server program (etcd or Truss's `member`) with a temporary data "
                 "directory and measure it; peerbench forms a two-member cluster with the server",
                 &session.rig.program, tool::Hint::kFile);
  command.option("--temp-dir", "DIR",
                 "where to create the temporary data directory of the server started by --against "
                 "(default: $TMPDIR or /tmp)",
                 &session.rig.temp_dir, tool::Hint::kFolder);
  command.flag(
      "--keep-data",
      "after the run, keep the temporary data directory of the server started by --against",
      &session.rig.keep);
  command.flag("--tls",
               "use TLS for the benchmark's connections, whether they go to peerbench's own test "
               "server or to the server started by --against",
               &session.rig.tls);
  add_snapshot_rate(command, session);
  command.advanced("--self,--keep-data");
}

void add_snapshot_rate(tool::Command& command, Session& session) {
  add_bytes(
      command, "--snapshot-rate",
      "maximum snapshot transfer rate, in bytes per second, such as 50MiB (default: unlimited)",
      &session.rig.snapshot_bytes_per_second);
}

void add_plot(tool::Command& command, Session& session) {
  command.option("--plot", "FILE", "write SVG charts of the measurements to this file",
                 &session.plot, tool::Hint::kFile);
}

void add_tls(tool::Command& command, Session& session) {
  command.option(
      "--cacert", "FILE",
      "CA certificates (PEM) used to verify https URLs (default: the system's CA certificates)",
      &session.tls.ca_file, tool::Hint::kFile);
  command.option("--cert", "FILE", "client certificate (PEM) to present to https URLs",
                 &session.tls.cert_file, tool::Hint::kFile);
  command.option("--key", "FILE", "private key (PEM) for --cert", &session.tls.key_file,
                 tool::Hint::kFile);
  command.flag("--insecure-skip-tls-verify",
               "do not verify the certificates of https URLs; insecure, because any server can "
               "then impersonate a member",
               &session.tls.skip_verify);
  command.ignores(
      "--cacert,--cert,--key,--insecure-skip-tls-verify", "without an https:// URL", [&session] {
        // `doctor` also connects to the client URLs that the peers report.
        return session.doctor.peers.empty() && !session.target.url.starts_with("https://") &&
               (session.remote.url.empty() || session.remote.url.starts_with("http://"));
      });
}

}  // namespace truss::peerbench
