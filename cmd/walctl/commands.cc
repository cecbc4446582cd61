#include "commands.h"

#include "session.h"

namespace truss::walctl {

struct Commands::Impl {
  explicit Impl(const Environment& environment) : session(environment) {}
  Session session;
  tool::Command root{"walctl", "check and repair a member's data directory, and read its WAL"};
};

Commands::Commands(const Environment& environment) : impl_(std::make_unique<Impl>(environment)) {
  tool::Command& root = impl_->root;
  root.task("fsck DIR", "can the member start, and is data lost or wrong? Start here")
      .task("repair DIR", "fix what fsck found on a stopped member; keeps old files")
      .task("info DIR", "name, peers, revision and versions")
      .task("log DIR", "recent writes in the WAL (--prefix PREFIX; -f follows)")
      .task("history DIR KEY", "who changed or deleted a key (--changes: which fields)")
      .task("top DIR", "the most written prefixes and keys, and their users")
      .remark("If members have different data, or the quorum is lost:")
      .task("survey DIR...", "compare the members' directories, and choose the best")
      .task("reset-members DIR", "start a new cluster from it")
      .remark("")
      .remark("DIR is the data directory of an etcd or Truss member.")
      .remark("")
      .remark("Read or compare keys without a quorum:  snapctl get, snapctl diff")
      .remark("Bring back deleted keys or a namespace: snapctl undelete")
      .remark("Cut or restore a snapshot:              snapctl cut, snapctl restore")
      .remark("See what fills the database, shrink it: boltctl top, boltctl compact")
      .remark("Find out why a cluster is slow:         peerbench top, peerbench doctor")
      .remark("Benchmark stream against pipeline:      peerbench channels");
  root.describe(
      "walctl works on the data directories of Truss and of etcd 3.4 to 3.8. DIR may be a data "
      "directory, its member directory, or a directory of WAL segments. Only repair, reset-members "
      "and "
      "migrate modify files. The other commands take no lock and write nothing, so you can use "
      "them on a running member, although their output may then be slightly out of date. If the "
      "member is running, every command except `log -f` names the member's process on standard "
      "error.");
  root.example("Find out why a member does not start, and whether data is lost:",
               "walctl fsck /var/lib/etcd/default")
      .example("Follow writes as they happen:", "walctl log -f /var/lib/etcd/default");
  tool::add_output_options(root, impl_->session.output);
  root.option("--wal-dir", "DIR",
              "read the WAL from this directory instead of member/wal or wal in the data directory",
              &impl_->session.wal_dir, tool::Hint::kFolder);
  add_info(root, impl_->session);
  add_dump(root, impl_->session);
  add_history(root, impl_->session);
  add_fsck(root, impl_->session);
  add_repair(root, impl_->session);
  add_survey(root, impl_->session);
  add_remember(root, impl_->session);
  add_migrate(root, impl_->session);
  root.use_shared_names();
}

Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::walctl
