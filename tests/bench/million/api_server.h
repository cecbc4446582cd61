#pragma once

#include "objects.h"

namespace truss::million {

/// Simulates a Kubernetes API server, which watches all leases with prev_kv. If the watch is
/// interrupted, it resumes on the next member. Thread: the network thread.
class ApiServer final : public net::ClientStreamHandler,
                        public std::enable_shared_from_this<ApiServer> {
 public:
  /// `listed` holds the mod_revision of every lease as of `revision`.
  ApiServer(FailoverChannel connection, Executor& thread, Clock& clock, Revisions listed,
            std::uint64_t revision)
      : connection_(std::move(connection)),
        thread_(thread),
        clock_(clock),
        cache_(std::move(listed)),
        revision_(revision) {}

  void watch();
  const Revisions& cache() const { return cache_; }
  /// Returns the number of events whose prev_kv was not the last value that this watcher had seen.
  std::uint64_t gaps() const { return gaps_; }

 private:
  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata& trailers) override;

  FailoverChannel connection_;
  Executor& thread_;
  Clock& clock_;
  net::ClientStream stream_;
  Revisions cache_;
  std::uint64_t revision_;
  std::uint64_t gaps_ = 0;
};

}  // namespace truss::million
