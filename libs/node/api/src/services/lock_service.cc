#include "services/lock_service.h"

#include "services/recipe_keys.h"
#include "services/waiting_call.h"
#include "truss/proto/lock.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

class LockCall final : public WaitingCall {
 public:
  LockCall(const Context& context, const MethodTable& methods, const CallInfo& info,
           std::shared_ptr<StreamPort> port)
      : WaitingCall(context, methods, info, std::move(port)) {}

 private:
  void begin(ByteView request) override {
    const auto r = parse<v3lockpb::LockRequest>(request);
    name_ = r.name();
    with_lease(r.lease(), [this](std::int64_t lease) { queue_up(lease); });
  }

  void queue_up(std::int64_t lease) {
    const std::string key = session_key(name_, lease);
    pb::TxnRequest txn;
    *txn.add_compare() = created_at(key, 0);
    *txn.add_success() = put(key, "", lease);
    *txn.add_success()->mutable_request_range() = oldest_key(name_);
    *txn.add_failure() = get(key);
    *txn.add_failure()->mutable_request_range() = oldest_key(name_);
    // Handle the response even if the client has left, because the key must then be deleted.
    ask<pb::TxnResponse>(
        "/etcdserverpb.KV/Txn", txn,
        [this, key](const pb::TxnResponse& response) { queued(key, response); }, true);
  }

  void queued(const std::string& key, const pb::TxnResponse& response) {
    key_ = key;
    if (over()) return response.succeeded() ? withdraw() : void();
    const std::int64_t made = response.succeeded()
                                  ? response.header().revision()
                                  : response.responses(0).response_range().kvs(0).create_revision();
    const auto& oldest = response.responses(1).response_range().kvs();
    if (oldest.empty() || oldest[0].create_revision() == made) return locked(response.header());
    wait_in_line(name_, made - 1);
  }

  /// Checks that the key still exists. If the lease expired during the wait, another client may
  /// hold the lock.
  void first() override {
    pb::RangeRequest own;
    own.set_key(key_);
    ask<pb::RangeResponse>("/etcdserverpb.KV/Range", own, [this](const pb::RangeResponse& found) {
      if (!found.kvs().empty()) return locked(found.header());
      refuse({Code::kUnknown, "mutex: session is expired"});
    });
  }

  void locked(const pb::ResponseHeader& header) {
    v3lockpb::LockResponse response;
    *response.mutable_header() = header;
    response.set_key(key_);
    answer(response);
  }

  void withdraw() override {
    if (key_.empty()) return;
    pb::DeleteRangeRequest own;
    own.set_key(std::exchange(key_, {}));
    ask<pb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", own,
                                 [](const pb::DeleteRangeResponse&) {});
  }

  std::string name_;
  std::string key_;  ///< this call's key, once it is in the queue
};

}  // namespace

void LockService::register_methods(MethodTable& table) {
  table.add_waiting("/v3lockpb.Lock/Lock",
                    [this, &table](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                      return std::make_shared<LockCall>(context_, table, info, std::move(port));
                    });
  table.add_unary("/v3lockpb.Lock/Unlock",
                  [this, &table](const CallInfo& info, SharedBytes request, Done done) {
                    pb::DeleteRangeRequest key;
                    key.set_key(parse<v3lockpb::UnlockRequest>(request.view()).key());
                    LocalCalls(context_, table, info)
                        .call<pb::DeleteRangeResponse>(
                            "/etcdserverpb.KV/DeleteRange", key,
                            [done = std::move(done)](Result<pb::DeleteRangeResponse> gone) mutable {
                              if (!gone) return done(Unexpected(std::move(gone).error()));
                              v3lockpb::UnlockResponse response;
                              *response.mutable_header() = gone->header();
                              done(serialize(response));
                            });
                  });
}

}  // namespace truss::api
