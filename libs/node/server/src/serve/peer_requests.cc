#include "serve/peer_requests.h"

#include "truss/server/errors.h"

namespace truss::server {
namespace {

/// Rewrites an error to etcd's internal text, which peers match on and which differs from the
/// client-facing text.
Error to_peer_error(Error error) {
  constexpr std::string_view kPrefix = "etcdserver: ";
  if (error == errors::member_not_found()) error.message = "membership: ID not found";
  if (error == errors::member_not_learner())
    error.message = "membership: can only promote a learner member";
  if (error.message.starts_with("etcdserver: mvcc: ")) error.message.erase(0, kPrefix.size());
  return error;
}

/// Whether a WAL write and its sync have taken less than 2 ms on average. Only such a disk is fast
/// enough to wait for each block of a received database, bypassing the page cache.
bool has_low_disk_latency(const LiveStatus& status) {
  constexpr double kLowSeconds = 0.002;
  return status.wal_write_durations.sample().sum_seconds +
             status.wal_sync_durations.sample().sum_seconds <
         kLowSeconds * static_cast<double>(status.wal_syncs);
}

}  // namespace

PeerVersions PeerRequests::versions() const {
  Status status = p_.maintenance.status();
  PeerVersions out{std::move(status.version), std::move(status.cluster_version), {}};
  if (p_.member.level >= CompatLevel::k36) out.storage = std::move(status.storage_version);
  out.disk_full = status.disk_space == DiskSpace::kFull;
  out.condition = p_.member.health.condition();
  out.delay = p_.member.health.delay();
  return out;
}

void PeerRequests::lease_time_to_live(std::int64_t id, bool keys, Done<cluster::PeerLease> done) {
  p_.leases.time_to_live_for_peer(
      id, keys, [id, done = std::move(done)](Result<lease::LeaseInfo>&& l) mutable {
        if (!l) return done(Unexpected(l.error()));
        done(cluster::PeerLease{id, l->remaining_ttl, l->granted_ttl, std::move(l->keys)});
      });
}

void PeerRequests::promote(raft::NodeId id, Done<std::vector<Member>> done) {
  p_.cluster.promote(id, [done = std::move(done)](Result<ApplyResponse> answer) mutable {
    if (!answer) return done(Unexpected(to_peer_error(answer.error())));
    const auto* changed = std::get_if<MembersResult>(&answer->result);
    done(changed != nullptr ? changed->members : std::vector<Member>());
  });
}

void PeerRequests::hash_kv(std::int64_t revision, Done<PeerHashKv> done) {
  p_.maintenance.hash_kv(revision, [done = std::move(done)](Result<mvcc::HashKv> h) mutable {
    if (!h) return done(Unexpected(to_peer_error(h.error())));
    done(PeerHashKv{h->current_revision, h->hash, h->compact_revision, h->hash_revision});
  });
}

/// Checks the free space first, so that a transfer fails at its start and not at its end.
Result<std::unique_ptr<snap::DbReceiver>> PeerRequests::receive_db(
    std::optional<std::uint64_t> size_bytes) {
  const Environment& env = p_.member.env;
  const std::string& dir = p_.member.dir.snap;
  if (const auto room = env.free_bytes ? env.free_bytes(dir) : std::nullopt;
      room && size_bytes > room) {
    return fail(Code::kResourceExhausted, dir + ": no space left on device for a database of " +
                                              std::to_string(*size_bytes) + " bytes; only " +
                                              std::to_string(*room) + " bytes are free");
  }
  TRUSS_ASSIGN(auto receiver, snap::DbReceiver::create(env.files, dir, size_bytes));
  if (!has_low_disk_latency(p_.member.status)) TRUSS_TRY(receiver->use_page_cache());
  receiver->write_on(env.runtime.make_executor("snapshot-in"));
  receiver->watch(watch_database());
  return receiver;
}

}  // namespace truss::server
