#pragma once

#include "objects.h"

namespace truss::million {

/// Watches all leases with their old values, and goes on at another member where it broke off.
/// Lives on: the net thread.
class ApiServer final : public net::ClientStreamHandler,
                        public std::enable_shared_from_this<ApiServer> {
 public:
  /// `listed`: the leases as they were at `revision`.
  ApiServer(Line line, Executor& thread, Clock& clock, Revisions listed, std::uint64_t revision)
      : line_(std::move(line)),
        thread_(thread),
        clock_(clock),
        cache_(std::move(listed)),
        revision_(revision) {}

  void watch();
  const Revisions& cache() const { return cache_; }
  /// Events whose old value was not the last one seen.
  std::uint64_t gaps() const { return gaps_; }

 private:
  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata& trailers) override;

  Line line_;
  Executor& thread_;
  Clock& clock_;
  net::ClientStream stream_;
  Revisions cache_;
  std::uint64_t revision_;
  std::uint64_t gaps_ = 0;
};

}  // namespace truss::million
