#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/json_writer.h"
#include "truss/tool/next.h"
#include "truss/waltool/repair.h"

namespace truss::walctl {
namespace {

struct RepairOptions {
  std::string dir;
  bool dry_run = false;
};

void print(Session& session, tool::Console& console, waltool::Verdict verdict, bool done,
           const std::vector<std::string>& steps, const std::vector<std::string>& next) {
  if (session.format() != tool::Format::kJson) {
    console.out << waltool::verdict_name(verdict) << "\n";
    print_steps(console, session.format(), steps);
    print_next(console, next);
    return;
  }
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().field("verdict", waltool::verdict_name(verdict)).field("done", done);
  json.key("steps").begin_array();
  for (const std::string& step : steps) json.value(step);
  json.end_array().field("next", tool::command_line(next)).end_object();
  console.out << text << "\n";
}

Result<int> repair(Session& session, const RepairOptions& options, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const auto evidence, session.examine(options.dir, console));
  const auto judgement = waltool::judge(evidence);
  const bool refused = judgement.repair.kind == waltool::RepairKind::kRefused;
  if (options.dry_run || refused) {
    print(session, console, judgement.verdict, false,
          waltool::repair_steps(where, evidence, judgement),
          refused || judgement.repair.kind != waltool::RepairKind::kNone
              ? next_after(session, options.dir, evidence, judgement)
              : std::vector<std::string>());
    return refused ? tool::kRefused : tool::kFine;
  }
  const auto& env = session.environment;
  const auto steps =
      waltool::repair(session.files, env.names, env.process, where, evidence, judgement);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  print(session, console, judgement.verdict, true, *steps, {});
  return tool::kFine;
}

}  // namespace

void add_mend(tool::Command& root, Session& session) {
  auto options = std::make_shared<RepairOptions>();
  root.command("repair", "mend a log as far as fsck allows it")
      .describe(
          "Does nothing to a directory that fsck calls LOST or UNKNOWN. A damaged end of the log "
          "is "
          "cut off, after a copy of the segment; damage further in, or .snap files and a db that "
          "etcd won't start on, make it write a new log of what is good and exchange the two. What "
          "it replaces is kept under a name with .broken. Members that the db lists wrongly are "
          "corrected. The member must be stopped.")
      .argument("DIR", "data directory", &options->dir, tool::Hint::kFolder)
      .flag("-n,--dry-run", "say what would be done, change nothing", &options->dry_run)
      .example("Look first:", "walctl repair --dry-run /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return repair(session, *options, console); });
      });
}

}  // namespace truss::walctl
