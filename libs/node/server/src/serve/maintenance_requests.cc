#include "serve/maintenance_requests.h"

#include <future>

#include "requests/once_callback.h"
#include "snapshots/snapshot_reader.h"
#include "truss/common/await.h"

namespace truss::server {

void MaintenanceRequests::raft_status(RaftCallback done) {
  p_.raft.mailbox().run(
      [this, done = std::move(done)]() mutable { done(p_.raft.node().status()); });
}

void MaintenanceRequests::defragment(DoneCallback done) {
  // std::function must be copyable, but the callback is not.
  auto shared = std::make_shared<OnceCallback<void>>(std::move(done));
  defragmenter_.run([shared](Result<> result) { (*shared)(std::move(result)); });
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
    auto reader = FileSnapshotReader::open(p_.backend);
    if (reader) (*reader)->pace({*member_.io_budget, member_.clock(), member_.env.process});
    opened.set_value(std::move(reader));
  });
  return await(p_.backend_executor, std::move(future));
}

}  // namespace truss::server
