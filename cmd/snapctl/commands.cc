#include "commands.h"

#include <vector>

#include "session.h"

namespace truss::snapctl {
namespace {

/// What etcdctl and etcdutl call `-o`, for scripts that were written for them.
void add_write_out(tool::Command& root, tool::OutputOptions& options) {
  const auto parse = [&options](const std::string& text) -> Result<> {
    if (text != "simple" && text != "json" && text != "table")
      return fail(Code::kInvalidArgument, text + ": want simple, json or table");
    options.format_name = text == "simple" ? "text" : text;
    return {};
  };
  root.parsed("-w,--write-out", "FORMAT", "--output by etcdctl's name: simple, json or table",
              parse);
}

}  // namespace

struct Commands::Impl {
  explicit Impl(Environment environment)
      : session{{environment.files, environment.clock},
                environment.processors,
                std::move(environment.wait)} {
    session.names = environment.names;
    session.variables = environment.variables;
    root.describe(
        "Works on snapshots of real etcd 3.4 to 3.7 and of ours, on copies of a db file, and on "
        "the "
        "data directories of members. Nothing that is only read is ever changed; a file that some "
        "process writes to is refused, and the process named.");
    root.describe(
        "Members are reached as by etcdctl 3.4: with its flags, and its variables ETCDCTL_* for "
        "what isn't given (ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_USER...). https:// means "
        "TLS, "
        "http:// none; HOST:PORT means TLS if --cacert, --cert or --key is given. The member's "
        "certificate must name the host in its subject alternative names. Of several end points "
        "the first that can be reached is asked.");
    root.example("A backup that is known to restore:",
                 "snapctl save backup.db && snapctl verify backup.db");
    root.example("A backup that is never older than five seconds:",
                 "snapctl archive --to /mnt/backup/etcd");
    tool::add_output_options(root, session.output);
    add_write_out(root, session.output);
    holders = {add_transfer_commands(root, session), add_inspect_commands(root, session),
               add_restore_command(root, session),   add_compare_commands(root, session),
               add_undelete_command(root, session),  add_history_command(root, session),
               add_archive_commands(root, session),  add_drill_command(root, session)};
    if (environment.variables) session.member.take(environment.variables);
  }
  Session session;
  tool::Command root{"snapctl", "save, check, compare and restore snapshots of an etcd cluster"};
  std::vector<Holder> holders;
};

Commands::Commands(Environment environment)
    : impl_(std::make_unique<Impl>(std::move(environment))) {}
Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::snapctl
