#include "truss/waltool/remember.h"

#include <algorithm>
#include <memory>
#include <ostream>

#include "session.h"
#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/member.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/common/url.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/values.h"
#include "truss/waltool/losses.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/revision_options.h"

namespace truss::walctl {
namespace {

using waltool::NewCluster;

struct RememberOptions {
  std::string dir;
  std::string members;
  std::string name;
  std::string token;
  std::string undo;
  std::string v2_phase;
  cluster::RevisionFlags revisions;
  bool dry_run = false;
  bool discard_lost = false;
};

Result<> check_url(const std::string& url) {
  const UrlParts parts = split_url(url);
  if (parts.is_http() && parts.is_host_and_port()) return {};
  return fail(Code::kInvalidArgument, "--initial-cluster: invalid peer URL " + truss::quoted(url) +
                                          " (example: http://host:2380)");
}

Result<NewCluster> cluster_of(const RememberOptions& options, const std::string& token) {
  const auto named = cluster::parse_initial_cluster(options.members);
  if (!named || named->empty())
    return fail(Code::kInvalidArgument,
                "--initial-cluster: expected a comma-separated list of NAME=URL pairs");
  NewCluster out;
  std::vector<raft::NodeId> ids;
  for (const auto& [name, urls] : *named) {
    for (const std::string& url : urls) TRUSS_TRY(check_url(url));
    auto sorted = urls;
    std::ranges::sort(sorted);
    const raft::NodeId id = cluster::compute_member_id(sorted, token);
    if (std::ranges::find(ids, id) != ids.end())
      return fail(Code::kInvalidArgument, "--initial-cluster: two members have the same peer URLs");
    ids.push_back(id);
    out.members.push_back({.id = id, .peer_urls = std::move(sorted), .name = name});
    if (name == options.name || named->size() == 1) out.self = id;
  }
  if (!options.name.empty() && !named->contains(options.name))
    return fail(Code::kInvalidArgument,
                "--name " + options.name + " is not listed in --initial-cluster");
  if (out.self == raft::kNoNode)
    return fail(Code::kInvalidArgument,
                "--name is required when --initial-cluster lists more than one member");
  std::ranges::sort(out.members, {}, &cluster::Member::id);
  out.id = cluster::compute_cluster_id(ids).value();
  return out;
}

void print(Session& session, tool::Console& console, const NewCluster& cluster,
           const waltool::RememberPlan& plan, bool done, const std::vector<std::string>& steps) {
  if (plan.bump_revision > 0)
    console.err << "walctl: " << cluster::revision_bump_notice(plan.bump_revision) << "\n";
  tool::Record out;
  out.also("done", done).also("clusterId", cluster::id_text(cluster.id));
  out.also("memberId", cluster::id_text(cluster.self.value()));
  out.also("members", tool::each(cluster.members, [](const cluster::Member& member) {
             tool::Record row;
             row.also("id", cluster::id_text(member.id.value())).also("name", member.name);
             return row.also("peerURLs", member.peer_urls);
           }));
  out.also("fromIndex", plan.base.index.value()).also("lastIndex", plan.last.value());
  out.also("term", plan.state.term.value()).also("bumpRevision", plan.bump_revision);
  console.out << out.lines("steps", steps, step_style()).render(session.format());
}

Result<int> undo(Session& session, const RememberOptions& options, tool::Console& console) {
  if (options.dry_run) {
    return fail(Code::kInvalidArgument,
                "--undo cannot be combined with --dry-run; remove --dry-run to revert the change");
  }
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));

  auto steps = waltool::undo_remember(session.services(), where, options.undo);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  console.out << tool::Record()
                     .also("done", true)
                     .lines("steps", *steps, step_style())
                     .render(session.format());
  return tool::kFine;
}

Result<int> remember(Session& session, const RememberOptions& options, tool::Console& console) {
  if (!options.undo.empty()) return undo(session, options, console);
  if (options.members.empty()) {
    Error error{Code::kInvalidArgument, "either --initial-cluster or --undo is required"};
    if (session.locate(options.dir))
      session.advise(options.dir, waltool::Finding::kResetRequested).add_to(error);
    return Unexpected(std::move(error));
  }
  TRUSS_ASSIGN(const std::uint64_t bump, waltool::chosen_bump(options.revisions));
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_TRY(session.check_stopped(where));
  TRUSS_ASSIGN(auto directory, session.read(options.dir, waltool::Depth::kStart, console));
  TRUSS_ASSIGN(auto evidence, directory.evidence_for_edit());
  evidence.lost_commit.clear();  // A new cluster is how an operator keeps the lost writes.
  TRUSS_ASSIGN(const auto plan, waltool::plan_remember(evidence, waltool::judge(evidence), bump));
  // The plan ignores a member's refusal, but that refusal can show that the WAL lacks its end.
  TRUSS_ASSIGN(const std::string loss,
               waltool::check_corrupt_end(directory.evidence(), plan.last, options.discard_lost));
  if (options.v2_phase.empty())
    TRUSS_TRY(waltool::check_no_v2_keys(session.files, evidence, plan.last));
  TRUSS_ASSIGN(const std::string content, waltool::content_id(session.files, evidence));
  TRUSS_ASSIGN(
      const NewCluster cluster,
      cluster_of(options, cluster::recovery_token(options.token, {content, std::to_string(bump)})));

  if (!loss.empty()) warn(console, {loss});
  if (options.dry_run) {
    TRUSS_TRY(waltool::check_writable(
        {where.wal, parent_path(where.wal), where.member, where.snap, where.db}, evidence));
    TRUSS_TRY(waltool::check_remember(session.services(), evidence, cluster));
    print(session, console, cluster, plan, false, waltool::remember_steps(evidence, plan, cluster));
    return tool::kFine;
  }
  const auto steps = waltool::remember(session.services(), evidence, plan, cluster);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  print(session, console, cluster, plan, true, *steps);
  return tool::kFine;
}

}  // namespace

void add_remember(tool::Command& root, Session& session) {
  auto options = std::make_shared<RememberOptions>();
  tool::Command& command =
      root.command("reset-members",
                   "start a new cluster from a stopped member's data, to recover from quorum loss");
  command
      .describe(
          "Use this command when a cluster has permanently lost its quorum. Choose the directory "
          "that walctl "
          "survey ranks first, and copy it to each machine of the new cluster. Run reset-members "
          "on "
          "every copy "
          "with the same --initial-cluster and that machine's --name, then start all the members. "
          "All keys "
          "and "
          "all WAL entries are kept, including uncommitted entries.")
      .describe(
          "The cluster ID and all member IDs change, so members of the old cluster cannot join the "
          "new one. Only copies of the same directory get the same cluster ID. Members created "
          "from different directories reject each other. If that happens, start only one member, "
          "and add the others with empty data directories by using etcdctl member add.")
      .describe(
          "The command raises the revision and marks all earlier revisions as compacted, so that "
          "clients reload their data. That needs disk space for a copy of the database.")
      .describe(
          "The old WAL is kept next to the new one. Until a member starts, you can revert the "
          "change with "
          "--undo and the file member/remember.undo. If the command crashes partway through, the "
          "member "
          "cannot start until you run --undo.")
      .argument("DIR", "data directory of a stopped member", &options->dir, tool::Hint::kFolder)
      .option("--initial-cluster", "NAME=URL,...",
              "names and peer URLs of all members of the new cluster", &options->members)
      .option("--name", "NAME",
              "name of the member that will use this data directory; required if --initial-cluster "
              "lists "
              "more than one member",
              &options->name)
      .option("--cluster-token", "TEXT",
              "token used to generate the IDs of the new cluster and its members; use the same "
              "token for every member",
              &options->token);
  waltool::add_revision_options(command, options->revisions);
  add_v2_option(command, &options->v2_phase);
  command
      .flag("--discard-lost",
            "give up the entries that the directory is known to lack, such as those in a corrupt "
            "end of the WAL; this may lose acknowledged writes",
            &options->discard_lost)
      .option("--undo", "FILE",
              "revert the membership change made by an earlier `walctl reset-members`; FILE is the "
              "member/remember.undo file in the data directory",
              &options->undo, tool::Hint::kFile)
      .flag("-n,--dry-run",
            "print the steps of the membership change without changing any file; cannot "
            "be combined with --undo",
            &options->dry_run)
      .comma_list("--initial-cluster")
      .ignores_with(
          "--initial-cluster,--name,--initial-cluster-token,--bump-revision,--mark-compacted,"
          "--keep-revisions,--v2-deprecation,--discard-lost",
          "--undo")
      .example("Recover as a single-member cluster:",
               "walctl reset-members --initial-cluster s1=http://10.0.0.1:2380 /var/lib/etcd/s1")
      .example("Make this copy the second of three members:",
               "walctl reset-members --initial-cluster "
               "s1=http://a:2380,s2=http://b:2380,s3=http://c:2380 "
               "--name s2 /var/lib/etcd/s2")
      .example("Undo the change before any member has started:",
               "walctl reset-members --undo /var/lib/etcd/s1/member/remember.undo /var/lib/etcd/s1")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return remember(session, *options, console); });
      });
}

}  // namespace truss::walctl
