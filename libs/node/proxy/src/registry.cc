#include "registry.h"

#include <utility>

#include "messages.h"
#include "truss/common/json_writer.h"
#include "truss/common/prefix_end.h"
#include "truss/common/text.h"
#include "truss/json/json.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr Duration kRetryDelay = std::chrono::seconds(1);

/// Encodes an entry in the format of etcd's naming packages.
std::string entry_text(const std::string& address, const std::string& name) {
  const std::string metadata = json_object([&](JsonWriter& json) { json.field("name", name); });
  return json_object([&](JsonWriter& json) {
    json.field("Op", 0).field("Addr", address).field("Metadata", metadata);
  });
}

Registry::Entry read_entry(const std::string& text) {
  const Json entry = Json::parse(text);
  const Json metadata = Json::parse(entry["Metadata"].text().value_or(""));
  return {metadata["name"].text().value_or(""), entry["Addr"].text().value_or("")};
}

}  // namespace

/// Reloads the entries after every change under the prefix.
class Registry::Watch final : public Watcher {
 public:
  explicit Watch(Registry& owner) : owner_(owner) {}
  const net::Metadata& metadata() const override { return metadata_; }
  bool deliver(const WatchUpdate& update) override {
    if (update.canceled) {
      owner_.later(kRetryDelay, [&owner = owner_] { owner.watch(); });
    } else {
      owner_.read();
    }
    return true;
  }
  void lost(const Error&) override {
    owner_.later(kRetryDelay, [&owner = owner_] { owner.watch(); });
  }

 private:
  Registry& owner_;
  const net::Metadata metadata_;
};

Registry::Registry(const GrpcProxyOptions& options, Upstream& upstream, const KeySpace& space,
                   SharedWatches& shared_watches, KeepAlives& keep_alives, net::IoThread& thread,
                   Clock& clock, Logger& logger)
    : options_(options),
      upstream_(upstream),
      space_(space),
      shared_watches_(shared_watches),
      keep_alives_(keep_alives),
      thread_(thread),
      clock_(clock),
      logger_(logger) {}

/// Registers this proxy in three steps: enter() grants a lease, write() puts the proxy's key, and
/// keep() renews the lease. watch() and read() maintain the list of all registered proxies.
void Registry::start() {
  if (options_.registration_prefix.empty()) return;
  // The registry counts as a permanent client without metadata, which keeps its renewal stream
  // open.
  keep_alives_.enter({});
  enter();
  watch();
}

void Registry::later(Duration after, std::function<void()> work) {
  thread_.post_at(clock_.now() + after,
                  [this, alive = std::weak_ptr(alive_), work = std::move(work)] {
                    if (!alive.expired() && !stopped_) work();
                  });
}

void Registry::call(std::string_view path, SharedBytes request, Upstream::Done done) {
  upstream_.call({path, std::move(request), {}, clock_.now() + std::chrono::seconds(5), false},
                 std::move(done));
}

void Registry::enter() {
  pb::LeaseGrantRequest request;
  request.set_ttl(options_.registration_ttl);
  call("/etcdserverpb.Lease/LeaseGrant", serialize(request),
       [this](const Result<SharedBytes>& answer) {
         if (stopped_) return;
         if (!answer) return enter_again(answer.error());
         pb::LeaseGrantResponse granted;
         parse(granted, answer->view());
         write(granted.id());
       });
}

void Registry::write(std::int64_t lease) {
  lease_ = lease;
  const std::string& address = options_.advertise_client_url;
  pb::PutRequest request;
  request.set_key(space_.inside(options_.registration_prefix + "/" + address));
  request.set_value(entry_text(address, options_.host_name));
  request.set_lease(lease);
  call("/etcdserverpb.KV/Put", serialize(request),
       [this, lease](const Result<SharedBytes>& answer) {
         if (stopped_) return;
         if (!answer) return enter_again(answer.error());
         logger_.info("registered session with lease",
                      {{"addr", std::string_view(options_.advertise_client_url)},
                       {"lease-ttl", options_.registration_ttl}});
         later(third_of_ttl(), [this, lease] { keep(lease); });
       });
}

void Registry::keep(std::int64_t lease) {
  keep_alives_.renew(lease, {}, [this, lease](const Result<SharedBytes>& answer) {
    if (stopped_) return;
    pb::LeaseKeepAliveResponse kept;
    if (answer) parse(kept, answer->view());
    if (!answer || kept.ttl() <= 0) {
      return enter_again(answer ? Error{Code::kNotFound, "the registration lease has expired"}
                                : answer.error());
    }
    later(third_of_ttl(), [this, lease] { keep(lease); });
  });
}

void Registry::enter_again(const Error& why) {
  logger_.warn("failed to register the proxy in the cluster; retrying",
               {{"error", std::string_view(why.message)}});
  later(kRetryDelay, [this] { enter(); });
}

void Registry::stop(std::function<void()> done) {
  stopped_ = true;
  if (lease_ == 0) return done();
  pb::LeaseRevokeRequest request;
  request.set_id(lease_);
  call("/etcdserverpb.Lease/LeaseRevoke", serialize(request),
       [done = std::move(done)](const Result<SharedBytes>&) { done(); });
}

void Registry::watch() {
  watch_ = std::make_shared<Watch>(*this);
  watch_->terms.key = options_.registration_prefix + "/";
  watch_->terms.range_end = prefix_end(watch_->terms.key);
  space_.enter(watch_->terms.key, watch_->terms.range_end);
  shared_watches_.add(watch_);
}

void Registry::read() {
  pb::RangeRequest request;
  request.set_key(watch_->terms.key);
  request.set_range_end(watch_->terms.range_end);
  call("/etcdserverpb.KV/Range", serialize(request), [this](const Result<SharedBytes>& answer) {
    if (stopped_) return;
    if (!answer) return later(kRetryDelay, [this] { read(); });
    pb::RangeResponse found;
    parse(found, answer->view());
    entries_.clear();
    for (const mvccpb::KeyValue& kv : found.kvs()) {
      Entry entry = read_entry(kv.value());
      if (!entry.address.empty()) entries_.emplace(kv.key(), std::move(entry));
    }
  });
}

}  // namespace truss::proxy
