#include "commands.h"

#include "session.h"

namespace truss::boltctl {

struct Commands::Impl {
  explicit Impl(const Environment& environment) : session(environment) {}
  Session session;
  tool::Command root{"boltctl", "examine, shrink and rescue a database file of etcd or Truss"};
};

Commands::Commands(const Environment& environment) : impl_(std::make_unique<Impl>(environment)) {
  tool::Command& root = impl_->root;
  Session& session = impl_->session;
  root.task("top FILE", "what fills it: the largest prefixes, keys and leases")
      .task("check FILE", "is it corrupt? For a member, `walctl fsck DIR` checks more")
      .task("info FILE", "size, revision, versions and member IDs")
      .task("dump FILE BUCKET", "print the records of lease, members, alarm, authUsers or key")
      .task("compact FILE", "shrink a stopped member's file (--in-place); keeps history")
      .task("salvage FILE", "rescue what is readable from a corrupt file (--to NEW)")
      .remark("")
      .remark("FILE is a database, a snapshot, a data directory or any other bbolt file.")
      .remark("Commands that only read also work while the member runs.")
      .remark("")
      .remark("Check and repair a member:          walctl fsck, walctl repair")
      .remark("Inspect its WAL:                    walctl log")
      .remark("Read keys, or their earlier values: snapctl get, snapctl history")
      .remark("Cut or restore a snapshot:          snapctl cut, snapctl restore")
      .remark("Benchmark stream against pipeline:  peerbench channels")
      .remark("Pages, surgery and plots:           boltctl --help-all");
  root.describe(
      "FILE is a bolt file (bbolt's format, with pages of 1 KiB to 16 MiB) or the data directory "
      "of an etcd or Truss member. Read-only commands never modify the file. They take no lock, so "
      "they never keep a member from starting. If another process is writing the file, they report "
      "that process. If the file changes during the read, the command retries or prints a warning. "
      "If FILE is -, the command reads standard input into a temporary file in $TMPDIR or "
      "/var/tmp.");
  root.describe(
      "Commands that write either create a new file (--to) or replace the original atomically "
      "(--in-place). After a crash, you have either the complete old file or the complete new "
      "one.");
  tool::add_output_options(root, session.output);
  root.exit_code(tool::kFoundWrong,
                 "a check found errors, or the file changed while it was being read");
  root.example("Check a database for corruption, then see what uses its space:",
               "boltctl check db && boltctl top db")
      .example("Shrink the database of a stopped member:",
               "boltctl compact /var/lib/etcd/default --in-place");
  add_check(root, session);
  add_info(root, session);
  add_stats(root, session);
  add_pairs(root, session);
  add_pages(root, session);
  add_page(root, session);
  add_page_item(root, session);
  add_scan(root, session);
  add_top(root, session);
  add_compact(root, session);
  add_salvage(root, session);
  add_surgery(root, session);
  add_freelist(root, session);
  add_bench(root, session);
  add_plot(root, session);
  root.use_shared_names();
}

Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::boltctl
