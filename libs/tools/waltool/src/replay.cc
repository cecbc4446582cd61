#include "replay.h"

#include <set>

#include "request.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/txn.h"
#include "truss/schema/records.h"

namespace truss::waltool {
namespace {

// The TTL, in seconds, for a lease whose record was lost. It gives the owner time to reconnect.
constexpr std::int64_t kLostTtl = 24 * 60 * 60;

}  // namespace

struct Replay::Impl {
  ThreadRuntime runtime;
  SystemProcess process;
  NullLogger logger;
  std::unique_ptr<Executor> backend_executor = runtime.make_executor("backend");
  std::unique_ptr<Executor> background = runtime.make_executor("background");
  std::unique_ptr<mvcc::Backend> backend;
  std::unique_ptr<lease::Lessor> lessor;
  std::unique_ptr<mvcc::Store> store;
  std::set<raft::NodeId> without_space;  ///< the members with a NOSPACE alarm

  ~Impl() { close(); }

  void close() {
    if (backend) backend->close();
    background->stop();
    backend_executor->stop();
    store.reset();
    lessor.reset();
    backend.reset();
  }

  Result<> open(FileSystem& fs, const std::string& db, const ReplayPreconditions& before) {
    mvcc::BackendOptions options;
    options.path = db;
    TRUSS_ASSIGN(backend, mvcc::Backend::open(fs, *backend_executor, runtime.clock(), process,
                                              logger, options));
    TRUSS_ASSIGN(store, mvcc::Store::open(*backend, *background, runtime.clock(), logger, {}));
    lessor = std::make_unique<lease::Lessor>(*backend, runtime.clock(), lease::LessorOptions{});
    TRUSS_TRY(lessor->restore());
    for (const std::int64_t id : before.leases)
      if (!lessor->contains(lease::LeaseId{id})) (void)lessor->grant(lease::LeaseId{id}, kLostTtl);
    store->set_lease_links(lessor.get());
    if (!before.keeps_alarms) return {};
    return backend->for_each(schema::BucketId::kAlarm, [this](ByteView key, ByteView) {
      const auto alarm = schema::decode_alarm(key);
      if (alarm && alarm->type == schema::AlarmType::kNoSpace)
        without_space.insert(raft::NodeId(alarm->member_id));
      return Result<>();
    });
  }

  /// Drops every error except corruption. A rejected request changed nothing when the member
  /// applied it, and changes nothing during replay.
  template <class T>
  static Result<> corruption_only(const Result<T>& done) {
    if (done || done.error().code != Code::kCorruption) return {};
    return Unexpected(done.error());
  }

  Result<> run(const auto& /*other*/) { return {}; }
  Result<> run(const mvcc::PutRequest& request) {
    return without_space.empty() ? corruption_only(mvcc::apply_put(*store, request)) : Result<>();
  }
  Result<> run(const mvcc::DeleteRangeRequest& request) {
    return corruption_only(mvcc::apply_delete_range(*store, request));
  }
  Result<> run(const mvcc::TxnRequest& request) {
    if (!without_space.empty() && mvcc::txn_cost(request, false) > 0) return {};
    return corruption_only(mvcc::apply_txn(*store, request));
  }
  Result<> run(const server::CompactionRequest& request) {
    return corruption_only(store->compact(request.revision));
  }
  Result<> run(const server::LeaseGrantRequest& request) {
    if (!without_space.empty()) return {};
    return corruption_only(lessor->grant(lease::LeaseId{request.id}, request.ttl_seconds));
  }
  Result<> run(const server::LeaseRevokeRequest& request) {
    return corruption_only(lessor->revoke(lease::LeaseId{request.id}, *store));
  }
  Result<> run(const server::AlarmRequest& change) {
    if (change.alarm.alarm != server::AlarmType::kNoSpace) return {};
    if (change.action == server::AlarmAction::kActivate) without_space.insert(change.alarm.member);
    if (change.action == server::AlarmAction::kDeactivate) without_space.erase(change.alarm.member);
    return {};
  }
};

Replay::Replay(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Replay::Replay(Replay&&) noexcept = default;
Replay::~Replay() = default;

Result<Replay> Replay::begin(FileSystem& fs, const std::string& db,
                             const ReplayPreconditions& before) {
  auto impl = std::make_unique<Impl>();
  TRUSS_TRY(impl->open(fs, db, before));
  return Replay(std::move(impl));
}

Result<> Replay::apply(const LogEntry& entry) {
  impl_->backend->wait_for_room();
  const mvcc::Backend::Hold hold(*impl_->backend);
  impl_->backend->set_consistent_index(entry.index.value(), entry.term.value());
  if (entry.type != raft::EntryType::kNormal) return {};
  const LoggedRequest request = decode_request(entry.data);
  return std::visit([&](const auto& one) { return impl_->run(one); }, request);
}

void Replay::finish() { impl_->close(); }

}  // namespace truss::waltool
