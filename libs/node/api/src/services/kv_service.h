#pragma once

#include "calls/context.h"
#include "calls/method.h"
#include "truss/server/permissions.h"

namespace truss::api {

/// etcdserverpb.KV. Source: server/etcdserver/api/v3rpc/key.go, server/etcdserver/v3_server.go.
class KvService {
 public:
  explicit KvService(Context& context) : context_(context) {}
  void register_methods(MethodTable& table);

 private:
  void range(const CallInfo& info, SharedBytes request, Done done);
  void put(const CallInfo& info, SharedBytes request, Done done);
  void delete_range(const CallInfo& info, SharedBytes request, Done done);
  void txn(const CallInfo& info, SharedBytes request, Done done);
  void compact(const CallInfo& info, SharedBytes request, Done done);

  bool strict_sort() const { return context_.level() >= server::CompatLevel::k36; }
  struct Wanted {
    bool serializable;
    bool takes_long;
  };
  /// Runs read(by, done) at once if it is serializable and short, else on the read executor (a long
  /// one on that for long work) after a read index, for who the caller is by then: users and roles
  /// may have changed meanwhile.
  template <class Read>
  void when_readable(Wanted wanted, const CallInfo& info, Done done, Read read);
  void read_range(const auth::AuthInfo& by, const mvcc::RangeRequest& range, Done& done);
  void read_txn(const auth::AuthInfo& by, const mvcc::TxnRequest& txn, Done& done);
  /// `txn` is decoded from `request`.
  void write_txn(const CallInfo& info, SharedBytes request, mvcc::TxnRequest txn, Done done);
  void propose_txn(const auth::AuthInfo& by, SharedBytes request, mvcc::TxnRequest txn, Done done);
  void propose(server::Op op, SharedBytes body, const auth::AuthInfo& by, Done done);
  /// What is asked of this member is judged as the latest release does, even while the log's
  /// entries have to be judged as an older one did.
  server::Permissions permissions() const {
    return {context_.server.auth_store(), context_.server.lessor(),
            server::Permissions::Rule::kStrict};
  }

  Context& context_;
};

/// Encodes what applying a proposal gave: the result's own message, or a bare header.
SharedBytes encode_applied(const Context& context, const server::ApplyResponse& applied);

}  // namespace truss::api
