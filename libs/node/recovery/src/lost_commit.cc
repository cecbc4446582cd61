#include "truss/recovery/lost_commit.h"

#include "truss/common/file_writes.h"

namespace truss::recovery {
namespace {

constexpr std::uint64_t kMaxLostCommitBytes = 1 << 20;

}  // namespace

void record_lost_commit(const Services& env, const DataDir& dir, const LostCommit& proof) {
  if (const Result<> saved = replace_file(env.files, dir.lost_commit(), proof.encode()); !saved) {
    env.logger.warn("failed to write the marker file of lost writes",
                    {{"error", saved.error().message}});
  }
}

void notify_peers(const LostCommit& proof, const Settings& config, PeerRpcService& peer_rpc) {
  const Duration timeout = std::chrono::seconds(1) + config.election_timeout;
  for (const Member& peer : proof.peers) (void)peer_rpc.ask(peer, proof.report(), timeout);
}

std::optional<LostCommit> load_lost_commit(FileSystem& files, const DataDir& dir) {
  if (!exists(files, dir.lost_commit())) return std::nullopt;
  const std::string bytes = read_file(files, dir.lost_commit(), kMaxLostCommitBytes).value_or("");
  return LostCommit::decode(bytes).value_or(LostCommit());
}

Result<> clear_lost_commit(FileSystem& files, const DataDir& dir) {
  if (!exists(files, dir.lost_commit())) return {};
  TRUSS_TRY(files.remove(dir.lost_commit()));
  return files.sync_dir(dir.member);
}

bool applies_to(const LostCommit& proof, const Result<OpenPlan>& opening) {
  if (!opening || opening->wal_in_doubt || proof.member == raft::kNoNode) return true;
  const bool has_new_ids = opening->identity.node_id != proof.member &&
                           opening->identity.cluster_id != proof.cluster.value();
  const bool is_restored = opening->log && opening->start().term == kBootstrapTerm &&
                           opening->log->hard_state.term <= kBootstrapTerm;
  return !has_new_ids && !is_restored;
}

std::string lost_commit_advice(const LostCommit& proof, const DataDir& dir) {
  const std::string evidence = proof.leader == raft::kNoNode
                                   ? ""
                                   : " (leader " + id_text(proof.leader) + " of term " +
                                         std::to_string(proof.leader_term.value()) +
                                         " lacks the committed entry " +
                                         std::to_string(proof.conflict.value()) + ")";
  return dir.lost_commit() + ": the cluster has lost writes that this member had committed" +
         evidence +
         ", or one side has the data of an earlier cluster; this directory may be the only copy of "
         "those writes, so the member neither serves nor repairs it; if the cluster now has no "
         "quorum, stop the member with the outdated data, delete this file, and start this member "
         "again; otherwise compare this directory with the cluster's data (see "
         "docs/guides/lost-writes.md)";
}

std::string not_restored_advice(const std::string& peer, const Settings& config) {
  return peer + " was restored from a backup, but " + config.data_dir +
         " holds the data from before the restore; move the directory aside and keep it; then "
         "restore the same backup there, or start this member with --rejoin";
}

}  // namespace truss::recovery
