#include "truss/replica/node.h"

#include <exception>
#include <future>
#include <utility>

#include "node/directory.h"
#include "node/node_loop.h"
#include "truss/common/check.h"
#include "truss/common/forks.h"

namespace truss::replica {
namespace {

/// The environment of a real process.
struct System {
  explicit System(const NodeOptions& options)
      : own_logger(options.logger ? nullptr : make_json_logger(LogLevel::kWarn, {"stderr"})),
        logger(options.logger ? *options.logger : *own_logger) {}

  Environment environment() { return {posix, process, runtime, random, logger}; }

  const std::unique_ptr<Logger> own_logger;
  Logger& logger;
  PosixFileSystem posix;
  SystemProcess process;
  SeededRandom random{entropy64()};
  ThreadRuntime runtime;
};

Done<std::string> without_value(Done<> done) {
  if (!done) return nullptr;
  return [done = std::move(done)](Result<std::string> result) mutable {
    done(result ? Result<>() : Unexpected(std::move(result).error()));
  };
}

/// Runs `start(done)`, and waits for its result.
template <class T, class Start>
Result<T> wait_for(Start start) {
  std::promise<Result<T>> promise;
  std::future<Result<T>> future = promise.get_future();
  start(Done<T>([promise = std::move(promise)](Result<T> result) mutable {
    promise.set_value(std::move(result));
  }));
  return future.get();
}

}  // namespace

struct Node::Impl {
  explicit Impl(const NodeOptions& options) : system(options) {}

  Result<> open(NodeOptions options, StateMachine& state) {
    TRUSS_ASSIGN(NodeRecord record, read_node_record(system.posix, options.dir));
    TRUSS_ASSIGN(const raft::Index durable_index, state.durable_index());
    node.emplace(system.environment(), std::move(options), std::move(record));
    loop.emplace(*node, state, durable_index);
    return loop->open();
  }

  bool is_on_own_thread() const {
    return node->apply_executor->is_current() || node->callbacks->is_current() ||
           node->snapshot_executor->is_current() || node->raft_executor->is_current();
  }

  /// The blocking form of a call.
  template <class T, class Start>
  Result<T> block(Start start) const {
    if (!is_on_own_thread() && !is_fork_of(process)) return wait_for<T>(std::move(start));
    return fail(Code::kFailedPrecondition,
                "a blocking call of a node would never return in its callbacks, in its state "
                "machine or in a forked child; use the form with a callback");
  }

  void change(ChangeRequest::Kind kind, const Member& member, Done<> done, Duration timeout) {
    node->request_change({kind, {member.id, member.url, member.learner}},
                         without_value(std::move(done)), timeout);
  }

  const pid_t process = ::getpid();
  System system;
  std::optional<NodeContext> node;
  std::optional<NodeLoop> loop;
};

Result<> Node::create(const NodeOptions& options, raft::NodeId self,
                      const std::vector<Member>& members) {
  return create_directory(System(options).environment(), options, self, members);
}

Result<> Node::join(const NodeOptions& options, const Member& self, const std::string& peer_url) {
  return create_joining_directory(System(options).environment(), options, self, peer_url);
}

Result<> Node::reset_members(const NodeOptions& options, const std::string& url) {
  return reset_directory(System(options).environment(), options, url);
}

Result<std::unique_ptr<Node>> Node::open(NodeOptions options, StateMachine& state) {
  TRUSS_TRY(check_options(options));
  auto impl = std::make_unique<Impl>(options);
  TRUSS_TRY(impl->open(std::move(options), state));
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

/// Callbacks may still call this object, so they end before `impl_` does.
Node::~Node() {
  if (is_fork_of(impl_->process)) {
    abandon(std::move(impl_));
    return;
  }
  TRUSS_CHECK(!impl_->is_on_own_thread(),
              "a replica::Node must not be destroyed in its callbacks or its state machine");
  impl_->loop->hold_proposals();
  if (const NodeStatus now = status(); now.leader == now.id)
    (void)transfer_leadership(raft::kNoNode, impl_->node->options.election_timeout);
  impl_->loop->shut_down();
}

void Node::propose(ByteView command, Done<std::string> done, Duration timeout) {
  NodeContext& node = *impl_->node;
  if (command.size() <= kMaxCommandBytes) return node.propose(command, std::move(done), timeout);
  node.proposals.refuse(std::move(done), {Code::kInvalidArgument,
                                          "the command has " + std::to_string(command.size()) +
                                              " bytes, but the limit is 8 MiB; split it"});
}

Result<std::string> Node::propose(ByteView command, Duration timeout) {
  return impl_->block<std::string>(
      [&](Done<std::string> done) { propose(command, std::move(done), timeout); });
}

void Node::read(Done<> done, Duration timeout) {
  impl_->node->read(without_value(std::move(done)), timeout);
}

Result<> Node::run_query(const std::function<void()>& query, Duration timeout) {
  std::exception_ptr thrown;
  Result<> result = impl_->block<void>([&](Done<> done) {
    read(
        [&query, &thrown, done = std::move(done)](Result<> confirmed) mutable {
          try {
            if (confirmed) query();
          } catch (...) {
            thrown = std::current_exception();
          }
          done(std::move(confirmed));
        },
        timeout);
  });
  if (thrown) std::rethrow_exception(thrown);
  return result;
}

void Node::add_member(const Member& member, Done<> done, Duration timeout) {
  Result<> valid = check_member(impl_->node->options, member);
  if (valid) return impl_->change(ChangeRequest::Kind::kAdd, member, std::move(done), timeout);
  impl_->node->changes.refuse(without_value(std::move(done)), std::move(valid).error());
}

Result<> Node::add_member(const Member& member, Duration timeout) {
  return impl_->block<void>([&](Done<> done) { add_member(member, std::move(done), timeout); });
}

void Node::remove_member(raft::NodeId id, Done<> done, Duration timeout) {
  impl_->change(ChangeRequest::Kind::kRemove, {id}, std::move(done), timeout);
}

Result<> Node::remove_member(raft::NodeId id, Duration timeout) {
  return impl_->block<void>([&](Done<> done) { remove_member(id, std::move(done), timeout); });
}

void Node::transfer_leadership(raft::NodeId to, Done<> done, Duration timeout) {
  impl_->change(ChangeRequest::Kind::kTransfer, {to}, std::move(done), timeout);
}

Result<> Node::transfer_leadership(raft::NodeId to, Duration timeout) {
  return impl_->block<void>(
      [&](Done<> done) { transfer_leadership(to, std::move(done), timeout); });
}

NodeStatus Node::status() const { return impl_->loop->status(); }

}  // namespace truss::replica
