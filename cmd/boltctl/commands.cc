#include "commands.h"

#include "session.h"

namespace truss::boltctl {

struct Commands::Impl {
  explicit Impl(const Environment& environment) : session(environment) {}
  Session session;
  tool::Command root{"boltctl",
                     "look into, check, compact and mend bolt files, etcd's databases above all"};
};

Commands::Commands(const Environment& environment) : impl_(std::make_unique<Impl>(environment)) {
  tool::Command& root = impl_->root;
  Session& session = impl_->session;
  root.describe(
      "FILE is a bolt file (bbolt's format, pages of 1 KiB to 16 MiB), or a data directory of etcd "
      "or "
      "of our member. Commands that only read never write a byte: they take a shared lock if "
      "nobody "
      "writes the file, none otherwise, and say who writes it. If the file was written to "
      "meanwhile, a command reads it again or says so.");
  root.describe(
      "Commands that write make a new file (--to), or replace the old one (--in-place) in one "
      "step: "
      "whatever happens, either the old file is there or the new one.");
  tool::add_output_options(root, session.output);
  root.exit_code(tool::kFoundWrong, "a check found faults, or the file changed while being read");
  root.example("Is this db whole, and what fills it?", "boltctl check db && boltctl top db")
      .example("Shrink the db of a member that is stopped:",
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
}

Commands::~Commands() = default;
const tool::Command& Commands::root() const { return impl_->root; }

}  // namespace truss::boltctl
