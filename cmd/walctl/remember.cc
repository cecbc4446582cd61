#include "truss/waltool/remember.h"

#include <algorithm>
#include <memory>
#include <ostream>

#include "session.h"
#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/member.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/url.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/values.h"

namespace truss::walctl {
namespace {

using waltool::NewCluster;

struct RememberOptions {
  std::string dir;
  std::string members;
  std::string name;
  std::string token;
  std::string undo;
  std::uint64_t bump_revision = 0;
  bool mark_compacted = false;
  bool dry_run = false;
};

/// What the new ids are made from: the same for copies of one directory, and for nothing else, so
/// that members made of different ones refuse each other.
std::string token_of(const std::string& given, const waltool::Evidence& evidence,
                     const waltool::RememberPlan& plan) {
  const wal::Identity& was = *evidence.identity;
  return (given.empty() ? "remembered" : given) + "-" + cluster::id_text(was.cluster_id) + "-" +
         cluster::id_text(was.node_id.value()) + "-" + std::to_string(plan.base.index.value()) +
         "-" + cluster::id_text(evidence.segments.back().end_crc) +
         (plan.bump_revision > 0 ? "+" + std::to_string(plan.bump_revision) : "");
}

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
  if (plan.bump_revision == 0)
    console.err << "walctl: " << cluster::revision_reuse_warning() << "\n";
  if (!session.json()) {
    print_steps(console, session.format(), steps);
    return;
  }
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().field("done", done);
  json.field("clusterId", cluster::id_text(cluster.id))
      .field("memberId", cluster::id_text(cluster.self.value()));
  json.key("members").begin_array();
  for (const cluster::Member& member : cluster.members) {
    json.begin_object().field("id", cluster::id_text(member.id.value())).field("name", member.name);
    json.key("peerURLs").begin_array();
    for (const std::string& url : member.peer_urls) json.value(url);
    json.end_array().end_object();
  }
  json.end_array().field("fromIndex", plan.base.index.value());
  json.field("lastIndex", plan.last.value()).field("term", plan.state.term.value());
  json.field("bumpRevision", plan.bump_revision).key("steps").begin_array();
  for (const std::string& step : steps) json.value(step);
  json.end_array().end_object();
  console.out << text << "\n";
}

Result<int> undo(Session& session, const RememberOptions& options, tool::Console& console) {
  if (options.dry_run) {
    return fail(Code::kInvalidArgument,
                "--undo cannot be combined with --dry-run; remove --dry-run to revert the change");
  }
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  const auto& env = session.environment;
  auto steps = waltool::undo_remember(session.files, env.names, env.process, where, options.undo);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  if (!session.json()) {
    print_steps(console, session.format(), *steps);
    return tool::kFine;
  }
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().field("done", true).key("steps").begin_array();
  for (const std::string& step : *steps) json.value(step);
  json.end_array().end_object();
  console.out << text << "\n";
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
  TRUSS_TRY(cluster::check_revision_bump(options.bump_revision, options.mark_compacted));
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(auto evidence, session.examine_for_edit(options.dir, console));
  evidence.lost_commit.clear();  // A new cluster is how an operator keeps the lost writes.
  TRUSS_ASSIGN(const auto plan,
               waltool::plan_remember(evidence, waltool::judge(evidence), options.bump_revision));
  TRUSS_ASSIGN(const NewCluster cluster,
               cluster_of(options, token_of(options.token, evidence, plan)));
  if (options.dry_run) {
    print(session, console, cluster, plan, false,
          waltool::remember_steps(where, evidence, plan, cluster));
    return tool::kFine;
  }
  const auto& env = session.environment;
  const auto steps =
      waltool::remember(session.files, env.names, env.process, where, evidence, plan, cluster);
  if (!steps) return Unexpected(session.with_holder(steps.error(), where));
  print(session, console, cluster, plan, true, *steps);
  return tool::kFine;
}

}  // namespace

void add_remember(tool::Command& root, Session& session) {
  auto options = std::make_shared<RememberOptions>();
  root.command("reset-members",
               "start a new cluster from a stopped member's data, to recover from quorum loss")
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
              &options->token)
      .option(
          "--bump-revision", "N",
          "raise the revision by N, so that new writes do not reuse the revisions of lost "
          "writes; use the same N for every member. Needs disk space for a copy of the database",
          &options->bump_revision)
      .flag("--mark-compacted",
            "mark all earlier revisions as compacted, so that watch clients reload their data; use "
            "together with --bump-revision",
            &options->mark_compacted)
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
          "--initial-cluster,--name,--initial-cluster-token,--bump-revision,--mark-compacted",
          "--undo")
      .example("Recover as a single-member cluster:",
               "walctl reset-members --initial-cluster s1=http://10.0.0.1:2380 /var/lib/etcd/s1 "
               "--bump-revision "
               "1000000000 --mark-compacted")
      .example("Make this copy the second of three members:",
               "walctl reset-members --initial-cluster "
               "s1=http://a:2380,s2=http://b:2380,s3=http://c:2380 "
               "--name s2 /var/lib/etcd/s2 --bump-revision 1000000000 --mark-compacted")
      .example("Undo the change before any member has started:",
               "walctl reset-members --undo /var/lib/etcd/s1/member/remember.undo /var/lib/etcd/s1")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] { return remember(session, *options, console); });
      });
}

}  // namespace truss::walctl
