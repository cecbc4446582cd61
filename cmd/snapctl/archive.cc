// archive and keygen: a continuous backup, and the key to encrypt it to.
#include <malloc.h>

#include <optional>
#include <ostream>

#include "archive_options.h"
#include "truss/archive/archiver.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/report.h"
#include "truss/tool/unfinished.h"

namespace truss::snapctl {
namespace {

struct ArchiveArguments {
  std::string to;
  std::optional<std::string> encrypt_to;  ///< given but empty is a mistake, not "in the clear"
  std::string key_file;
  ArchiveOptions place;
  archive::ArchiverOptions options;
};

std::string log_line(const Session& session, bool trouble, const std::string& what) {
  const std::string time = archive::time_text(archive::time_now(session.clock));
  if (!session.json()) return time + (trouble ? " warning: " : " ") + what + "\n";
  return json_line([&](tool::JsonWriter& json) {
    json.field("level", trouble ? "warn" : "info").field("ts", time).field("msg", what);
  });
}

Result<> keep_archive(const Session& session, const ArchiveArguments& args,
                      tool::Console& console) {
  if (args.to.empty())
    return fail(Code::kInvalidArgument, "say where: --to FOLDER or --to s3://BUCKET/PREFIX");
  archive::ArchiverOptions options = args.options;
  if (options.every < std::chrono::milliseconds(10))
    return fail(Code::kInvalidArgument, "--every: want 10ms or more");
  TRUSS_ASSIGN(options.from, session.member.endpoint(session.member.endpoints()));
  if (args.encrypt_to) {
    TRUSS_ASSIGN(options.key, archive::read_key_file(session.files, *args.encrypt_to));
  }
  const archive::Host host = args.place.host(session);
  TRUSS_ASSIGN(const auto store, archive::open_store(host, args.to));
  // Or glibc keeps freed buffers of megabytes for each thread, and memory is the sum of their
  // peaks.
  ::mallopt(M_MMAP_THRESHOLD, 256 << 10);
  const tool::InterruptFlag interrupted;
  tool::outlive_closed_pipes();
  options.stop = [&] { return interrupted.raised(); };
  options.say = [&](bool trouble, const std::string& what) {
    console.err << log_line(session, trouble, what) << std::flush;
  };
  auto kept = archive::run_archiver(host, *store, options);
  if (!kept && (kept.error().message.ends_with(": user name is empty") ||
                kept.error().message.ends_with(": permission denied"))) {
    kept.error().message += "; archiving needs a --user with the role root";
  }
  return kept;
}

int keygen(const Session& session, const std::string& path, tool::Console& console) {
  const auto key = archive::make_key_files(session.files, path);
  if (!key) return report(console, key.error());
  tool::Record record;
  record.add("secret half", "secretFile", path)
      .add("public half", "publicFile", path + ".pub")
      .add("key", "keyId", to_hex(key->id()));
  console.out << record.render(session.format());
  return tool::kFine;
}

void add_archive(tool::Command& root, Session& session,
                 const std::shared_ptr<ArchiveArguments>& args) {
  tool::Command& command = root.command("archive", "keep a continuous backup of a running cluster");
  command
      .describe(
          "Stores a base copy, then every revision with its time, until it is stopped. After a "
          "break it goes on where the archive ends; where it can't, it begins a new timeline with "
          "a new base and says why. With authentication it needs the role root. `restore`, "
          "`status`, `verify`, `drill`, `history`, `diff`, `extract` and `undelete` read the "
          "archive.")
      .describe(
          "A bucket is reached as by the AWS tools: AWS_ENDPOINT_URL, AWS_REGION, "
          "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE, or the role of the pod or "
          "machine.")
      .option("--to", "ARCHIVE", "folder, or s3://BUCKET/PREFIX", &args->to, tool::Hint::kFolder)
      .option("--encrypt-to", "FILE", "public half of a key that `snapctl keygen` made",
              &args->encrypt_to, tool::Hint::kFile);
  archive::ArchiverOptions& to = args->options;
  add_period(command, "--every", "store each change within this", &to.every, "5s");
  add_period(command, "--keep", "keep all that a restore to so long ago needs", &to.keep, "7d");
  add_period(command, "--base-every", "take a new base this often", &to.base_every, "6h");
  add_period(command, "--hash-every", "note the cluster's HashKV for drills this often",
             &to.hash_every, "1h");
  args->place.add_scratch_to(command);
  session.member.add_endpoints_to(command, "--endpoints",
                                  "members of the cluster, by commas; one is followed at a time");
  session.member.add_to(command);
  command
      .example("The member on this machine, to another disk:",
               "snapctl archive --to /mnt/backup/etcd")
      .example("Encrypted, to a bucket, for a month:",
               "snapctl archive --endpoints 10.0.0.1:2379,10.0.0.2:2379 --to s3://backups/etcd "
               "--encrypt-to archive.key.pub --keep 30d")
      .run([&session, args](tool::Console& c) -> int {
        const auto kept = keep_archive(session, *args, c);
        return kept ? tool::kFine : report(c, kept.error());
      });
}

}  // namespace

Holder add_archive_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<ArchiveArguments>();
  add_archive(root, session, args);
  root.command("keygen", "make a key to encrypt an archive to")
      .describe(
          "The archiver needs only the public half, FILE.pub. Keep a copy of FILE away from the "
          "cluster: without it nothing can be restored.")
      .argument("FILE", "for the secret half; never replaced", &args->key_file, tool::Hint::kFile)
      .example("Makes archive.key and archive.key.pub:", "snapctl keygen archive.key")
      .run([&session, args](tool::Console& c) { return keygen(session, args->key_file, c); });
  return args;
}

}  // namespace truss::snapctl
