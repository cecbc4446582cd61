#include "truss/extensions/lost_commit.h"

#include "truss/common/message.h"

namespace truss::extensions {
namespace {

constexpr std::size_t kMaxNotifiedPeers = 256;

constexpr auto kNotifiedPeerLayout = [](auto& peer, auto& field) {
  field(1, peer.id);
  field(2, peer.peer_urls);
};

constexpr auto kLostCommitLayout = [](auto& proof, auto& field) {
  field(1, proof.member);
  field(2, proof.cluster);
  field(3, proof.commit);
  field(4, proof.leader);
  field(5, proof.leader_term);
  field(6, proof.conflict);
  field(7, proof.peers, kNotifiedPeerLayout, kMaxNotifiedPeers);
};

}  // namespace

std::string LostCommit::encode() const { return encode_proto(*this, kLostCommitLayout); }

std::optional<LostCommit> LostCommit::decode(ByteView bytes) {
  auto proof = decode_proto<LostCommit>(bytes, kLostCommitLayout);
  if (!proof || proof->member == raft::kNoNode) return std::nullopt;
  return proof;
}

cluster::ExtensionRequest LostCommit::report() const {
  LostCommit sent = *this;
  sent.peers.clear();
  return {cluster, kLostCommitExtension, sent.encode()};
}

}  // namespace truss::extensions
