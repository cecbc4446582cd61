#include <sys/ioctl.h>
#include <unistd.h>

#include <ostream>
#include <thread>

#include "session.h"
#include "top_source.h"
#include "top_view.h"
#include "truss/peertool/screen.h"
#include "typed_options.h"

namespace truss::peerbench {
namespace {

/// Returns the terminal's height, and updates the width in `console`, because the user may have
/// resized the window.
std::size_t measure_screen(tool::Console& console) {
  constexpr std::size_t kDefaultHeight = 24;
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0) return kDefaultHeight;
  if (size.ws_col > 0) console.columns = size.ws_col;
  return size.ws_row;
}

/// The JSON report has no field for warnings, so they go to standard error in that format.
TopView view_of(const Session& session, tool::Console& console, TopSource& source,
                const top::Report& report) {
  TopView view{session.format(), session.top.period == "hour", session.top.limit,
               source.warnings(report), console.columns};
  if (session.json()) {
    for (const std::string& warning : view.warnings)
      console.err << "peerbench: warning: " << warning << "\n";
  }
  return view;
}

/// Shows one report, or the reason why there is none.
void show(const Session& session, tool::Console& console, TopSource& source,
          const Result<top::Report>& report) {
  if (console.out_is_tty && !session.json() && !session.top.follow) {
    const std::size_t height = measure_screen(console);
    console.out << repaint(
        report ? fit_to_screen(*report, view_of(session, console, source, *report), height)
               : peertool::wrapped("Retrying: " + report.error().message, 2, console.columns),
        height);
  } else if (report) {
    console.out << render_top(*report, view_of(session, console, source, *report))
                << (session.json() ? "" : "\n");
  } else {
    console.err << "peerbench: retrying: " << report.error().message << "\n";
  }
  console.out.flush();
}

/// Runs until Ctrl-C, or until the reader of a pipe has left. Errors are shown and retried, because
/// the view is needed most while the cluster has trouble.
int follow(const Session& session, tool::Console& console, TopSource& source,
           Result<top::Report> report) {
  constexpr Duration kPoll = std::chrono::milliseconds(50);
  const tool::InterruptFlag interrupt;
  for (;; report = source.fetch()) {
    show(session, console, source, report);
    if (!console.out) return tool::kFine;
    const MonoTime next = session.clock.now() + session.top.interval;
    while (!interrupt.raised() && session.clock.now() < next) std::this_thread::sleep_for(kPoll);
    if (interrupt.raised()) return tool::kInterrupted;
  }
}

int run_top(Session& session, tool::Console& console) {
  const TopOptions& options = session.top;
  if (options.once && options.follow)
    return failed(console, usage("--once and --follow cannot be used together").error());
  auto endpoint = options.member.endpoint(options.member.endpoints());
  if (!endpoint) return failed(console, endpoint.error());
  TopSource source(session.files, session.clock, *std::move(endpoint));
  auto report = source.fetch();
  if (!report) return failed(console, report.error());
  if (options.follow || (console.out_is_tty && !session.json() && !options.once))
    return follow(session, console, source, std::move(report));
  const TopView view = view_of(session, console, source, *report);
  const bool fit = console.out_is_tty && !session.json() && !tool::was_given("--limit");
  console.out << (fit ? fit_to_screen(*report, view, measure_screen(console))
                      : render_top(*report, view));
  return tool::kFine;
}

}  // namespace

void add_top(tool::Command& root, Session& session) {
  TopOptions& options = session.top;
  tool::Command& command = root.command(
      "top",
      "show the members of a running cluster, and the clients and key prefixes that load it");
  command
      .describe(
          "Shows the members, the noisy clients, and the top clients and key prefixes of the whole "
          "cluster. One reachable Truss member is enough, because it asks the others. etcd members "
          "are listed, but their clients are not counted. The members need no flag for this. If "
          "authentication is enabled, the user needs permission to read every key.")
      .describe(
          "The view begins with a warning if the cluster has no quorum, or if one of several "
          "endpoints belongs to another cluster.")
      .describe(
          "On a terminal, the view refreshes until you press Ctrl-C. With -o json, or if the "
          "output "
          "is not a terminal, the command prints one report and exits. The JSON is the same as "
          "that "
          "of a member's /top route. As in etcdctl, the ETCDCTL_* variables set the defaults of "
          "the "
          "connection flags.");
  options.member.add_endpoints_to(command, "--endpoints",
                                  "comma-separated client URLs of one or more members");
  command.flag("--once", "print one report and exit, even on a terminal", &options.once);
  command.flag("--follow",
               "keep printing one report after another, even to a pipe; with -o json, each report "
               "is one line",
               &options.follow);
  add_duration(command, "--interval", "time between two reports", &options.interval);
  command.choice("--period", "PERIOD", "the period that the tables of clients and prefixes cover",
                 &options.period, {"minute", "hour"});
  add_count(command, "--limit", "NUMBER", "the most rows in the tables of clients and prefixes",
            &options.limit, {1, top::kMaxEntries});
  options.member.add_to(command);
  if (session.environment.variables) options.member.take(session.environment.variables);
  command.ignores_with("--interval", "--once");
  command.ignores("--period,--limit", "with -o json, which has all periods and rows",
                  [&session] { return session.json(); });
  command.example("Watch a cluster that requires client certificates:",
                  "peerbench top --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert "
                  "admin.crt --key admin.key");
  command.example("Save a report for a script:", "peerbench top -o json >top.json");
  command.run([&session](tool::Console& console) { return run_top(session, console); });
}

}  // namespace truss::peerbench
