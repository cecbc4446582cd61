// save and cut: where snapshots come from.
#include <ostream>

#include "session.h"
#include "truss/snaptool/cut.h"
#include "truss/snaptool/save.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

struct TransferArguments {
  std::string source;
  std::string path;
  std::uint64_t retries = 3;
  bool in_use = false;
  bool keep_free_pages = false;
};

constexpr auto kBeforeRetry = std::chrono::seconds(1);

std::string hex(const snap::ImageHash& hash) { return to_hex({hash.data(), hash.size()}); }

Result<snaptool::Saved> run_save(Session& session, const TransferArguments& args,
                                 tool::Console& console) {
  Bar bar(session, console, "saving");
  snaptool::SaveOptions options{{}, args.path, args.retries, session.processors};
  TRUSS_ASSIGN(options.from, session.member.endpoint(session.member.endpoints()));
  options.drop_free_pages = !args.keep_free_pages;
  options.before_retry = [&](const Error& why, std::uint64_t left) {
    bar.reset();
    console.err << "snapctl: the transfer broke off (" << why.message << "); starting over, "
                << left << " more tries\n";
    session.wait(kBeforeRetry);
  };
  return snaptool::save(session.files, session.clock, options, bar.sink());
}

int save(Session& session, const TransferArguments& args, tool::Console& console) {
  auto saved = run_save(session, args, console);
  if (!saved) {
    // The member went away; no lock is meant.
    if (saved.error().code == Code::kUnavailable) saved.error().code = Code::kDeadlineExceeded;
    return report(console, saved.error());
  }
  tool::Record record;
  record.add("saved", "path", args.path)
      .add("from", "endpoint", saved->from)
      .add("image bytes", "imageBytes", saved->image_bytes)
      .add("sha256", "sha256", hex(saved->hash))
      .add("storage version", "version", saved->version)
      .add("broken transfers", "brokenTransfers", saved->broken)
      .add("free bytes left out", "droppedBytes", saved->dropped_bytes);
  console.out << record.render(session.format());
  return tool::kFine;
}

int cut(Session& session, const TransferArguments& args, tool::Console& console) {
  Bar bar(session, console, "copying");
  const auto made = snaptool::cut(session.files, {args.source, args.path, args.in_use}, bar.sink());
  if (!made) {
    Error error = made.error();
    const std::string db = snaptool::db_path_of(session.files, args.source).value_or(args.source);
    if (error.code == Code::kUnavailable && !args.in_use)
      error.message += tool::held_by(db) +
                       ": `snapctl save` asks the member that serves it; --in-use copies it from "
                       "under its owner if nothing is committed meanwhile" +
                       tool::next_line(tool::typed_with({"--in-use"}));
    return report(console, error, error.code == Code::kUnavailable ? "" : db);
  }
  warn_of_lost_meta(session, console, args.source);
  tool::Record record;
  record.add("made", "path", args.path)
      .add("from", "source", args.source)
      .add("image bytes", "imageBytes", made->image_bytes)
      .add("sha256", "sha256", hex(made->hash))
      .add("revision", "revision", made->revision)
      .add("consistent index", "consistentIndex", made->consistent_index)
      .add("tries", "tries", made->tries);
  console.out << record.render(session.format());
  return tool::kFine;
}

}  // namespace

Holder add_transfer_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<TransferArguments>();
  tool::Command& save_command = root.command("save", "save a snapshot of a running member");
  save_command
      .describe(
          "The member's SHA-256 is compared with that of the bytes as they come; the file gets its "
          "name when it is whole and on disk. etcd's protocol can't go on in the middle: a "
          "transfer that breaks off starts over (--retries), and leaves no file if it never ends.")
      .argument("FILE", "snapshot to make; an older one is replaced", &args->path,
                tool::Hint::kFile)
      .option("--retries", "N", "start over that often when the transfer breaks off",
              &args->retries)
      .flag("--keep-free-pages",
            "keep the file as it came, even if over a quarter of it is free pages",
            &args->keep_free_pages)
      .example("From the member on this machine:", "snapctl save backup.db")
      .example("From another, by TLS and with a password:",
               "snapctl save backup.db --endpoints https://10.0.0.1:2379 --cacert ca.pem --user "
               "backup:secret")
      .run([&session, args](tool::Console& c) { return save(session, *args, c); });
  session.member.add_endpoints_to(save_command, "--endpoints,--endpoint",
                                  "member to ask; several by commas: the first one reached");
  session.member.add_to(save_command);
  root.command("cut", "make a snapshot of a db that no member serves")
      .describe(
          "Copies the newest commit and puts a SHA-256 behind it; the pages are checked first. "
          "What "
          "the log holds beyond the db's consistent index is not in it. A db that a process has "
          "locked is refused, unless --in-use: then a copy is kept if no commit came while it was "
          "made, which proves it whole.")
      .argument("SOURCE", "data directory, or db file", &args->source, tool::Hint::kFile)
      .argument("FILE", "snapshot to make; an older one is replaced", &args->path,
                tool::Hint::kFile)
      .flag("--in-use", "also from under a running process, if the copy can be proven whole",
            &args->in_use)
      .example("After the quorum is lost:", "snapctl cut /var/lib/etcd/default backup.db")
      .run([&session, args](tool::Console& c) { return cut(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
