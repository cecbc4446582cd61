#pragma once

#include <functional>
#include <memory>

#include "state/this_member.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Serves an operator's request to defragment. When it succeeds, the data that earlier requests
/// have removed is neither in the database nor in a file that was derived from it.
/// Lives on: the backend executor; run() may be called from any thread.
class Defragmenter {
 public:
  using Done = std::function<void(Result<>)>;
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    mvcc::Backend& backend;
    mvcc::Store& store;
    std::function<void(Done)> discard_checkpoint;  ///< see CheckpointWriter::discard()
  };
  explicit Defragmenter(Dependencies dependencies) : p_(std::move(dependencies)) {}

  void run(Done done);

 private:
  using Flag = std::shared_ptr<std::atomic<bool>>;

  void await_removals(const Flag& removed, MonoTime start, Done done);
  bool has_space_for_copy() const;
  Result<> remove_received_databases() const;

  const Dependencies p_;
};

}  // namespace truss::server
