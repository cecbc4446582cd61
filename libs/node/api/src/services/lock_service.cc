#include "services/lock_service.h"

#include "services/waiting_call.h"
#include "truss/proto/lock.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

class LockCall final : public WaitingCall {
 public:
  LockCall(const Context& context, const MethodTable& methods, const CallInfo& info,
           std::shared_ptr<StreamPort> port, WaitingCalls& all)
      : WaitingCall(context, methods, info, std::move(port), all, "mutex: session is expired") {}

 private:
  void begin(ByteView request) override {
    const auto r = parse<v3lockpb::LockRequest>(request);
    queue_up(r.name(), r.lease(), std::nullopt);
  }

  SharedBytes response(const Place& place, const pb::ResponseHeader& header) const override {
    v3lockpb::LockResponse locked;
    *locked.mutable_header() = header;
    locked.set_key(place.key);
    return serialize(locked);
  }
};

}  // namespace

void LockService::register_methods(MethodTable& table) {
  table.add_waiting("/v3lockpb.Lock/Lock", [this, &table](const CallInfo& info,
                                                          std::shared_ptr<StreamPort> port) {
    return std::make_shared<LockCall>(context_, table, info, std::move(port), waiting_);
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
