// The commands archive and keygen: a continuous backup, and the key that encrypts it.
#include <malloc.h>
#include <unistd.h>

#include <array>
#include <mutex>
#include <optional>
#include <ostream>
#include <thread>

#include "archive_monitor.h"
#include "archive_options.h"
#include "endpoints.h"
#include "truss/archive/archiver.h"
#include "truss/client/error_kind.h"
#include "truss/common/random.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/report.h"
#include "truss/tool/unfinished.h"

namespace truss::snapctl {
namespace {

struct ArchiveArguments {
  std::string to;
  std::optional<std::string> encrypt_to;  ///< An empty value is an error, not "no encryption".
  std::string key_file;
  std::string listen_metrics;
  std::string sse;
  std::string sse_kms_key;
  ArchiveOptions place;
  archive::ArchiverOptions options;
};

std::string log_line(const Session& session, bool warning, const std::string& message) {
  const std::string time = archive::time_text(archive::time_now(session.clock));
  tool::Record record;
  record.also("level", warning ? "warn" : "info").also("ts", time).also("msg", message);
  return record.verbatim(time + (warning ? " warning: " : " ") + message + "\n")
      .render(session.format());
}

std::string host_name() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return host.data();
}

/// Returns the archiver's environment (files, clock and variables), in which the S3 flags override
/// the corresponding environment variables.
archive::Host archiver_host(const Session& session, const ArchiveArguments& args) {
  archive::Host host = args.place.host(session);
  host.variable = [&args, variable = host.variable](const std::string& name) {
    if (name == "SNAPCTL_S3_SSE" && !args.sse.empty()) return args.sse;
    if (name == "SNAPCTL_S3_SSE_KMS_KEY_ID" && !args.sse_kms_key.empty()) return args.sse_kms_key;
    return variable(name);
  };
  return host;
}

Result<archive::ArchiverOptions> archiver_options(const Session& session,
                                                  const ArchiveArguments& args) {
  if (args.to.empty())
    return fail(Code::kInvalidArgument,
                "a destination is required: --to DIRECTORY or --to s3://BUCKET/PREFIX");
  if (!args.to.starts_with("s3://") && !(args.sse + args.sse_kms_key).empty())
    return fail(Code::kInvalidArgument,
                "--s3-sse and --s3-sse-kms-key-id require --to s3://BUCKET/PREFIX");
  archive::ArchiverOptions options = args.options;
  if (options.every < std::chrono::milliseconds(10) || options.every > std::chrono::hours(24 * 365))
    return fail(Code::kInvalidArgument, "--every must be between 10ms and 365d");
  options.host_name = host_name();
  options.name = options.host_name + " (pid " + std::to_string(::getpid()) + ")";
  TRUSS_ASSIGN(options.from, session.member.endpoint(session.member.endpoints()));
  if (args.encrypt_to) {
    TRUSS_ASSIGN(options.key, archive::read_key_file(session.files, *args.encrypt_to));
  }
  return options;
}

/// With a repeated --endpoints, waits until the cluster shows which addresses belong to it.
snaptool::Endpoint cluster_to_archive(const Session& session,
                                      const archive::ArchiverOptions& options) {
  const Warn warn = [&](const std::string& message) { options.log(true, message); };
  bool warned = false;
  return cluster_to_read(session, options.from, warn, [&](const Error& why) {
    if (!std::exchange(warned, true))
      warn("waiting for the cluster of the last --endpoints: " + why.message);
    session.wait(std::chrono::seconds(1));
    return !options.stop();
  });
}

Result<> run_archive(const Session& session, const ArchiveArguments& args, tool::Console& console) {
  TRUSS_ASSIGN(archive::ArchiverOptions options, archiver_options(session, args));
  // By default glibc keeps large freed buffers in each thread, so the threads' peaks would add up.
  ::mallopt(M_MMAP_THRESHOLD, 256 << 10);
  const tool::InterruptFlag interrupted;
  tool::outlive_closed_pipes();
  archive::Monitor monitor(session.clock, options.every, options.base_backup_every);
  // Every loop of the archiver and of its store polls this function, so each call shows that the
  // archiver is alive.
  options.stop = [&, archiver_thread = std::this_thread::get_id()] {
    if (std::this_thread::get_id() == archiver_thread) monitor.on_activity();
    return interrupted.raised();
  };
  std::mutex log_mutex;  // The store logs from its own threads.
  options.log = [&](bool warning, const std::string& message) {
    const std::lock_guard lock(log_mutex);
    console.err << log_line(session, warning, message) << std::flush;
  };
  const archive::Host host = archiver_host(session, args);
  const auto warn = [&](const std::string& message) {
    monitor.on_warning(message);
    options.log(true, message);
  };
  TRUSS_ASSIGN(const auto store,
               archive::open_store(host, args.to,
                                   {.stop = options.stop, .warn = warn, .random = entropy64}));
  std::optional<MetricsServer> server;
  if (!args.listen_metrics.empty()) {
    const auto bound = server.emplace(session.clock, monitor).listen(args.listen_metrics);
    if (!bound) return fail("--listen-metrics", bound.error());
    options.log(false, "serving /metrics and /health on " + *bound);
  }
  const SystemdNotifier notifier(host, monitor);
  options.from = cluster_to_archive(session, options);
  auto ended = archive::run_archiver(host, *store, options, monitor);
  if (client::failed_with(ended, client::ErrorKind::kNoUser) ||
      client::failed_with(ended, client::ErrorKind::kPermissionDenied)) {
    ended.error().message += "; the archiver needs a --user with the role root";
  }
  return ended;
}

int keygen(const Session& session, const std::string& path, tool::Console& console) {
  const auto key = archive::make_key_files(session.files, path);
  if (!key) return report(console, key.error());
  tool::Record record;
  record.add("private key", "secretFile", path)
      .add("public key", "publicFile", path + ".pub")
      .add("key ID", "keyId", to_hex(key->id()));
  console.out << record.render(session.format());
  return tool::kFine;
}

void add_archive(tool::Command& root, Session& session,
                 const std::shared_ptr<ArchiveArguments>& args) {
  tool::Command& command = root.command("archive", "keep a continuous backup of a running cluster");
  command
      .describe(
          "Runs the archiver until you stop it. The archiver stores a base backup (a full copy of "
          "the database), and then every change with its time. After an interruption, the archiver "
          "resumes from the last archived revision. If it cannot resume, it logs the reason and "
          "begins a new timeline (an unbroken run of revisions) with a new base backup. No "
          "revision "
          "is missing unless the cluster has compacted it. If "
          "authentication is enabled, the archiver needs a user with the root role. The commands "
          "restore, status, verify, drill, history, diff, get and undelete read the archive. "
          "keygen creates a key for its encryption, base-backup requests a base backup, and prune "
          "deletes expired data.")
      .describe(
          "An archive holds the backups of one cluster, and of any cluster restored from those "
          "backups. You can run several archivers for one archive: only one archiver writes at a "
          "time, and another takes over if the writer fails. If the archive vanishes, as when its "
          "volume is unmounted, the archiver exits with code 4.")
      .describe(
          "Configure S3 as you would for the AWS CLI. AWS_ENDPOINT_URL and AWS_REGION select the "
          "server. Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from "
          "AWS_PROFILE, or from the IAM role of the pod or machine. SNAPCTL_S3_ADDRESSING_STYLE "
          "(path or virtual) overrides the profile's addressing_style, and "
          "SNAPCTL_S3_SSE_C_KEY_FILE names the key file for server-side encryption with your own "
          "key (SSE-C).")
      .option("--to", "ARCHIVE",
              "where to store the backup archive: a directory or s3://BUCKET/PREFIX", &args->to,
              tool::Hint::kFolder)
      .option("--encrypt-to", "FILE",
              "encrypt the backup with the public key in this file, created by `snapctl keygen`. "
              "Without this flag, anyone with access to the archive can read all keys and values",
              &args->encrypt_to, tool::Hint::kFile);
  archive::ArchiverOptions& to = args->options;
  add_period(command, "--every",
             "how often to write new changes to the archive; a shorter period loses less data if "
             "the cluster is destroyed",
             &to.every, "5s");
  add_retention(command, &to.retention, "7d, or the archive's recorded period if that is longer",
                "2, or the archive's recorded number if that is higher");
  add_period(command, "--base-every",
             "how often to take a new base backup (a full copy of the database)",
             &to.base_backup_every, "6h");
  add_period(command, "--hash-every",
             "how often to record a hash of the cluster's data (HashKV); `snapctl drill` checks "
             "restored data against this hash",
             &to.hash_every, "1h");
  command
      .option("--new-timeline", "N",
              "reuse an archive that holds another cluster's backups, by starting a separate "
              "history (timeline) numbered N. N must be one more than the last timeline in "
              "`snapctl status`. If timeline N already exists because the archiver started it "
              "automatically, this flag confirms it. In both cases, the earlier backups then "
              "expire as usual",
              &to.new_timeline)
      .option("--listen-metrics", "HOST:PORT",
              "serve Prometheus metrics at /metrics and a health check at /health, over plain HTTP "
              "without authentication",
              &args->listen_metrics)
      .option("--s3-sse", "METHOD",
              "request S3 server-side encryption with AES256, aws:kms or aws:kms:dsse (default: "
              "$SNAPCTL_S3_SSE, or the bucket's setting)",
              &args->sse)
      .option("--s3-sse-kms-key-id", "KEY",
              "ID or ARN of the KMS key for S3 server-side encryption (default: "
              "$SNAPCTL_S3_SSE_KMS_KEY_ID)",
              &args->sse_kms_key);
  command.add(args->place.scratch_option());
  session.member.add_endpoints_to(
      command, "--endpoints",
      "comma-separated member endpoints; the backup reads from one endpoint at a time, and "
      "switches to the next if that endpoint fails");
  session.member.add_to(command);
  command
      .example("Back up the member on this machine to another disk:",
               "snapctl archive --to /mnt/backup/etcd")
      .example("Keep 30 days of encrypted backups in an S3 bucket:",
               "snapctl archive --endpoints 10.0.0.1:2379,10.0.0.2:2379 --to s3://backups/etcd "
               "--encrypt-to archive.key.pub --keep 30d")
      .run([&session, args](tool::Console& c) -> int {
        const auto ended = run_archive(session, *args, c);
        return ended ? tool::kFine : report(c, ended.error());
      });
}

}  // namespace

Holder add_archive_commands(tool::Command& root, Session& session) {
  auto args = std::make_shared<ArchiveArguments>();
  add_archive(root, session, args);
  root.command("keygen", "generate a key pair for encrypting a backup archive")
      .describe(
          "The archiver needs only the public key, FILE.pub. Keep a copy of the private key, FILE, "
          "away from the cluster, because you cannot restore the archive without the private key.")
      .argument("FILE", "private key file to create; an existing file is never replaced",
                &args->key_file, tool::Hint::kFile)
      .example("Create archive.key and archive.key.pub:", "snapctl keygen archive.key")
      .run([&session, args](tool::Console& c) { return keygen(session, args->key_file, c); });
  return args;
}

}  // namespace truss::snapctl
