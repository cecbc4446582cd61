#include "peer_port.h"

#include <filesystem>
#include <system_error>

#include "truss/server/errors.h"

namespace truss::member {
namespace {

Unexpected not_there() { return fail(Code::kUnavailable, "the member is starting"); }

/// The texts of what lies below etcd's server, which peers look for in what they are told.
Error for_peer(Error error) {
  constexpr std::string_view kPrefix = "etcdserver: ";
  if (error == server::errors::member_not_found()) error.message = "membership: ID not found";
  if (error == server::errors::member_not_learner()) {
    error.message = "membership: can only promote a learner member";
  }
  if (error.message.starts_with("etcdserver: mvcc: ")) error.message.erase(0, kPrefix.size());
  return error;
}

/// A disk that is too small should show before the transfer, not at its end.
Result<> check_room(const std::string& dir, std::uint64_t size_bytes) {
  std::error_code unknown;
  const std::filesystem::space_info disk = std::filesystem::space(dir, unknown);
  if (unknown || disk.capacity == 0 || size_bytes <= disk.free) return {};
  return fail(Code::kResourceExhausted, dir + ": no space left on device for a database of " +
                                            std::to_string(size_bytes) + " bytes, " +
                                            std::to_string(disk.free) + " are free");
}

}  // namespace

cluster::PeerVersions PeerPort::versions() const {
  const server::Server* server = server_;
  if (server == nullptr) return {};
  server::Status status = server->status();
  cluster::PeerVersions versions{std::move(status.version), std::move(status.cluster_version), {}};
  if (server->level() >= server::CompatLevel::k36) {
    versions.storage = std::move(status.storage_version);
  }
  versions.disk_full = status.disk_space == server::DiskSpace::kFull;
  return versions;
}

std::vector<cluster::Member> PeerPort::members() const {
  const server::Server* server = server_;
  return server == nullptr ? std::vector<cluster::Member>() : *server->members();
}

bool PeerPort::is_removed(raft::NodeId id) const {
  const server::Server* server = server_;
  return server != nullptr && server->is_removed(id);
}

void PeerPort::renew_lease(std::int64_t id, Done<std::int64_t> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->lease_renew_for_peer(id, std::move(done));
}

void PeerPort::lease_time_to_live(std::int64_t id, bool keys, Done<cluster::PeerLease> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->lease_time_to_live_for_peer(
      id, keys, [done = std::move(done)](Result<lease::LeaseInfo> lease) mutable {
        done(std::move(lease).map([](lease::LeaseInfo l) {
          return cluster::PeerLease{static_cast<std::int64_t>(l.id), l.remaining_ttl, l.granted_ttl,
                                    std::move(l.keys)};
        }));
      });
}

void PeerPort::promote(raft::NodeId id, Done<std::vector<cluster::Member>> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->promote_member(
      id, [done = std::move(done)](Result<server::ApplyResponse> answer) mutable {
        if (!answer) return done(tl::unexpected(for_peer(answer.error())));
        const auto* changed = std::get_if<server::MembersResult>(&answer->result);
        done(changed != nullptr ? changed->members : std::vector<cluster::Member>());
      });
}

void PeerPort::hash_kv(std::int64_t revision, Done<cluster::PeerHashKv> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->hash_kv(revision, [done = std::move(done)](Result<mvcc::HashKv> hash) mutable {
    done(std::move(hash).map_error(for_peer).map([](const mvcc::HashKv& h) {
      return cluster::PeerHashKv{h.current_revision, h.hash, h.compact_revision, h.hash_revision};
    }));
  });
}

void PeerPort::slot_hashes(std::int64_t revision, Done<cluster::SlotHashes> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->slot_hashes(revision, std::move(done));
}

void PeerPort::slot_keys(cluster::SlotKeysRequest request, Done<cluster::SlotKeys> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->slot_keys(std::move(request), std::move(done));
}

void PeerPort::stored_records(cluster::StoredRecords request, Done<cluster::StoredRecords> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->stored_records(std::move(request), std::move(done));
}

void PeerPort::downgrade_enabled(Done<bool> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->downgrade_enabled(std::move(done));
}

Result<std::unique_ptr<snap::DbReceiver>> PeerPort::receive_db(
    std::optional<std::uint64_t> size_bytes) {
  if (size_bytes) TRUSS_TRY(check_room(snap_dir_, *size_bytes));
  TRUSS_ASSIGN(auto receiver, snap::DbReceiver::create(files_, snap_dir_, size_bytes));
  receiver->write_on(runtime_.make_executor("snapshot-in"));
  if (server::Server* server = server_; server != nullptr) {
    receiver->watch(server->watch_database());
  }
  return receiver;
}

void PeerPort::check_snapshot(const raft::Message& message, const std::string& path,
                              Done<void> done) {
  server::Server* server = server_;
  if (server == nullptr) return done(not_there());
  server->check_snapshot(message, path, std::move(done));
}

}  // namespace truss::member
