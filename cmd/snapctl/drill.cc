// The command drill, which tests that an archive can be restored.
#include "truss/archive/drill.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <ostream>

#include "archive_options.h"
#include "truss/common/file_writes.h"
#include "truss/common/metrics_text.h"
#include "truss/common/own_files.h"
#include "truss/common/visible_text.h"
#include "truss/tool/child_process.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"
#include "truss/waltool/output_path.h"

namespace truss::snapctl {
namespace {

struct DrillArguments {
  std::string address;
  std::string program;
  std::string metrics;
  Duration max_age{};
  ArchiveOptions place;
};

double seconds_of(std::chrono::duration<double> time) { return time.count(); }

/// Finds the server program: `named`, or else the `member` next to snapctl, or else `member` or
/// `etcd` in PATH. Returns an absolute path, because the member runs in another directory.
Result<std::string> member_program(const std::string& named) {
  std::error_code ignored;
  const std::string sibling =
      std::filesystem::read_symlink("/proc/self/exe", ignored).replace_filename("member");
  using Candidates = std::vector<std::string>;
  for (const std::string& name :
       named.empty() ? Candidates{sibling, "member", "etcd"} : Candidates{named}) {
    if (const auto path = tool::find_program(name))
      return std::filesystem::absolute(*path, ignored).string();
  }
  return fail(Code::kNotFound, named.empty() ? "cannot find a server program: neither `member` nor "
                                               "`etcd` is in PATH; specify a program with --member"
                                             : named + ": no such program");
}

Result<archive::DrillResult> run_drill(const Session& session, const DrillArguments& args,
                                       tool::Console& console) {
  TRUSS_ASSIGN(const std::string program, member_program(args.program));
  const archive::Time start = archive::time_now(session.clock);
  TRUSS_ASSIGN(const archive::Archive from, args.place.open(session, args.address, console));
  const archive::Time listed = archive::time_now(session.clock);
  SystemProcess process;
  const auto logger = make_json_logger(LogLevel::kError, {"stderr"});
  Bar bar(session, console, "restoring");
  TRUSS_ASSIGN(archive::DrillResult drilled,
               archive::drill(from, process, *logger, program, bar.sink()));
  if (args.max_age == Duration()) return drilled;
  // The archive's end was read between `start` and `listed`, so its age is measured from the
  // nearest time in that interval. The duration of the drill does not count.
  TRUSS_TRY(archive::check_age(drilled.end, std::clamp(drilled.end, start, std::max(start, listed)),
                               args.max_age));
  return drilled;
}

std::string metrics_text(const Session& session, const Result<archive::DrillResult>& drilled) {
  std::string text;
  const auto gauge = [&](const std::string& ending, const std::string& help, auto value) {
    text += MetricsText::single("truss_archive_" + ending, help, "gauge", std::to_string(value));
  };
  gauge("drill_success", "1 if the last drill passed.", drilled ? 1 : 0);
  gauge("drill_timestamp_seconds", "When the last drill ended.",
        seconds_of(session.clock.wall().time_since_epoch()));
  if (!drilled) return text;
  gauge("restore_duration_seconds",
        "Time from the start of the restore until the member served requests.",
        seconds_of(drilled->restore_time));
  gauge("end_timestamp_seconds", "The time up to which the archive was complete.",
        seconds_of(drilled->end.time_since_epoch()));
  gauge("end_revision", "The last revision in the archive.", drilled->moment.revision);
  return text;
}

/// Replaces the file atomically, because the collector may read it at any time.
Result<> write_metrics(FileSystem& fs, const std::string& path, const std::string& text) {
  TRUSS_TRY(check_replaceable(fs, path));
  return replace_file(fs, path, text, {.suffix = ".part", .mode = 0644});
}

tool::Record verdict_of(const Result<archive::DrillResult>& drilled) {
  tool::Record record;
  record.also("passed", drilled.has_value());
  if (!drilled) {
    const std::string next = tool::next_line(drilled.error().suggestion);
    const std::string message = visible_text(tool::message_of(drilled.error()));
    return record.also("error", drilled.error().message + next)
        .verbatim("FAILED: " + tool::program_names().in_message(message) + next + "\n");
  }
  const std::string time = archive::time_text(drilled->end);
  std::array<char, 32> took{};
  std::snprintf(took.data(), took.size(), "%.1f s", seconds_of(drilled->restore_time));
  return record.also("timeline", drilled->moment.timeline)
      .also("revision", drilled->moment.revision)
      .also("time", time)
      .also("restoreSeconds", seconds_of(drilled->restore_time))
      .also("hashRevision", drilled->hash_revision)
      .also("hash", drilled->hash)
      .line("passed: revision " + std::to_string(drilled->moment.revision) + " of " + time +
            " restored and served in " + took.data() + "; HashKV " + std::to_string(drilled->hash) +
            " at revision " + std::to_string(drilled->hash_revision) + " matches the cluster's");
}

int drill(const Session& session, const DrillArguments& args, tool::Console& console) {
  if (!args.metrics.empty()) {
    std::vector<std::string> inputs = args.place.key_files;
    inputs.push_back(args.program);
    const auto allowed = waltool::check_output_path(session.files, args.metrics, inputs, ".part");
    if (!allowed) return report(console, allowed.error());
  }
  const auto drilled = run_drill(session, args, console);
  console.out << verdict_of(drilled).render(session.format());
  if (!args.metrics.empty()) {
    const auto written = write_metrics(session.files, args.metrics, metrics_text(session, drilled));
    if (!written) return report(console, written.error());
  }
  if (drilled) return tool::kFine;
  const tool::ExitCode code = tool::exit_code_of(drilled.error());
  return code == tool::kCorruptInput ? tool::kFoundWrong : code;
}

}  // namespace

Holder add_drill_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<DrillArguments>();
  tool::Command& command = root.command(
      "drill", "test that a backup archive can be restored, and measure how long it takes");
  command
      .describe(
          "Restores the archive's latest state into a scratch directory and starts a member on it. "
          "The drill then restores the last revision that has a recorded hash (HashKV), and checks "
          "the restored data against that hash. The drill does not contact the cluster and opens "
          "no port.")
      .argument("ARCHIVE", kArchiveHelp, &args->address, tool::Hint::kFolder)
      .option("--member", "PROGRAM",
              "server program to start on the restored data (default: Truss's `member` if it is "
              "installed, otherwise `etcd`)",
              &args->program, tool::Hint::kFile)
      .option("--metrics", "FILE",
              "write the result to this file as Prometheus metrics, for node_exporter's textfile "
              "collector",
              &args->metrics, tool::Hint::kFile);
  add_period(command, "--max-age",
             "fail if the backup archive was last updated longer ago than this, or if its last "
             "update is dated in the future",
             &args->max_age, "");
  args->place.add_keys_to(command);
  command.add(args->place.scratch_option());
  command
      .ignores("--output,--write-out", "with `table`, because the result is not a table",
               [&session] { return session.format() == tool::Format::kTable; })
      .example("Run a nightly drill and export its result:",
               "snapctl drill /mnt/backup/etcd --max-age 10m --metrics "
               "/var/lib/prometheus/node-exporter/drill.prom")
      .exit_code(tool::kFoundWrong,
                 "drill: the archive is corrupt, differs from the cluster, or is too old")
      .run([&session, args](tool::Console& c) { return drill(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
