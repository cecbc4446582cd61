// The member: reads its flags, starts, serves until it is told to stop.
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "command_line.h"
#include "descriptors.h"
#include "discover.h"
#include "level_stamp.h"
#include "member.h"
#include "options.h"
#include "options/discovery.h"
#include "options/groups.h"
#include "proxy/run.h"
#include "restart.h"
#include "secrets.h"
#include "signals.h"
#include "truss/common/crash_log.h"
#include "truss/common/go_bool.h"
#include "truss/mvcc/checkpoint.h"
#include "truss/recovery/lost_data.h"
#include "truss/tool/arguments.h"
#include "truss/tool/program_names.h"

namespace {

using namespace truss;

/// Gives all later threads at least the usual stack of 8 MiB. The C library would take their size
/// from `ulimit -s`, which does not limit the stacks of etcd, and a deeply nested transaction would
/// then crash every member that applies it.
void raise_thread_stack_size() {
  constexpr std::size_t kStackBytes = 8u << 20;
  pthread_attr_t attributes;
  if (::pthread_getattr_default_np(&attributes) != 0) return;
  std::size_t bytes = 0;
  if (::pthread_attr_getstacksize(&attributes, &bytes) == 0 && bytes < kStackBytes &&
      ::pthread_attr_setstacksize(&attributes, kStackBytes) == 0) {
    (void)::pthread_setattr_default_np(&attributes);
  }
  ::pthread_attr_destroy(&attributes);
}

/// etcd's code 1 stands for wrong settings and for failures alike. A supervisor that restarts after
/// the latter alone asks for the two to be told apart.
member::Exit of_settings(member::Exit exit) {
  const char* const asked = std::getenv("TRUSS_WRONG_SETTING_EXITS_2");
  if (exit.code == 1 && !exit.retryable && asked != nullptr &&
      truss::parse_go_bool(asked).value_or(false))
    exit.code = 2;
  return exit;
}

std::vector<std::string> environment() {
  std::vector<std::string> out;
  for (char** line = environ; *line != nullptr; ++line) out.emplace_back(*line);
  return out;
}

/// Only a failure gets a deadline, because a pager may read the help slowly.
int leave_in_time(const member::Exit& exit) {
  if (exit.code != 0) set_exit_deadline(exit.code);
  return member::leave(exit);
}

/// Whoever reads the log alone learns the reason there.
int refuse(const member::Exit& exit, const LogOptions& log, Logger& logger) {
  const std::string_view line = exit.err;
  const bool only_on_stderr = log.on_stderr() && log.outputs.size() == 1;
  if (!only_on_stderr && !line.empty()) {
    logger.log(LogLevel::kFatal, "refused to start", {{"error", line.substr(0, line.size() - 1)}});
  }
  return leave_in_time(of_settings(exit));
}

/// OpenSSL reads this file itself, whenever certificates are loaded or reloaded.
Result<> check_system_ca_file() {
  const char* const path = std::getenv("SSL_CERT_FILE");
  if (path == nullptr || !is_stream(path)) return {};
  return member::refused(std::string("SSL_CERT_FILE: ") + path +
                         " is a pipe, but OpenSSL reads this file repeatedly; name a regular file");
}

Result<> open_audit_log(member::Options& options) {
  if (options.api.audit_level == api::AuditLevel::kOff) return {};
  auto output = open_batch_log(options.audit_log_file, options.audit_log_rotation);
  if (!output)
    return fail("--audit-log-file: cannot open the audit log", std::move(output).error());
  options.api.audit_output = *std::move(output);
  return {};
}

/// Pages are locked as they are first used, because most of the mapped memory is never touched.
Result<> lock_memory(const member::Options& options) {
  if (!options.memory_mlock || ::mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0) return {};
  return fail_errno(
      "--memory-mlock: cannot lock memory (raise the limit with ulimit -l or systemd's "
      "LimitMEMLOCK=)",
      errno);
}

Result<std::unique_ptr<member::Member>> start(const member::DiscoveryOptions& discovery,
                                              member::Options options, bool restarted,
                                              InputFiles& inputs, Logger& logger) {
  SystemClock clock;
  TRUSS_TRY(
      member::discover(discovery, options, inputs, clock, logger, member::sleep_unless_stopped));
  return member::Member::start(std::move(options), restarted, inputs, logger);
}

/// Stops a member whose database fills its disk, and deletes that database. The next start fetches
/// the cluster's smaller one.
void discard_database(std::unique_ptr<member::Member> running, Logger& logger) {
  const datadir::DataDir dir = running->options.server.dir();
  const Result<> same = running->pinned_directories.check(dir.snap);
  running.reset();
  PosixFileSystem files;
  const auto removed = same.and_then([&] { return files.remove(dir.db); }).and_then([&] {
    return files.sync_dir(dir.snap);
  });
  if (!removed) logger.warn("failed to delete the database", {{"error", removed.error().message}});
}

int run(const member::DiscoveryOptions& discovery, member::Options options, bool restarted,
        InputFiles& inputs, Logger& logger) {
  for (const auto& w : options.warnings) logger.warn(w.message, {{w.key, w.value}});
  member::log_configuration(options, logger);
  auto started = start(discovery, options, restarted, inputs, logger);
  if (!started) {
    logger.log(LogLevel::kFatal, "failed to start the member",
               {{"error", tool::system_program_names().in_message(started.error().message)}});
    return 1;
  }
  const bool rejoins = (*started)->options.rejoin;
  if (const auto done = rejoins ? (*started)->rejoin.finish(*(*started)->server) : Result<>();
      !done) {
    started->reset();
    logger.log(LogLevel::kFatal, "failed to start the member", {{"error", done.error().message}});
    return 1;
  }
  const int signal = member::wait_for_stop_signal();
  if ((*started)->discards_database && !(*started)->removed) {
    discard_database(*std::move(started), logger);
    options.server.force_is_spent |= std::exchange(options.server.force_new_cluster, false);
    options.server.bump_revision = 0;
    return run(discovery, std::move(options), /*restarted=*/true, inputs, logger);
  }
  if ((*started)->removed) {
    logger.warn("the member has been permanently removed from the cluster; exiting", {});
    const server::Config& config = (*started)->options.server;
    logger.warn(
        "the data-dir used by this member must be removed, but only after you have checked that "
        "the cluster is healthy, because the directory may hold the last copy of the data. To add "
        "this member again, see docs/guides/membership.md",
        {{"data-dir", config.data_dir}, {"recovery", server::last_copy_advice(config)}});
    started->reset();
    if (!rejoins) return 0;
    logger.log(LogLevel::kFatal,
               "--rejoin: this member's ID has been removed from the cluster; if the cluster lists "
               "the member under a newer ID, start it again to rejoin",
               {});
    return 1;
  }
  logger.info("received signal; shutting down",
              {{"signal", signal == 2 ? "interrupt" : "terminated"}});
  started->reset();
  logger.info("closed etcd server", {{"name", options.server.name}});
  member::die_of(signal);
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words = tool::take_arguments({argv, argv + argc});
  member::ignore_unused_signals();
  member::fill_standard_descriptors();
  member::raise_descriptor_limit();
  raise_thread_stack_size();
  member::forbid_cores();
  if (const auto checked = check_system_ca_file(); !checked)
    return leave_in_time(of_settings(member::refusal(checked.error())));
  if (member::is_proxy_command(words)) return member::run_proxy_command(words);
  PosixFileSystem files;
  const auto earlier = member::inputs_before_restart();
  if (!earlier) return leave_in_time(member::refusal(earlier.error()));
  InputFiles inputs(files, *earlier);
  auto read = member::read_settings(words, environment(), inputs, member::stamped_level());
  if (auto* exit = std::get_if<member::Exit>(&read)) return leave_in_time(of_settings(*exit));
  auto& settings = std::get<member::Settings>(read);
  settings.default_host = member::default_host();
  const auto log = member::log_options(settings);
  if (!log) return leave_in_time(of_settings(member::refusal(log.error())));
  member::block_stop_signals();  // before the first thread, which may be the log's
  const auto logger = open_queued_log(*log);
  if (!logger) return leave_in_time(member::refusal(logger.error()));
  log_crashes(*log);
  const auto discovery = member::discovery_options(settings);
  if (!discovery) return refuse(member::refusal(discovery.error()), *log, **logger);
  const bool memory_limit_given = settings.given("memory-limit");
  auto made = member::make_options(std::move(settings));
  if (auto* exit = std::get_if<member::Exit>(&made)) return refuse(*exit, *log, **logger);
  auto& options = std::get<member::Options>(made);
  options.api.command_line = {argv, argv + argc};
  if (!options.server.force_new_cluster) {
    options.restart_command = words;
    options.restart_command.insert(options.restart_command.begin(), argv[0]);
  }
  member::add_otel_variables(environment(), options);
  member::fit_to_resources(system_resource_sources(), memory_limit_given, options, **logger);
  if (const auto ready = lock_memory(options).and_then([&] { return open_audit_log(options); });
      !ready) {
    member::Exit exit = member::refusal(ready.error());
    exit.retryable = true;
    return refuse(exit, *log, **logger);
  }
  // A page that is unreadable raises SIGBUS, and only a start without the checkpoint finds it.
  remove_at_crash(mvcc::checkpoint_marker(options.server.dir().checkpoint()));
  const int code = run(*discovery, std::move(options), member::has_restarted(), inputs, **logger);
  set_exit_deadline(code);
  return code;
}
