#include "services/health_service.h"

#include <utility>

#include "codec/proto_bytes.h"
#include "truss/proto/health.pb.h"

namespace truss::api {
namespace {

namespace health_pb = grpc::health::v1;
using Status = health_pb::HealthCheckResponse;

SharedBytes encode_status(Status::ServingStatus status) {
  Status response;
  response.set_status(status);
  return serialize(response);
}

Status::ServingStatus status_of(bool serving) {
  return serving ? Status::SERVING : Status::NOT_SERVING;
}

}  // namespace

/// One Health.Watch call. It sends every change of the serving status.
class HealthService::Watch final : public net::StreamHandler,
                                   public std::enable_shared_from_this<HealthService::Watch> {
 public:
  Watch(HealthService& owner, std::shared_ptr<StreamPort> port)
      : owner_(owner), port_(std::move(port)) {}
  void on_message(SharedBytes message) override {
    if (std::exchange(has_request_, true)) return;
    const auto r = parse<health_pb::HealthCheckRequest>(message.view());
    // Only the empty service name, which stands for the whole server, is known.
    if (!r.service().empty()) {
      port_->send(encode_status(Status::SERVICE_UNKNOWN));
    } else {
      owner_.add(shared_from_this());
    }
  }
  void tell(bool serving) { port_->send(encode_status(status_of(serving))); }

 private:
  HealthService& owner_;
  std::shared_ptr<StreamPort> port_;
  bool has_request_ = false;
};

void HealthService::add(const std::shared_ptr<Watch>& watch) {
  const std::lock_guard lock(mutex_);
  if (watches_.size() == watches_.capacity()) {
    std::erase_if(watches_, [](const auto& weak) { return weak.expired(); });
    watches_.reserve(2 * watches_.size());  // This keeps the time of a call constant on average.
  }
  watches_.push_back(watch);
  watch->tell(serving_ && !draining_);
}

bool HealthService::serving() {
  const std::lock_guard lock(mutex_);
  return serving_ && !draining_;
}

void HealthService::set_serving(bool serving) {
  const std::lock_guard lock(mutex_);
  serving_ = serving;
  tell_watchers();
}

void HealthService::set_draining(bool draining) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(draining_, draining) != draining) tell_watchers();
}

void HealthService::tell_watchers() {
  for (const auto& weak : watches_) {
    if (const auto watch = weak.lock()) watch->tell(serving_ && !draining_);
  }
}

void HealthService::register_methods(MethodTable& table) {
  table.add_unary("/grpc.health.v1.Health/Check",
                  [this](const CallInfo&, SharedBytes request, Done done) {
                    const auto r = parse<health_pb::HealthCheckRequest>(request.view());
                    if (!r.service().empty()) return done(fail(Code::kNotFound, "unknown service"));
                    done(encode_status(status_of(serving())));
                  });
  table.add_unary("/grpc.health.v1.Health/List", [this](const CallInfo&, SharedBytes, Done done) {
    health_pb::HealthListResponse response;
    (*response.mutable_statuses())[""].set_status(status_of(serving()));
    done(serialize(response));
  });
  table.add_stream("/grpc.health.v1.Health/Watch",
                   [this](const CallInfo&, std::shared_ptr<StreamPort> port) {
                     return std::make_shared<Watch>(*this, std::move(port));
                   });
}

}  // namespace truss::api
