#pragma once

#include <doctest/doctest.h>

#include <atomic>
#include <map>
#include <mutex>
#include <thread>

#include "truss/client/election.h"
#include "truss/common/log.h"
#include "truss/net/server.h"
#include "truss/proto/rpc.pb.h"

namespace truss::client {

using namespace std::chrono_literals;

/// Only a broken client takes this long.
inline constexpr Duration kPatience = 120s;

inline ClientOptions patient_options() {
  ClientOptions options;
  options.timeout = options.channel.connect_timeout = kPatience;
  return options;
}

template <class T>
T must(Result<T> result) {
  REQUIRE_MESSAGE(result, (result ? "" : result.error().message));
  return *std::move(result);
}

template <class T>
Code code_of(const Result<T>& result) {
  return result ? Code::kOk : result.error().code;
}

inline void eventually(const std::function<bool()>& condition) {
  for (Duration waited{}; !condition(); waited += 2ms) {
    if (waited > kPatience) FAIL("the condition never held");
    std::this_thread::sleep_for(2ms);
  }
}

/// A server whose responses consist of a header, unless a test scripts them.
class ScriptedMember {
 public:
  using Script = std::function<void(ByteView request, net::ServerStream& stream)>;

  explicit ScriptedMember(std::uint64_t cluster = 1, net::ListenAddress at = {"127.0.0.1:0"},
                          const net::ServerOptions& options = {})
      : cluster_(cluster), server_(options, clock, logger_) {
    for (const std::string method :
         {"KV/Range", "KV/Put", "KV/Txn", "Watch/Watch", "Lease/LeaseGrant", "Lease/LeaseRevoke",
          "Lease/LeaseKeepAlive", "Maintenance/Status", "Maintenance/HashKV",
          "Maintenance/Defragment", "Maintenance/Snapshot"}) {
      server_.add_stream("/etcdserverpb." + method,
                         [this, method](const net::CallContext&, const net::ServerStream& stream) {
                           return std::make_shared<Handler>(*this, method, stream);
                         });
    }
    address = must(server_.listen(at));
    server_.start();
  }
  ~ScriptedMember() { stop(); }
  void shut_down() { server_.shutdown(kPatience); }
  void stop() { server_.stop(); }

  void on(const std::string& method, Script script) {
    const std::lock_guard lock(mutex_);
    scripts_[method] = std::move(script);
  }
  void fail_with(const std::string& method, const std::string& message) {
    on(method, [=](ByteView, net::ServerStream& to) { to.finish({Code::kUnavailable, message}); });
  }
  void ignore(const std::string& method) {
    on(method, [](ByteView, net::ServerStream&) {});
  }
  template <class Message>
  void respond(const std::string& method, const Message& response) {
    on(method, [=, this](ByteView, net::ServerStream& to) {
      send(to, response);
      to.finish({Code::kOk, {}});
    });
  }
  template <class Message>
  void send(net::ServerStream& to, Message message) {
    message.mutable_header()->set_cluster_id(cluster_);
    message.mutable_header()->set_revision(revision);
    to.send(SharedBytes::copy(message.SerializeAsString()));
  }
  int calls(const std::string& method) {
    const std::lock_guard lock(mutex_);
    return calls_[method];
  }

  SystemClock clock;
  std::string address;
  std::atomic<std::int64_t> revision = 10;
  std::atomic<int> open_streams = 0;

 private:
  struct Handler final : net::StreamHandler {
    Handler(ScriptedMember& owner, std::string name, net::ServerStream to)
        : member(owner), method(std::move(name)), stream(std::move(to)) {
      ++member.open_streams;
    }
    ~Handler() override { --member.open_streams; }
    void on_message(SharedBytes request) override {
      const std::lock_guard lock(member.mutex_);
      ++member.calls_[method];
      if (const Script& script = member.scripts_[method]) return script(request.view(), stream);
      member.send(stream, etcdserverpb::PutResponse());
      stream.finish({Code::kOk, {}});
    }
    ScriptedMember& member;
    std::string method;
    net::ServerStream stream;
  };

  const std::uint64_t cluster_;
  std::mutex mutex_;
  std::map<std::string, Script> scripts_;
  std::map<std::string, int> calls_;
  NullLogger logger_;
  net::Server server_;
};

}  // namespace truss::client
