// Writes and reads a key on a running Truss or etcd member. Usage: example-client [ENDPOINT]
#include "truss/client/client.h"

#include <iostream>

int main(int argc, char** argv) {
  truss::SystemClock clock;
  truss::client::Client client(clock, argc > 1 ? argv[1] : "127.0.0.1:2379");
  if (const auto put = client.put("greeting", "hello"); !put) {
    std::cerr << put.error().message << "\n";
    return 1;
  }
  std::cout << client.get("greeting").value()->value << "\n";
}
