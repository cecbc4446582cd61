#include "commands.h"

#include "session.h"

namespace truss::walctl {

struct Commands::Impl {
  explicit Impl(const Environment& environment) : session(environment) {}
  Session session;
  tool::Command root{"walctl", "inspect, check and repair a member's write-ahead log (WAL)"};
};

Commands::Commands(const Environment& environment) : impl_(std::make_unique<Impl>(environment)) {
  tool::Command& root = impl_->root;
  root.describe(
      "walctl works on the data directories of Truss and of etcd 3.4 to 3.7. DIR may be a data "
      "directory, its member directory, or a directory of WAL segments. Only repair, remember and "
      "migrate modify files. The other commands take no lock and write nothing, so you can use "
      "them on a running member, although their output may then be slightly out of date. If the "
      "member is running, every command except `log -f` names the member's process on standard "
      "error.");
  root.example("Find out why a member does not start, and whether data is lost:",
               "walctl fsck /var/lib/etcd/default")
      .example("Follow writes as they happen:", "walctl log -f /var/lib/etcd/default");
  tool::add_output_options(root, impl_->session.output);
  root.option("--wal-dir", "DIR",
              "read the WAL from this directory instead of member/wal in the data directory",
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
