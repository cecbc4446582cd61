#include "truss/archive/drill.h"

#include "read/recipe.h"
#include "truss/client/client.h"
#include "truss/tool/child_process.h"
#include "truss/tool/unfinished.h"

namespace truss::archive {
namespace {

// Sockets named `client:0` and `peer:0` in the working directory: the form that every etcd takes.
// No port is opened, because this member shows all secrets to whoever asks.
constexpr const char* kClientSocket = "client:0";
constexpr const char* kPeerUrl = "unix://peer:0";
constexpr auto kMemberPatience = std::chrono::minutes(10);
constexpr auto kMemberPoll = std::chrono::milliseconds(20);
constexpr std::size_t kMaxSocketPathBytes = 107;

/// A member in a folder of its own; both go with this.
class ScratchMember {
 public:
  ScratchMember(const Host& host, Process& process, Logger& log)
      : host_(host),
        process_(process),
        log_(log),
        folder_(host.scratch_path()),
        unfinished_(folder_),
        client_(host.clock, "unix:" + socket(), {kMemberPatience, "", {}}) {}
  ScratchMember(const ScratchMember&) = delete;
  ScratchMember& operator=(const ScratchMember&) = delete;
  ~ScratchMember() {
    child_.kill9();
    (void)remove_all(host_.files, folder_);
  }

  Result<> restore(Recipe& recipe, std::int64_t compact_at, const snaptool::Progress& progress) {
    if (socket().size() > kMaxSocketPathBytes)
      return fail(
          Code::kInvalidArgument,
          host_.scratch + " is too long a path for a socket: name a shorter one by --scratch");
    TRUSS_TRY(host_.files.make_dir(folder_));
    snaptool::RestoreOptions member;
    member.data_dir = join_path(folder_, "data");
    member.initial_cluster = member.name + "=" + kPeerUrl;
    member.advertise_peer_urls = kPeerUrl;
    TRUSS_TRY(restore_member(recipe, {compact_at, true}, process_, log_, member, progress));
    return {};
  }

  /// Returns when it serves `revision`.
  Result<> start(const std::string& program, std::int64_t revision) {
    const std::string client_url = std::string("unix://") + kClientSocket;
    // Without variables: ETCD_WAL_DIR or ETCD_CONFIG_FILE would lead it to a real member's files.
    TRUSS_TRY(child_.start_apart({program, "--data-dir", "data", "--listen-client-urls", client_url,
                                  "--advertise-client-urls", client_url, "--listen-peer-urls",
                                  kPeerUrl, "--initial-advertise-peer-urls", kPeerUrl,
                                  "--initial-cluster", std::string("default=") + kPeerUrl},
                                 log_path(), folder_));
    for (const MonoTime end = host_.clock.now() + kMemberPatience;
         child_.alive() && host_.clock.now() < end; host_.wait(kMemberPoll)) {
      const auto read = client_.range("drill", {});
      if (!read) continue;
      if (read->header.revision == revision) return {};
      return fail(Code::kDataLoss, "the restored member is at revision " +
                                       std::to_string(read->header.revision) + ", not " +
                                       std::to_string(revision));
    }
    return fail(Code::kDataLoss,
                program + " doesn't serve the restored directory: " + last_words());
  }

  Result<> compare(const ClusterHash& expected) {
    // The hash of a db without a live key changes until the compaction of its start is done.
    for (int tries = 1;; ++tries) {
      TRUSS_ASSIGN(const client::HashKv got, client_.hash_kv());
      if (got.hash == expected.hash) return {};
      if (tries == 3) {
        return fail(Code::kDataLoss, "at revision " + std::to_string(expected.revision) +
                                         " the cluster had HashKV " +
                                         std::to_string(expected.hash) +
                                         ", the restored member has " + std::to_string(got.hash));
      }
      host_.wait(std::chrono::seconds(1));
    }
  }

 private:
  std::string socket() const { return join_path(folder_, kClientSocket); }
  std::string log_path() const { return join_path(folder_, "log"); }
  std::string last_words() const {
    std::string text = read_file(host_.files, log_path()).value_or("");
    while (text.ends_with('\n')) text.pop_back();
    const std::size_t panic = text.find("\npanic: ");  // a stack trace follows it
    text.erase(0, (panic != std::string::npos ? panic : text.rfind('\n')) + 1);
    return text.substr(0, text.find('\n')).substr(0, 400);
  }

  const Host& host_;
  Process& process_;
  Logger& log_;
  const std::string folder_;
  const tool::Unfinished unfinished_;
  tool::ChildProcess child_;
  client::Client client_;
};

}  // namespace

Result<Drilled> drill(const Archive& archive, Process& process, Logger& log,
                      const std::string& program, const snaptool::Progress& progress) {
  TRUSS_ASSIGN(const std::vector<Span> spans, spans_with(archive.catalog, {}));
  const Span& span = spans.front();
  for (const Damage& damage : archive.catalog.damage) {
    if (damage.id > span.base.id) return fail(Code::kCorruption, damage.what);
  }
  warn_of_catalog(archive, span, {});
  const MonoTime start = archive.host.clock.now();
  Drilled drilled{};
  ClusterHash hash;
  const auto rehearse = [&](Recipe& recipe) -> Result<> {
    if (!recipe.hash)
      return fail(Code::kDataLoss, "the cluster has told no HashKV since " + span.base.id.name() +
                                       ": see the archiver's log");
    hash = *recipe.hash;
    ScratchMember member(archive.host, process, log);
    TRUSS_TRY(member.restore(recipe, revision_beyond(archive.catalog), progress));
    TRUSS_TRY(member.start(program, revision_beyond(archive.catalog)));
    drilled = {recipe.moment, span.end.time, archive.host.clock.now() - start, hash.revision,
               hash.hash};
    return {};
  };
  const auto compare = [&](Recipe& recipe) -> Result<> {
    ScratchMember member(archive.host, process, log);
    TRUSS_TRY(member.restore(recipe, hash.compact_revision, progress));
    TRUSS_TRY(member.start(program, hash.revision));
    return member.compare(hash);
  };
  TRUSS_TRY(with_recipe(archive, span, {}, kCompactAll, rehearse));
  TRUSS_TRY(
      with_recipe(archive, span, {.revision = hash.revision}, hash.compact_revision, compare));
  return drilled;
}

}  // namespace truss::archive
