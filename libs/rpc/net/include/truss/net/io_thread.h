#pragma once

#include <memory>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"

namespace truss {
class Turns;
}

namespace truss::net {

/// An Executor whose queue is an event loop, so that sockets and tasks never run concurrently.
/// Work runs in turns: a turn handles the socket events that are ready, then the queued tasks, and
/// then flushes every connection that has output, each with as few writes as possible.
///
/// While the loop is idle, a thread that dispatches a task can run that task inline. The thread
/// then also writes the task's output to the sockets, which never blocks. See
/// docs/internals/threads.md.
///
/// Thread: Executor's methods from any; the rest of libs/rpc/net reaches the loop through impl().
class IoThread final : public Executor {
 public:
  /// `name` shows in the thread list. The thread starts at once. With `turns`, the loop takes
  /// part in the inline execution of that runtime.
  IoThread(const std::string& name, Clock& clock, Turns* turns = nullptr);
  /// Like the constructor, but a lack of descriptors or threads does not end the process.
  /// Errors: kResourceExhausted.
  [[nodiscard]] static Result<std::unique_ptr<IoThread>> start(const std::string& name,
                                                               Clock& clock);
  ~IoThread() override;

  void post(Task task) override;
  void dispatch(Task task) override;
  TimerId post_at(MonoTime when, Task task) override;
  void cancel(TimerId id) override;
  bool is_current() const override;
  void stop() override;

  class Impl;
  Impl& impl() { return *impl_; }

 private:
  explicit IoThread(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::net
