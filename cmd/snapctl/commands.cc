#include "commands.h"

#include <vector>

#include "archive_options.h"
#include "session.h"

namespace truss::snapctl {
namespace {

void add_first_screen(tool::Command& root) {
  root.task("save FILE", "take a snapshot of a running cluster")
      .task("cut DIR FILE", "take a snapshot of a stopped member, including its WAL")
      .task("verify FILE", "check that a snapshot can be restored")
      .task("restore FILE", "create data directories (--all-members: a cluster)")
      .task("archive --to DIR", "keep a continuous backup in a directory or in S3")
      .remark("")
      .remark("SOURCE is a snapshot, a data directory, a backup archive or HOST:PORT")
      .task("get SOURCE [KEY]", "print keys and values")
      .task("history SOURCE KEY", "list the versions of a key (--changes: by field)")
      .task("diff SOURCE SOURCE", "show the keys that differ")
      .task("undelete KEY", "bring back deleted keys, or a Kubernetes --namespace")
      .remark("")
      .remark("Inspect a WAL, or who changed a key:  walctl log, walctl history")
      .remark("Check and repair a member:            walctl fsck, walctl repair")
      .remark("Recover from a lost quorum:           walctl survey")
      .remark("See what fills a database, shrink it: boltctl top, boltctl compact")
      .remark("Rescue a corrupt snapshot:            boltctl salvage")
      .remark("Benchmark stream against pipeline:    peerbench channels");
}

}  // namespace

struct Commands::Impl {
  explicit Impl(Environment environment)
      : session{{environment.files, environment.clock},
                environment.processors,
                std::move(environment.wait)} {
    session.names = environment.names;
    session.piped = environment.piped;
    session.variables = environment.variables;
    root.describe(
        "snapctl works on snapshots of Truss and of etcd 3.4 to 3.8, on copies of a database file, "
        "on members' data directories, and on continuous backups. It never modifies its input. If "
        "another process is writing to a file, snapctl rejects the file and names the process; "
        "only verify, get and cut --in-use read the database of a running member.");
    root.describe(
        "A stopped member's data directory means its database plus the WAL entries that cut "
        "applies; if the WAL cannot be applied, the command fails. A database file, such as "
        "member/snap/db, means only that file. verify always checks the file as it is.");
    root.describe(
        "In place of a snapshot file, - means standard output for the result of save and cut, "
        "and "
        "standard input everywhere else. Piped input is copied to a temporary file (see "
        "--scratch).");
    root.describe(
        "Connections to members use the flags of etcdctl 3.4, with its ETCDCTL_* variables as "
        "defaults "
        "(ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_USER and so on). An https:// endpoint uses "
        "TLS and an "
        "http:// endpoint does not. HOST:PORT uses TLS if --cacert, --cert or --key is given. The "
        "member's "
        "certificate must list the host in its subject alternative names. If there are several "
        "endpoints, snapctl prefers the first voter that has a leader. Reads and snapshots are "
        "linearizable, so they fail on a learner or on a member without a quorum, unless you pass "
        "--consistency s.");
    root.example("Save a snapshot and check that it can be restored:",
                 "snapctl save backup.db && snapctl verify backup.db");
    root.example("Keep a backup that is at most five seconds behind:",
                 "snapctl archive --to /mnt/backup/etcd");
    tool::add_output_options(root, session.output);
    holders = {add_transfer_commands(root, session), add_inspect_commands(root, session),
               add_restore_command(root, session),   add_diff_command(root, session),
               add_get_command(root, session),       add_undelete_command(root, session),
               add_history_command(root, session),   add_archive_commands(root, session),
               add_drill_command(root, session),     add_retention_commands(root, session)};
    add_first_screen(root);
    root.use_shared_names();
    if (environment.variables) session.member.take(environment.variables);
  }
  Session session;
  tool::Command root{"snapctl", "back up, read and restore the keys of an etcd cluster"};
  std::vector<Holder> holders;
};

Commands::Commands(Environment environment)
    : impl_(std::make_unique<Impl>(std::move(environment))) {}
Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::snapctl
