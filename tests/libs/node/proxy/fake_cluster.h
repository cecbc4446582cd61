#pragma once

// A fake member: a small store with watches, plus counters and fault injection for tests.
#include <doctest/doctest.h>

#include <atomic>
#include <condition_variable>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "messages.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/channel.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/proto/rpc.pb.h"
#include "truss/proxy/grpc_proxy.h"

namespace truss::proxy::testing {

namespace pb = etcdserverpb;

/// Waits until `ready` holds under `mutex`; a minute at most.
template <class Ready>
bool wait_until(std::mutex& mutex, std::condition_variable& changed, Ready ready) {
  std::unique_lock lock(mutex);
  return changed.wait_for(lock, std::chrono::seconds(60), ready);
}

/// Thread: any.
class FakeMember {
 public:
  explicit FakeMember(Clock& clock, const std::string& address = "127.0.0.1:0")
      : server_({}, clock, logger_) {
    server_.add_unary("/grpc.health.v1.Health/Check",
                      [](auto, auto, auto reply) { reply.finish(SharedBytes::copy("\x08\x01")); });
    server_.add_unary("/etcdserverpb.KV/Range", [this](const auto& call, auto request, auto reply) {
      reply.finish(range(call, request));
    });
    server_.add_unary("/etcdserverpb.KV/Put", [this](const auto&, auto request, auto reply) {
      pb::PutRequest put;
      parse(put, request.view());
      pb::PutResponse answer;
      answer.mutable_header()->set_revision(this->put(put.key(), put.value()));
      reply.finish(serialize(answer));
    });
    add_stream("/etcdserverpb.Watch/Watch", [this](const auto& call, auto stream) {
      return std::make_shared<WatchStream>(*this, stream, call.has_metadata("hasleader"));
    });
    add_stream("/etcdserverpb.Lease/LeaseKeepAlive", [this](const auto&, auto stream) {
      return std::make_shared<LeaseStream>(*this, stream);
    });
    add_stream("/v3lockpb.Lock/Lock",
               [this](const auto&, auto) { return std::make_shared<WaitingCall>(*this); });
    const auto bound = server_.listen({.address = address});
    REQUIRE(bound.has_value());
    address_ = *bound;
    server_.start();
  }
  ~FakeMember() { server_.stop(); }

  const std::string& address() const { return address_; }

  std::int64_t put(const std::string& key, const std::string& value) {
    const std::lock_guard lock(mutex_);
    history_.push_back({++revision_, key, value});
    for (WatchStream* stream : streams_) stream->tell(history_.back());
    return revision_;
  }
  void compact() {
    const std::lock_guard lock(mutex_);
    compacted_ = revision_;
  }
  /// Ends every watch stream with this status.
  void end_watches(const Error& why) {
    const std::lock_guard lock(mutex_);
    for (WatchStream* stream : streams_) stream->end(why);
  }
  /// Simulates the loss of the leader: streams that require a leader end from now on.
  void lose_leader() {
    const std::lock_guard lock(mutex_);
    has_leader_ = false;
    for (WatchStream* stream : streams_) stream->leader_lost();
  }
  /// Rejects new streams, except those that require a leader. The proxy's own watch therefore does
  /// not move the proxy away before a client's stream arrives.
  void become_learner() { learner_ = true; }
  void require_token(const std::string& token) {
    const std::lock_guard lock(mutex_);
    token_ = token;
  }

  struct Counts {
    int ranges = 0;
    int watches = 0;  ///< watches created
    int canceled_watches = 0;
    int renewals = 0;
    int waiting_calls = 0;
    int left_calls = 0;  ///< calls that their client abandoned
  };
  Counts counts() {
    const std::lock_guard lock(mutex_);
    return counts_;
  }
  template <class Ready>
  bool wait_for(Ready ready) {
    return wait_until(mutex_, changed_, [&] { return ready(counts_); });
  }

 private:
  struct Change {
    std::int64_t revision;
    std::string key;
    std::string value;
  };

  /// The fields below are guarded by the member's mutex.
  class WatchStream final : public net::StreamHandler {
   public:
    WatchStream(FakeMember& member, net::ServerStream stream, bool needs_leader)
        : member_(member), stream_(std::move(stream)), needs_leader_(needs_leader) {
      const std::lock_guard lock(member_.mutex_);
      member_.streams_.push_back(this);
      if (!member_.has_leader_) leader_lost();
    }
    ~WatchStream() override { forget(); }
    void on_message(SharedBytes message) override {
      pb::WatchRequest request;
      parse(request, message.view());
      const std::lock_guard lock(member_.mutex_);
      if (request.has_create_request()) create(request.create_request());
      if (request.has_cancel_request()) cancel(request.cancel_request().watch_id());
      if (request.has_progress_request()) send(answer(-1));
    }
    void on_done(const Error&) override { forget(); }

    void tell(const Change& change) {
      for (const auto& [id, watch] : watches_) tell(id, watch, change);
    }
    void end(const Error& why) { stream_.finish(why); }
    void leader_lost() {
      if (needs_leader_) end({Code::kUnavailable, "etcdserver: no leader"});
    }

   private:
    void create(const pb::WatchCreateRequest& request) {
      if (!needs_leader_) ++member_.counts_.watches;
      member_.changed_.notify_all();
      const std::int64_t id = next_id_++;
      pb::WatchResponse created = answer(id);
      created.set_created(true);
      send(created);
      if (request.start_revision() > 0 && request.start_revision() <= member_.compacted_) {
        pb::WatchResponse gone = answer(id);
        gone.set_canceled(true);
        gone.set_compact_revision(member_.compacted_);
        return send(gone);
      }
      watches_[id] = request;
      for (const Change& change : member_.history_) {
        const bool wanted =
            request.start_revision() > 0 && change.revision >= request.start_revision();
        if (wanted) tell(id, request, change);
      }
    }
    void cancel(std::int64_t id) {
      member_.counts_.canceled_watches += static_cast<int>(watches_.erase(id));
      member_.changed_.notify_all();
    }
    void tell(std::int64_t id, const pb::WatchCreateRequest& watch, const Change& change) {
      if (change.key != watch.key() || change.revision < watch.start_revision()) return;
      pb::WatchResponse event = answer(id);
      mvccpb::KeyValue& kv = *event.add_events()->mutable_kv();
      kv.set_key(change.key);
      kv.set_value(change.value);
      kv.set_mod_revision(change.revision);
      send(event);
    }
    pb::WatchResponse answer(std::int64_t id) const {
      pb::WatchResponse out;
      out.mutable_header()->set_revision(member_.revision_);
      out.set_watch_id(id);
      return out;
    }
    void send(const pb::WatchResponse& response) { stream_.send(serialize(response)); }
    void forget() {
      const std::lock_guard lock(member_.mutex_);
      std::erase(member_.streams_, this);
    }

    FakeMember& member_;
    net::ServerStream stream_;
    const bool needs_leader_;
    std::map<std::int64_t, pb::WatchCreateRequest> watches_;
    std::int64_t next_id_ = 0;
  };

  class LeaseStream final : public net::StreamHandler {
   public:
    LeaseStream(FakeMember& member, net::ServerStream stream)
        : member_(member), stream_(std::move(stream)) {}
    void on_message(SharedBytes message) override {
      pb::LeaseKeepAliveRequest request;
      parse(request, message.view());
      pb::LeaseKeepAliveResponse answer;
      answer.set_id(request.id());
      answer.set_ttl(60);
      stream_.send(serialize(answer));
      const std::lock_guard lock(member_.mutex_);
      ++member_.counts_.renewals;
    }

   private:
    FakeMember& member_;
    net::ServerStream stream_;
  };

  /// Never responds.
  class WaitingCall final : public net::StreamHandler {
   public:
    explicit WaitingCall(FakeMember& member) : member_(member) {}
    void on_message(SharedBytes) override { count(&Counts::waiting_calls); }
    void on_done(const Error&) override { count(&Counts::left_calls); }

   private:
    void count(int Counts::*what) {
      const std::lock_guard lock(member_.mutex_);
      ++(member_.counts_.*what);
      member_.changed_.notify_all();
    }
    FakeMember& member_;
  };

  struct RejectedStream final : net::StreamHandler {
    void on_message(SharedBytes) override {}
    void on_done(const Error&) override {}
  };

  template <class Serve>
  void add_stream(const char* path, Serve serve) {
    server_.add_stream(
        path, [this, serve](const auto& call, auto stream) -> std::shared_ptr<net::StreamHandler> {
          if (!learner_ || call.has_metadata("hasleader")) return serve(call, std::move(stream));
          stream.finish({Code::kFailedPrecondition, "etcdserver: rpc not supported for learner"});
          return std::make_shared<RejectedStream>();
        });
  }

  Result<SharedBytes> range(const net::CallContext& call, const SharedBytes& bytes) {
    pb::RangeRequest request;
    parse(request, bytes.view());
    const std::lock_guard lock(mutex_);
    ++counts_.ranges;
    if (call.metadata("token") != token_) {
      return fail(Code::kPermissionDenied, "etcdserver: permission denied");
    }
    pb::RangeResponse answer;
    answer.mutable_header()->set_revision(revision_);
    for (auto it = history_.rbegin(); it != history_.rend() && answer.kvs_size() == 0; ++it) {
      if (it->key != request.key()) continue;
      answer.add_kvs()->set_key(it->key);
      answer.mutable_kvs(0)->set_value(it->value);
    }
    return serialize(answer);
  }

  NullLogger logger_;
  std::string address_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::int64_t revision_ = 1;
  std::int64_t compacted_ = 0;
  bool has_leader_ = true;
  std::atomic<bool> learner_ = false;
  std::string token_;
  std::vector<Change> history_;
  std::vector<WatchStream*> streams_;
  Counts counts_;
  net::Server server_;  // declared last, because its handlers use the other fields
};

/// A proxy in front of fake members, and a client of it.
class Rig {
 public:
  explicit Rig(const std::vector<std::string>& members, GrpcProxyOptions options = {}) {
    for (const std::string& address : members) options.cluster.endpoints.push_back({address});
    server_ = std::make_unique<net::Server>(net::ServerOptions{}, thread_, clock_, logger_);
    proxy_ = std::make_unique<GrpcProxy>(std::move(options), thread_, clock_, random_, logger_);
    proxy_->install(*server_);
    const auto bound = server_->listen({.address = "127.0.0.1:0"});
    REQUIRE(bound.has_value());
    server_->start();
    proxy_->start();
    channel_ = std::make_unique<net::Channel>(client_thread_, clock_, *bound);
  }
  ~Rig() {
    channel_.reset();
    server_->stop();
    proxy_->stop();
  }

  template <class Response>
  Result<Response> call(std::string_view path, const google::protobuf::MessageLite& request,
                        const net::Metadata& metadata = {}) {
    std::promise<Result<SharedBytes>> done;
    channel_->unary(path, serialize(request),
                    [&](Result<SharedBytes> answer) { done.set_value(std::move(answer)); },
                    {metadata, std::chrono::seconds(60)});
    TRUSS_ASSIGN(const SharedBytes bytes, done.get_future().get());
    Response out;
    REQUIRE(parse(out, bytes.view()));
    return out;
  }

  Result<std::string> get(const std::string& key, bool serializable,
                          const std::string& token = "") {
    pb::RangeRequest request;
    request.set_key(key);
    request.set_serializable(serializable);
    net::Metadata metadata;
    if (!token.empty()) metadata.emplace_back("token", token);
    TRUSS_ASSIGN(const auto answer,
                 call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, metadata));
    return answer.kvs_size() == 0 ? "" : answer.kvs(0).value();
  }

  net::Channel& channel() { return *channel_; }

 private:
  SystemClock clock_;
  NullLogger logger_;
  SeededRandom random_{1};
  net::IoThread thread_{"proxy", clock_};
  net::IoThread client_thread_{"client", clock_};
  std::unique_ptr<net::Server> server_;
  std::unique_ptr<GrpcProxy> proxy_;
  std::unique_ptr<net::Channel> channel_;
};

/// A client's watch stream and all responses that it received.
class WatchClient {
 public:
  explicit WatchClient(Rig& rig) : heard_(std::make_shared<Heard>()) {
    stream_ = rig.channel().open("/etcdserverpb.Watch/Watch", heard_);
  }
  ~WatchClient() { stream_.cancel(); }
  WatchClient(const WatchClient&) = delete;
  WatchClient& operator=(const WatchClient&) = delete;

  void watch(const std::string& key, std::int64_t start = 0, std::int64_t id = 0) {
    pb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_start_revision(start);
    request.mutable_create_request()->set_watch_id(id);
    stream_.send(serialize(request));
  }
  void cancel(std::int64_t id) {
    pb::WatchRequest request;
    request.mutable_cancel_request()->set_watch_id(id);
    stream_.send(serialize(request));
  }
  void ask_progress() {
    pb::WatchRequest request;
    request.mutable_progress_request();
    stream_.send(serialize(request));
  }
  net::ClientStream& stream() { return stream_; }

  /// Returns the n-th response. Fails the test if it does not arrive.
  pb::WatchResponse answer(std::size_t n) {
    REQUIRE(wait_until(heard_->mutex, heard_->changed, [&] { return heard_->answers.size() > n; }));
    const std::lock_guard lock(heard_->mutex);
    return heard_->answers[n];
  }
  /// Waits for the end of the stream and returns its status.
  Error end() { return heard_->end.get_future().get(); }
  /// Waits for the given number of events and returns their values.
  std::vector<std::string> values(std::size_t count) {
    std::vector<std::string> out;
    REQUIRE(wait_until(heard_->mutex, heard_->changed, [&] {
      out.clear();
      for (const auto& answer : heard_->answers) {
        for (const auto& event : answer.events()) out.push_back(event.kv().value());
      }
      return out.size() >= count;
    }));
    return out;
  }

 private:
  struct Heard final : net::ClientStreamHandler {
    void on_message(SharedBytes message) override {
      const std::lock_guard lock(mutex);
      parse(answers.emplace_back(), message.view());
      changed.notify_all();
    }
    void on_done(const Error& status, const net::Metadata&) override { end.set_value(status); }
    std::promise<Error> end;
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<pb::WatchResponse> answers;
  };
  std::shared_ptr<Heard> heard_;
  net::ClientStream stream_;
};

}  // namespace truss::proxy::testing
