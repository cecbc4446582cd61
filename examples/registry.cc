// A service registry on a running Truss or etcd cluster.
//   example-registry NAME=ADDRESS ENDPOINT...   keeps an instance registered while it runs
//   example-registry list ENDPOINT...           prints the instances after each change
#include <iostream>
#include <thread>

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
    TRUSS_ASSIGN(const auto instances, services.next());
    std::cout << "instances:";
    for (const KeyValue& one : instances) std::cout << " " << one.key << "=" << one.value;
    std::cout << std::endl;
  }
}

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: example-registry list|NAME=ADDRESS ENDPOINT...\n";
    return 2;
  }
  truss::SystemClock clock;
  auto client = Client::connect(clock, {argv + 2, argv + argc});
  if (!client) {
    std::cerr << client.error().message << "\n";
    return 1;
  }
  const std::string task = argv[1];
  const std::size_t equals = task.find('=');
  for (;; std::this_thread::sleep_for(1s)) {
    const auto status = equals == task.npos
                            ? list(*client)
                            : announce(*client, task.substr(0, equals), task.substr(equals + 1));
    std::cerr << (status ? "the lease was lost" : status.error().message) << "; starting again\n";
  }
}
