// A process that uses all libraries, and then forks or runs out of descriptors.
// Usage: library_host fork|descriptors ENDPOINT PEER_URL DIRECTORY
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <iostream>

#include "truss/bolt/bolt.h"
#include "truss/client/election.h"
#include "truss/peer/endpoint.h"
#include "truss/replica/replica.h"

namespace {

using namespace truss;
using namespace truss::client;
using namespace std::chrono_literals;

struct Host {
  explicit Host(char** argv) : endpoint(argv[2]), url(argv[3]), directory(argv[4]) {
    options.timeout = 60s;
    replica_options.raft.id = raft::NodeId(1);
    replica_options.create_if_missing = true;
  }

  auto open_peers() {
    return peer::Endpoint::open(files, runtime, logger, {raft::NodeId(1), 1, url});
  }
  auto open_replica() {
    return replica::Replica::open(files, process, random, logger, directory, replica_options);
  }
  auto open_bolt() { return bolt::DB::open(files, directory + ".db", {}); }

  Result<> fork_child() {
    TRUSS_ASSIGN(Client client, Client::connect(runtime.clock(), {endpoint}, options));
    TRUSS_ASSIGN(Lock lock, Lock::acquire(client, "lock", {.ttl = 600s}));
    TRUSS_ASSIGN(Watch watch, Watch::start(client, "key"));
    TRUSS_ASSIGN(const auto db, open_bolt());
    TRUSS_ASSIGN(const auto node, open_replica());
    const auto loop = runtime.make_executor("raft");
    TRUSS_ASSIGN(const auto peers, open_peers());
    TRUSS_TRY(peers->start(*loop, node->node(), [] {}));
    if (::fork() == 0) {
      ::alarm(60);
      loop->stop();
      if (lock.held() || lock.release() || watch.next() || client.get("key"))
        return fail(Code::kInternal, "the child can use its parent's client");
      TRUSS_TRY(Client(runtime.clock(), endpoint, options).get("key"));
      return {};
    }
    if (int status = 0; ::wait(&status) < 0 || status != 0)
      return fail(Code::kInternal, "the child has failed");
    TRUSS_ASSIGN(const TxnResult put, commit(client, {{lock.fence()}, {Put{"key"}}}));
    if (!put.succeeded || open_replica() || open_bolt())
      return fail(Code::kInternal, "the child has released a lock");
    TRUSS_TRY(watch.next());
    return {};
  }

  /// Raises the limit on descriptors one by one until `attempt` succeeds, and prints each error.
  template <class Attempt>
  static Result<> starve(const char* name, Attempt attempt) {
    for (rlim_t count = 3; count < 64; ++count) {
      const rlimit limit{count, 64};
      ::setrlimit(RLIMIT_NOFILE, &limit);
      const auto result = attempt();
      if (result) return {};
      std::cout << name << ": " << result.error().message << std::endl;
    }
    return fail(Code::kInternal, "no attempt has succeeded");
  }

  Result<> starve_all() {
    TRUSS_TRY(
        starve("connect", [&] { return Client::connect(runtime.clock(), {endpoint}, options); }));
    TRUSS_TRY(
        starve("client", [&] { return Client(runtime.clock(), endpoint, options).get("k"); }));
    TRUSS_TRY(starve("peer", [&] { return open_peers(); }));
    TRUSS_TRY(starve("bolt", [&] { return open_bolt(); }));
    TRUSS_TRY(starve("create", [&] { return open_replica(); }));
    return starve("recover", [&] { return open_replica(); });
  }

  const std::string endpoint, url, directory;
  ClientOptions options;
  replica::Options replica_options;
  PosixFileSystem files;
  SystemProcess process;
  SeededRandom random{1};
  NullLogger logger;
  ThreadRuntime runtime;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  Host host(argv);
  const Result<> status = argv[1] == std::string("fork") ? host.fork_child() : host.starve_all();
  if (!status) std::cerr << status.error().message << "\n";
  return status ? 0 : 1;
}
