#pragma once

#include <memory>
#include <string>

#include "commands.h"
#include "truss/peertool/channels.h"
#include "truss/peertool/doctor.h"
#include "truss/peertool/heartbeat.h"
#include "truss/peertool/limits.h"
#include "truss/peertool/profile.h"
#include "truss/peertool/remote.h"
#include "truss/peertool/rig.h"
#include "truss/peertool/target.h"
#include "truss/tool/console.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/progress.h"
#include "truss/tool/session.h"

namespace truss::peerbench {

struct TopOptions {
  snaptool::MemberOptions member;
  bool once = false;
  bool follow = false;
  Duration interval = std::chrono::seconds(2);
  std::string period = "minute";
  std::uint64_t limit = 10;
};

/// State that all peerbench commands share, including the parsed command-line options.
struct Session : tool::Session {
  explicit Session(Environment with)
      : tool::Session{with.files, with.runtime.clock()}, environment(std::move(with)) {}

  Environment environment;
  bool self = false;               ///< --self
  peertool::MemberRigOptions rig;  ///< an empty `program` selects the built-in receiver
  peertool::ChannelsOptions channels;
  peertool::HeartbeatOptions heartbeat;
  peertool::TargetOptions target;
  peertool::DoctorOptions doctor;
  peertool::LimitsOptions limits;
  peertool::MixOptions mix;
  peertool::RemoteOptions remote;
  peertool::ListenerOptions listener;
  TopOptions top;
  net::TlsOptions tls;
  bool measure_limits = false;  ///< --limits
  bool no_contrast = false;
  std::string plot;
  std::string profile;
  std::string wal_dir;
  std::string earlier;  ///< the first report of `compare`
  std::string later;    ///< the second report of `compare`
};

// Each function registers one command under `root`.
void add_channels(tool::Command& root, Session& session);
void add_link(tool::Command& root, Session& session);
void add_heartbeat(tool::Command& root, Session& session);
void add_mix(tool::Command& root, Session& session);
void add_serve(tool::Command& root, Session& session);
void add_doctor(tool::Command& root, Session& session);
void add_compare(tool::Command& root, Session& session);
void add_top(tool::Command& root, Session& session);

/// Shows a measurement's progress on a terminal, and stops the measurement on Ctrl-C.
class RunMonitor {
 public:
  RunMonitor(tool::Console& console, const Session& session, const std::string& what)
      : progress_(console, session.clock, !session.output.no_progress, what, 0) {}
  peertool::Tick tick() {
    return [this](double done) {
      progress_.update_share(done);
      return !interrupted();
    };
  }
  bool interrupted() const { return interrupt_.raised(); }

 private:
  tool::InterruptFlag interrupt_;
  tool::Progress progress_;
};

/// Adds the options that select the "rig", which is the receiver of the load: the built-in one or
/// a temporary member.
void add_rig(tool::Command& command, Session& session);
/// Adds the options of `link` and `channels` that set the rates, sizes and durations.
/// With `on_loopback`, the help shows the defaults of a local test.
void add_load(tool::Command& command, Session& session, bool on_loopback = false);
void add_snapshot_rate(tool::Command& command, Session& session);
void add_plot(tool::Command& command, Session& session);
/// Adds the TLS client options for https URLs. They have the same names as in etcdctl.
void add_tls(tool::Command& command, Session& session);

/// Checks that the options added by add_rig() do not conflict, and calls resolve_remote().
Result<> check_rig(Session& session);
/// Starts the built-in receiver or, with --against, a temporary member.
Result<std::unique_ptr<peertool::Rig>> make_rig(Session& session, const RunMonitor& monitor,
                                                std::uint64_t snapshot_bytes);
Result<std::shared_ptr<const net::TlsContext>> tls_of(const Session& session);

/// Adds --remote and the options that belong to it.
void add_remote(tool::Command& command, Session& session);
/// Completes the addresses of the listener and of --listen to URLs, and checks for conflicts.
Result<> resolve_remote(Session& session);
/// Runs a workload against the listener, prints the report, and returns the exit code.
int run_remote(Session& session, tool::Console& console, RunMonitor& monitor,
               const peertool::Workload& workload);

/// Prints the report or the error, writes the --plot file, and returns the exit code.
int finish(const Session& session, tool::Console& console, Result<peertool::Report> report,
           bool interrupted);
int failed(tool::Console& console, const Error& error);
Unexpected usage(const std::string& what);

}  // namespace truss::peerbench
