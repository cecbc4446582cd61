// save and cut: where snapshots come from.
#include <ostream>

#include "endpoints.h"
#include "replayed_source.h"
#include "session.h"
#include "sources.h"
#include "truss/client/error_kind.h"
#include "truss/snaptool/cut.h"
#include "truss/snaptool/save.h"
#include "truss/snaptool/temporary_name.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/output_path.h"

namespace truss::snapctl {
namespace {

struct TransferArguments {
  std::string source;
  std::string path;
  std::uint64_t retries = 3;
  bool in_use = false;
  bool keep_free_pages = false;
  ArchiveOptions place;

  bool to_stdout() const { return path == "-" || path == "/dev/stdout"; }
};

constexpr auto kBeforeRetry = std::chrono::seconds(1);

std::string hex(const snap::ImageHash& hash) { return to_hex({hash.data(), hash.size()}); }

Result<> check_destination(const Session& session, const TransferArguments& args,
                           const std::vector<std::string>& inputs, const tool::Console& console) {
  if (!args.to_stdout())
    return waltool::check_output_path(session.files, args.path, inputs, ".part");
  if (!console.out_is_tty) return {};
  return fail(Code::kInvalidArgument,
              "standard output is a terminal; redirect it, or name a file for the snapshot");
}

Error about_output(const Session& session, const TransferArguments& args, const Error& error) {
  return snaptool::without_temporary_name(session.files, error, args.path + ".part", args.path);
}

snaptool::ByteSink stdout_sink(tool::Console& console) {
  tool::outlive_closed_pipes();
  return [&console](ByteView bytes) -> Result<> {
    if (console.out << bytes << std::flush) return {};
    return fail(Code::kUnknown, "standard output was closed before the end of the snapshot");
  };
}

Result<snaptool::Saved> run_save(Session& session, const TransferArguments& args,
                                 tool::Console& console) {
  Bar bar(session, console, "saving");
  snaptool::SaveOptions options{{}, args.path, args.retries, session.processors};
  TRUSS_ASSIGN(options.from, session.member.endpoint(session.member.endpoints()));
  const auto& tls = options.from.tls;
  TRUSS_TRY(check_destination(session, args, {tls.ca_file, tls.cert_file, tls.key_file}, console));
  options.from = cluster_to_read(session, options.from, warnings_to(console));
  TRUSS_ASSIGN(options.from, endpoint_to_read(session, options.from, ""));
  options.drop_free_pages = !args.keep_free_pages;
  options.scratch_file = [&] { return args.place.host(session).scratch_file(); };
  options.before_retry = [&](const Error& why, std::uint64_t left) {
    bar.reset();
    console.err << "snapctl: the transfer was interrupted (" << why.message
                << "); starting over, attempts left: " << left << "\n";
    session.wait(kBeforeRetry);
  };
  auto saved = args.to_stdout() ? snaptool::save_to_stream(session.files, session.clock, options,
                                                           stdout_sink(console), bar.sink())
                                : snaptool::save(session.files, session.clock, options, bar.sink());
  bar.reset();
  return saved;
}

int save(Session& session, const TransferArguments& args, tool::Console& console) {
  auto saved = run_save(session, args, console);
  if (!saved) {
    // The member went away; no lock is meant.
    if (saved.error().code == Code::kUnavailable) saved.error().code = Code::kDeadlineExceeded;
    // etcd calls a read without a user an invalid argument, but the exit code means denied access.
    if (client::failed_with(saved, client::ErrorKind::kNoUser))
      saved.error().code = Code::kUnauthenticated;
    return report(console, about_output(session, args, saved.error()));
  }
  tool::Record record;
  record.add("saved", "path", args.path)
      .add("from", "endpoint", saved->from)
      .add("image bytes", "imageBytes", saved->image_bytes)
      .add("sha256", "sha256", hex(saved->hash))
      .add("storage version", "version", tool::known_if(!saved->version.empty(), saved->version))
      .add("broken transfers", "brokenTransfers", saved->broken)
      .add("free bytes left out", "droppedBytes", saved->dropped_bytes);
  (args.to_stdout() ? console.err : console.out) << record.render(session.format());
  return tool::kFine;
}

Result<snaptool::Cut> run_cut(Session& session, const TransferArguments& args,
                              ReplayedSource& source, tool::Console& console) {
  const Result<> planned = source.plan(args.place.wal_dir);
  if (!planned && (planned.error().code != Code::kUnavailable || !args.in_use))
    return Unexpected(planned.error());
  // The meta page that a running member is writing can look corrupt.
  if (!args.in_use || source.open()) TRUSS_TRY(source.check_last_commit());
  if (args.to_stdout()) TRUSS_TRY(source.copy_to_scratch(args.place));
  Bar bar(session, console, "copying");
  return snaptool::cut(source.files(),
                       {source.path(), args.path, args.in_use && !source.has_wal(),
                        args.to_stdout() ? stdout_sink(console) : nullptr, source.replay()},
                       bar.sink());
}

int cut(Session& session, const TransferArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.source}, console);
  ReplayedSource source(session, args.source, console);
  const auto allowed = check_destination(session, args, {args.source}, console);
  if (!allowed) return report(console, allowed.error());
  const auto made = run_cut(session, args, source, console);
  if (!made) {
    Error error = about_output(session, args, made.error());
    const std::string db = snaptool::db_path_of(session.files, args.source).value_or(args.source);
    if (error.code == Code::kUnavailable && !args.in_use) {
      error.message +=
          tool::held_by(db) +
          ": use `snapctl save` to back up a running member, or pass --in-use to copy the "
          "file between two commits";
      tool::add_suggestion(error, tool::suggest(tool::typed_with({"--in-use"})));
    }
    return report(console,
                  about_file(session.files, error, error.code == Code::kUnavailable ? "" : db));
  }
  source.warn();
  tool::Record record;
  record.add("saved", "path", args.path)
      .add("from", "source", args.source)
      .add("image bytes", "imageBytes", made->image_bytes)
      .add("sha256", "sha256", hex(made->hash))
      .add("revision", "revision", made->revision)
      .add("consistent index", "consistentIndex", made->consistent_index)
      .add("tries", "tries", made->tries);
  source.add_to(record);
  if (!source.has_wal() && names_data_dir(session, args.source)) {
    const std::string problem = "the member is running, so --in-use has copied only the database";
    warnings_to(console)("acknowledged writes may be missing: " + problem);
    record.also("walWarning", problem);
  }
  add_damage(session, record);
  (args.to_stdout() ? console.err : console.out) << record.render(session.format());
  return exit_after_work(session);
}

}  // namespace

Holder add_transfer_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<TransferArguments>();
  tool::Command& save_command = root.command("save", "save a snapshot of a running member");
  save_command
      .describe(
          "The snapshot has every write that the cluster acknowledged before the command started. "
          "Without a quorum, the command therefore fails, unless you pass --consistency s.")
      .describe(
          "Verifies the member's SHA-256 hash against the received data. The file appears under "
          "its final "
          "name only when it is complete and synced to disk. etcd's protocol cannot resume a "
          "transfer, so an "
          "interrupted transfer starts over (see --retries). If every attempt fails, no file is "
          "left behind.")
      .argument("FILE",
                "snapshot file to write, or - for standard output; an existing file is replaced",
                &args->path, tool::Hint::kFile)
      .option("--retries", "N", "restart an interrupted transfer up to N times", &args->retries)
      .flag("--keep-free-pages",
            "store the snapshot exactly as received, even if its free pages hold deleted data; by "
            "default, they are erased, and removed if they "
            "make up more than a quarter of the file",
            &args->keep_free_pages)
      .example("Back up the member on this machine:", "snapctl save backup.db")
      .option("--scratch", "DIR",
              "directory for the temporary, unencrypted copy in which a snapshot from etcd has its "
              "free pages erased before it goes to standard output (default: $TMPDIR or /var/tmp)",
              &args->place.scratch, tool::Hint::kFolder)
      .ignores("--scratch", "with a snapshot file or --keep-free-pages",
               [args] { return !args->to_stdout() || args->keep_free_pages; })
      .example("Compress the snapshot while it arrives:", "snapctl save - | gzip >backup.db.gz")
      .example("Back up a remote member, with TLS and a password:",
               "snapctl save backup.db --endpoints https://10.0.0.1:2379 --cacert ca.pem --user "
               "backup:secret")
      .example("Rescue the data of a member that has lost its quorum:",
               "snapctl save backup.db --consistency s")
      .run([&session, args](tool::Console& c) { return save(session, *args, c); });
  session.member.add_endpoints_to(
      save_command, "--endpoints,--endpoint",
      "comma-separated member endpoints; the snapshot comes from the first one that has a quorum");
  session.member.add_to(save_command);
  session.member.add_consistency_to(save_command);
  root.command("cut", "create a snapshot from a stopped member's data directory")
      .alias("copy-db")
      .describe(
          "Checks the database's pages, copies its newest commit and appends a SHA-256 trailer. "
          "For a data directory, the command applies every entry of the WAL to the copy, including "
          "those that the cluster may or may not have committed. Only a snapshot for standard "
          "output needs a temporary copy in --scratch. If the WAL is missing or corrupt, the "
          "command fails. To copy the database without the WAL, name the file member/snap/db.")
      .describe(
          "The command fails if another process has locked the database, unless you pass --in-use. "
          "A running member's WAL is not applied, and the copy is kept only if no commit happened "
          "while it was being made, so the copy is always consistent. copy-db is another name for "
          "this command.")
      .argument("SOURCE", "data directory or database file", &args->source, tool::Hint::kFile)
      .argument("FILE",
                "snapshot file to write, or - for standard output; an existing file is replaced",
                &args->path, tool::Hint::kFile)
      .flag("--in-use",
            "copy the database even if a running process has locked it; such a copy may lack the "
            "latest writes. The command fails if the database changes during every attempt",
            &args->in_use)
      .add(args->place.scratch_option())
      .add(args->place.wal_dir_option())
      .exit_code(tool::kFoundWrong,
                 "cut wrote the snapshot, but a meta page of its source is corrupt")
      .example("Create a snapshot after the cluster has lost its quorum:",
               "snapctl cut /var/lib/etcd/default backup.db")
      .run([&session, args](tool::Console& c) { return cut(session, *args, c); });
  return args;
}

}  // namespace truss::snapctl
