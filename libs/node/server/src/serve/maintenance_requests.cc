#include "serve/maintenance_requests.h"

#include <future>

#include "requests/once_callback.h"
#include "snapshots/snapshot_reader.h"
#include "truss/common/await.h"

namespace truss::server {

void MaintenanceRequests::raft_status(RaftCallback done) {
  p_.raft.run([this, done = std::move(done)]() mutable { done(p_.raft.node().status()); });
}

void MaintenanceRequests::defragment(DoneCallback done) {
  // std::function must be copyable, but the callback is not.
  auto shared = std::make_shared<OnceCallback<void>>(std::move(done));
  const MonoTime latest = member_.clock().now() + std::chrono::seconds(1);
  p_.backend_executor.post([this, shared, latest] {
    begin_defragmentation(latest, [shared](Result<> result) { (*shared)(std::move(result)); });
  });
}

void MaintenanceRequests::begin_defragmentation(MonoTime latest,
                                                std::function<void(Result<>)> done) {
  // Operators compact just before they defragment, and the copy should omit what that removes.
  const MonoTime now = member_.clock().now();
  if (p_.store.compacting() && now < latest) {
    p_.backend_executor.post_at(now + std::chrono::milliseconds(10),
                                [this, latest, done] { begin_defragmentation(latest, done); });
    return;
  }
  const auto& free_bytes = member_.env.free_bytes;
  const auto available = free_bytes ? free_bytes(member_.dir.snap) : std::nullopt;
  const std::uint64_t needed = 2 * p_.backend.in_use_bytes() + 4 * member_.config.wal_segment_bytes;
  const bool has_space =
      available.value_or(needed) >= needed && !member_.status.disk_low && !member_.status.disk_full;
  has_space ? p_.backend.rewrite(std::move(done)) : p_.backend.defragment(std::move(done));
}

void MaintenanceRequests::hash(HashCallback done) {
  p_.backend.commit([this, done = std::move(done)]() mutable {
    p_.executor.post(
        [this, done = std::move(done)]() mutable { done(p_.backend.hash(member_.level)); });
  });
}

void MaintenanceRequests::hash_kv(std::int64_t revision, HashKvCallback done) {
  p_.executor.post(
      [this, revision, done = std::move(done)]() mutable { done(p_.store.hash_kv(revision)); });
}

Result<std::unique_ptr<SnapshotReader>> MaintenanceRequests::open_snapshot() {
  std::promise<Result<std::unique_ptr<SnapshotReader>>> opened;
  auto future = opened.get_future();
  p_.backend.commit([this, opened = std::move(opened)]() mutable {
    opened.set_value(FileSnapshotReader::open(p_.backend));
  });
  return await(p_.backend_executor, std::move(future));
}

}  // namespace truss::server
