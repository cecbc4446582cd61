#pragma once

#include "truss/apply/log_request.h"
#include "truss/apply/membership.h"

namespace truss::apply {

/// A decoded entry that adds, promotes, updates or removes a member.
struct MemberChange {
  raft::ConfChange change;
  cluster::MemberContext context;
};

/// Errors: kCorruption, or the error from parsing the member's JSON.
Result<MemberChange> decode_member_change(const raft::Entry& entry);

/// Applies the entries about members and versions, for a running member and for the offline tools.
/// Replayed entries, which the database already has, change only the membership in memory.
/// Thread: the one that applies entries.
class MembershipApplier {
 public:
  MembershipApplier(Membership& membership, mvcc::Backend& backend, CompatLevel level)
      : membership_(membership), backend_(backend), level_(level) {}

  /// Whether changes are written to the database.
  bool attached() const { return attached_; }
  /// Starts writing changes to the database, and corrects the membership and versions stored there.
  /// Call it before the first entry that the database lacks. The result and the errors are those of
  /// Membership::attach().
  Result<std::vector<raft::NodeId>> attach();
  /// Call it when the database has been replaced.
  void detach() { attached_ = false; }

  /// Errors: those of Membership::check(). Every member then rejects the change.
  Result<> apply(const MemberChange& entry);
  /// Whether the request is for this class. All other requests are for the Applier.
  static bool handles(const LogRequest& request);
  /// Applies such a request. `fresh` says that the database lacks its entry. Returns whether the
  /// stored cluster version was lowered.
  bool apply(const LogRequest& request, bool fresh);

 private:
  bool set_version(const std::string& version);
  void store_versions();

  Membership& membership_;
  mvcc::Backend& backend_;
  const CompatLevel level_;
  bool attached_ = false;
};

}  // namespace truss::apply
