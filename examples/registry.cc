// A service registry on a running Truss or etcd cluster.
//   example-registry NAME=ADDRESS ENDPOINT...   keeps an instance registered while it runs
//   example-registry list ENDPOINT...           prints the instances after each change
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "truss/client/lease.h"
#include "truss/client/watch.h"

using namespace truss::client;
using namespace std::chrono_literals;

truss::Result<> announce(Client& client, const std::string& name, const std::string& address) {
  TRUSS_ASSIGN(const Lease lease, Lease::grant(client, 5s));
  TRUSS_TRY(client.put("/services/" + name, address, lease.id()));
  lease.wait_until_lost();
  return {};
}

truss::Result<> list(Client& client) {
  TRUSS_ASSIGN(Mirror services, Mirror::start(client, Keys::prefix("/services/")));
  for (;;) {
    const auto instances = services.next(5s);
    if (!instances && instances.error().code == truss::Code::kDeadlineExceeded) {
      TRUSS_TRY(client.get("/services/"));  // A mirror would wait for a lost member forever.
      continue;
    }
    if (!instances) return truss::Unexpected(instances.error());
    std::cout << "instances:";
    for (const KeyValue& one : *instances) std::cout << " " << one.key << "=" << one.value;
    std::cout << std::endl;
  }
}

// Each attempt has a new client, because a client never leaves its cluster, and the recovery from a
// lost quorum changes the cluster's ID.
truss::Result<> attempt(const std::string& task, const std::vector<std::string>& endpoints) {
  truss::SystemClock clock;
  TRUSS_ASSIGN(Client client, Client::connect(clock, endpoints));
  const std::size_t equals = task.find('=');
  if (equals == task.npos) return list(client);
  return announce(client, task.substr(0, equals), task.substr(equals + 1));
}

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: example-registry list|NAME=ADDRESS ENDPOINT...\n";
    return 2;
  }
  for (;; std::this_thread::sleep_for(1s)) {
    const auto status = attempt(argv[1], {argv + 2, argv + argc});
    if (!status && status.error().code == truss::Code::kInvalidArgument) {
      std::cerr << status.error().message << "\n";
      return 1;
    }
    std::cerr << (status ? "the lease was lost" : status.error().message) << "; starting again\n";
  }
}
