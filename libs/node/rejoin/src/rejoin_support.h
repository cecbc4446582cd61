#pragma once

#include <chrono>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/await.h"
#include "truss/recovery/peer_poll.h"
#include "truss/rejoin/rejoin.h"

/// The timeouts and helpers that several steps of Rejoin use.
namespace truss::rejoin {

inline constexpr Duration kRejoinQueryTimeout = std::chrono::seconds(3);
inline constexpr Duration kRejoinPause = std::chrono::seconds(1);
inline constexpr Duration kRejoinTimeout = std::chrono::minutes(1);

/// Returns the ID that a cluster gets when it is bootstrapped with this configuration.
cluster::ClusterId bootstrap_cluster_id(const server::Config& config);

/// Sends a query to each URL concurrently, and returns the results in the order of `urls`. A result
/// that is `decisive` ends the wait for the others.
template <class T>
std::vector<Result<T>> query_all(Executor& executor, const std::vector<std::string>& urls,
                                 typename recovery::PeerPoll<T>::Question query,
                                 typename recovery::PeerPoll<T>::Decisive decisive) {
  std::promise<std::vector<Result<T>>> promise;
  auto future = promise.get_future();
  recovery::PeerPoll<T>::begin(
      recovery::one_target_per_url(urls), std::move(query),
      [done = std::move(promise)](auto all) mutable { done.set_value(std::move(all)); },
      std::move(decisive));
  return await(executor, std::move(future));
}

inline Unexpected refuse(std::string why) {
  return fail(Code::kFailedPrecondition, std::move(why));
}

}  // namespace truss::rejoin
