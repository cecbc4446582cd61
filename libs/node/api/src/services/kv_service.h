#pragma once

#include "admission/client_quota.h"
#include "calls/context.h"
#include "calls/method.h"
#include "truss/apply/permissions.h"
#include "truss/mvcc/cost.h"

namespace truss::api {

/// etcdserverpb.KV. Source: server/etcdserver/api/v3rpc/key.go, server/etcdserver/v3_server.go.
class KvService {
 public:
  /// A physical compaction holds its write admission until it has finished. This many of them fit
  /// into the smallest write budget, so one client's compactions never stall other writes.
  static constexpr std::size_t kMaxPhysicalCompactions = 8;

  explicit KvService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);

 private:
  void range(const CallInfo& info, SharedBytes request, Done done);
  void put(const CallInfo& info, SharedBytes request, Done done);
  void delete_range(const CallInfo& info, SharedBytes request, Done done);
  void txn(const CallInfo& info, SharedBytes request, Done done);
  /// Checks a transaction, and starts it as a read or a write.
  void start_txn(const CallInfo& info, SharedBytes request, Done done);
  void compact(const CallInfo& info, SharedBytes request, Done done);

  bool strict_sort() const { return context_.level() >= server::CompatLevel::k36; }
  struct ReadOptions {
    bool serializable;
    Duration cost = {};
    std::size_t request_bytes = 0;
  };
  /// The arguments of one attempt at a read.
  struct Attempt {
    const auth::AuthInfo& by;
    const server::Requester& client;
    CallCost* account;                           ///< may be null
    Duration cost;                               ///< the cost for which the read was admitted
    std::size_t connection;                      ///< see net::MemoryAccount::connection_of()
    net::MemoryAccount::Grant* grant = nullptr;  ///< set if the read has waited for memory
  };
  /// The result of one attempt at a read: the size of the response for which the read must wait, or
  /// nullopt if the read has responded.
  using Shortage = std::optional<std::size_t>;
  template <class Read>
  struct PendingRead;

  /// Runs read(attempt, done). A small serializable read runs immediately, unless it is likely to
  /// wait for the disk. Any other read waits for a read index if it is linearizable, and then for
  /// admission. If the read returns a Shortage, it runs again when it has been admitted for that
  /// size and there is memory.
  template <class Read>
  void when_readable(ReadOptions options, const CallInfo& info, Done done, Read read);
  template <class Read>
  void admit_read(std::unique_ptr<PendingRead<Read>> pending);
  /// Runs a read that has waited. The caller is identified again, because users and roles may have
  /// changed.
  template <class Read>
  void resume_read(std::unique_ptr<PendingRead<Read>> pending,
                   net::MemoryAccount::Grant* grant = nullptr);
  template <class Read>
  void retry_read(std::size_t bytes, std::unique_ptr<PendingRead<Read>> pending);
  Shortage read_range(const Attempt& attempt, const mvcc::RangeRequest& range, Done& done);
  /// `result` is that of a read that began at `start`.
  template <class Found>
  Shortage respond_range(const Attempt& attempt, MonoTime start, Result<Found> result, Done& done);
  Shortage read_txn(const Attempt& attempt, const mvcc::TxnRequest& txn, Done& done);
  /// Responds with `encode()`, which has `bytes`, and returns true, unless the read has to wait.
  bool respond(const Attempt& attempt, std::size_t bytes, absl::FunctionRef<SharedBytes()> encode,
               Done& done);
  /// Returns the grant that the read has waited for if that is large enough, or else a new one.
  std::optional<net::MemoryAccount::Grant> claim_for(const Attempt& attempt, std::size_t bytes);
  /// Calls write(info, done) when there is memory for the copies of a request of `bytes`.
  template <class Write>
  void when_writable(const CallInfo& info, std::size_t bytes, Done done, Write write);
  void admit_put(const CallInfo& info, SharedBytes request, const mvcc::Cost& cost, Done done);
  /// `txn` is decoded from `request`.
  void write_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn, Done done);
  /// Calls propose(info, done) when the connection may get a response of the size that `cost`
  /// predicts, and there is memory for the response to `txn`. A write cannot wait or be
  /// rejected after it is applied, so the size is estimated from the present state.
  template <class Propose>
  void if_response_fits(const CallInfo& info, const SharedBytes& request, mvcc::TxnRequest txn,
                        const mvcc::Cost& cost, Done done, Propose propose);
  void admit_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn, Done done);
  void propose_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn,
                   const mvcc::Cost& cost, Done done);
  void propose(server::Op op, SharedBytes body, const CallInfo& info, const mvcc::Cost& cost,
               Done done);
  /// Responds to a write. A large response is encoded outside the apply loop.
  void respond_applied(server::ApplyResponse applied, Duration encoding,
                       const server::Requester& client, CallCost* account, Done done);
  /// Requests to this member are authorized by the rules of the latest etcd release, even while
  /// raft entries must be authorized by the rules of an older one.
  server::Permissions permissions() const {
    return {context_.server.auth_store(), context_.server.lessor(),
            server::Permissions::Rule::kStrict};
  }

  Context& context_;
  ClientQuota physical_compactions_{kMaxPhysicalCompactions};
};

/// Encodes the result of an applied proposal as its response message, or as a header alone if it
/// has none.
SharedBytes encode_applied(const Context& context, const server::ApplyResponse& applied);

}  // namespace truss::api
