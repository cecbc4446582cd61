#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "discard_files.h"
#include "truss/peer/default_member.h"
#include "truss/peer/types.h"
#include "truss/snap/db_receiver.h"

namespace truss::peertool {

/// What stands behind our peer port: nobody. Versions and snapshots are answered, the rest refused.
/// Thread: any.
class LocalStub final : public peer::DefaultMember {
 public:
  /// Before the transport starts.
  void set(cluster::PeerVersions versions, std::vector<cluster::Member> members) {
    versions_ = std::move(versions);
    members_ = std::move(members);
  }

  cluster::PeerVersions versions() const override { return versions_; }
  std::vector<cluster::Member> members() const override { return members_; }
  Result<std::unique_ptr<snap::DbReceiver>> receive_db(std::optional<std::uint64_t>) override {
    return snap::DbReceiver::create(files_, "discarded");
  }
  void receive_snapshot(raft::Message, std::string, Done<void> done) override { done({}); }

 private:
  cluster::PeerVersions versions_;
  std::vector<cluster::Member> members_;
  DiscardFiles files_;
};

}  // namespace truss::peertool
