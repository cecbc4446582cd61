#include "truss/archive/drill.h"

#include "read/restore_plan.h"
#include "truss/client/client.h"
#include "truss/tool/child_process.h"
#include "truss/tool/unfinished.h"

// A drill tests an archive. It first fails on any sign that the latest state is not restorable. It
// then starts a temporary member twice: on the latest state (restore_end), and on the last revision
// for which the archiver recorded the cluster's HashKV, which the member must reproduce (compare).
namespace truss::archive {
namespace {

// The member listens on Unix sockets in its working directory, with names that every etcd release
// accepts. It opens no port, because it serves all data without authentication.
constexpr const char* kClientSocket = "client:0";
constexpr const char* kPeerUrl = "unix://peer:0";
constexpr auto kMemberTimeout = std::chrono::minutes(10);
constexpr auto kMemberPoll = std::chrono::milliseconds(20);
/// The size of `sun_path` on Linux, minus the final NUL.
constexpr std::size_t kMaxSocketPathBytes = 107;

/// A member in a temporary directory. The destructor kills the member and removes the directory.
class ScratchMember {
 public:
  ScratchMember(const Host& host, Process& process, Logger& log)
      : host_(host),
        process_(process),
        log_(log),
        directory_(host.scratch_path()),
        unfinished_(directory_),
        client_(host.clock, "unix:" + socket(), {kMemberTimeout, "", {}}) {}
  ScratchMember(const ScratchMember&) = delete;
  ScratchMember& operator=(const ScratchMember&) = delete;
  ~ScratchMember() {
    child_.kill9();
    (void)remove_all(host_.files, directory_);
  }

  Result<> restore(RestorePlan& plan, std::int64_t compact_at, const snaptool::Progress& progress) {
    if (socket().size() > kMaxSocketPathBytes)
      return fail(
          Code::kInvalidArgument,
          host_.scratch +
              " is too long for a Unix socket path; choose a shorter directory with --scratch");
    TRUSS_TRY(host_.files.make_dir(directory_));
    snaptool::RestoreOptions member;
    member.data_dir = join_path(directory_, "data");
    member.initial_cluster = member.name + "=" + kPeerUrl;
    member.advertise_peer_urls = kPeerUrl;
    TRUSS_TRY(restore_member(plan, {compact_at, true}, process_, log_, member, progress));
    return {};
  }

  /// Starts the member and waits until it serves `revision`.
  Result<> start(const std::string& program, std::int64_t revision) {
    const std::string client_url = std::string("unix://") + kClientSocket;
    // The environment is empty, because ETCD_WAL_DIR or ETCD_CONFIG_FILE could point to live data.
    TRUSS_TRY(child_.start_apart({program, "--data-dir", "data", "--listen-client-urls", client_url,
                                  "--advertise-client-urls", client_url, "--listen-peer-urls",
                                  kPeerUrl, "--initial-advertise-peer-urls", kPeerUrl,
                                  "--initial-cluster", std::string("default=") + kPeerUrl},
                                 log_path(), directory_));
    for (const MonoTime end = host_.clock.now() + kMemberTimeout;
         child_.alive() && host_.clock.now() < end; host_.wait(kMemberPoll)) {
      const auto read = client_.range("drill", {});
      if (!read) continue;
      if (read->header.revision == revision) return {};
      return fail(Code::kDataLoss, "the restored member is at revision " +
                                       std::to_string(read->header.revision) + ", not " +
                                       std::to_string(revision));
    }
    return fail(Code::kDataLoss,
                program + " failed to serve the restored data directory: " + last_log_line());
  }

  Result<> compare(const ClusterHash& expected) {
    // The hash of a database without live keys changes until the compaction at startup is done.
    for (int tries = 1;; ++tries) {
      TRUSS_ASSIGN(const client::HashKv got, client_.hash_kv());
      if (got.hash == expected.hash) return {};
      if (tries == 3) {
        return fail(Code::kDataLoss,
                    "at revision " + std::to_string(expected.revision) +
                        ", the restored data differs from the original: the cluster had HashKV " +
                        std::to_string(expected.hash) + ", but the restored member has " +
                        std::to_string(got.hash));
      }
      host_.wait(std::chrono::seconds(1));
    }
  }

 private:
  std::string socket() const { return join_path(directory_, kClientSocket); }
  std::string log_path() const { return join_path(directory_, "log"); }
  std::string last_log_line() const {
    std::string text = read_file(host_.files, log_path()).value_or("");
    while (text.ends_with('\n')) text.pop_back();
    const std::size_t panic = text.find("\npanic: ");  // A stack trace follows that line.
    text.erase(0, (panic != std::string::npos ? panic : text.rfind('\n')) + 1);
    return text.substr(0, text.find('\n')).substr(0, 400);
  }

  const Host& host_;
  Process& process_;
  Logger& log_;
  const std::string directory_;
  const tool::Unfinished unfinished_;
  tool::ChildProcess child_;
  client::Client client_;
};

}  // namespace

Result<DrillResult> drill(const Archive& archive, Process& process, Logger& log,
                          const std::string& program, const snaptool::Progress& progress) {
  if (archive.catalog.spans.empty() && archive.catalog.problems.empty())
    return fail(Code::kDataLoss,
                "the archive has no base backup, so nothing can be restored from it");
  auto located = locate(*archive.store, archive.catalog, {});
  // A stale archive is a finding of the drill, which no flag overrides.
  if (!located && located.error().code == Code::kFailedPrecondition)
    located.error().code = Code::kDataLoss;
  TRUSS_ASSIGN(const Location location, std::move(located));
  const Span& span = location.spans.front();
  for (const Problem& problem : archive.catalog.problems) {
    if (problem.id > span.base_backup.id) return fail(problem.code, problem.what);
  }
  if (const std::string alert = archive.catalog.alert(); !alert.empty())
    return fail(Code::kDataLoss, alert);
  warn_of_catalog(archive, location, {});
  const MonoTime start = archive.host.clock.now();
  DrillResult drilled{};
  ClusterHash hash;
  const auto restore_end = [&](RestorePlan& plan) -> Result<> {
    if (!plan.outdated_auth.empty()) return fail(Code::kDataLoss, plan.outdated_auth);
    if (!plan.hash)
      return fail(
          Code::kDataLoss,
          "cannot verify the restored data: no HashKV value has been recorded since base backup " +
              span.base_backup.id.name() + "; check the log of `snapctl archive`");
    hash = *plan.hash;
    ScratchMember member(archive.host, process, log);
    TRUSS_TRY(member.restore(plan, revision_beyond(archive.catalog), progress));
    TRUSS_TRY(member.start(program, revision_beyond(archive.catalog)));
    drilled = {plan.moment, span.end.time, archive.host.clock.now() - start, hash.revision,
               hash.hash};
    return {};
  };
  const auto compare = [&](RestorePlan& plan) -> Result<> {
    ScratchMember member(archive.host, process, log);
    TRUSS_TRY(member.restore(plan, hash.compact_revision, progress));
    TRUSS_TRY(member.start(program, hash.revision));
    return member.compare(hash);
  };
  TRUSS_TRY(with_restore_plan(archive, span, {}, kCompactAll, restore_end));
  TRUSS_TRY(with_restore_plan(archive, span, {.revision = hash.revision}, hash.compact_revision,
                              compare));
  return drilled;
}

}  // namespace truss::archive
