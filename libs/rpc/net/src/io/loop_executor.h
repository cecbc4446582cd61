#pragma once

#include <asio/basic_waitable_timer.hpp>
#include <asio/execution/blocking.hpp>
#include <asio/execution/context.hpp>
#include <asio/io_context.hpp>

#include "truss/net/io_thread.h"

namespace truss::net {

/// The Asio executor of an event loop. Like a strand, it runs completion handlers one at a time,
/// and never concurrently with the loop's tasks. Handlers that are ready together share a turn.
///
/// A handler must not own its loop, even indirectly, because the loop owns its pending handlers.
///
/// Thread: any.
class LoopExecutor {
 public:
  explicit LoopExecutor(IoThread::Impl& loop) noexcept : loop_(&loop) {}

  void execute(Task handler) const;
  asio::io_context& query(asio::execution::context_t) const noexcept;
  static constexpr asio::execution::blocking_t query(asio::execution::blocking_t) noexcept {
    return asio::execution::blocking_t::never;
  }
  LoopExecutor require(asio::execution::blocking_t::never_t) const noexcept { return *this; }
  bool operator==(const LoopExecutor&) const noexcept = default;

 private:
  IoThread::Impl* loop_;
};

using LoopTimer =
    asio::basic_waitable_timer<MonoTime::clock, asio::wait_traits<MonoTime::clock>, LoopExecutor>;

}  // namespace truss::net
