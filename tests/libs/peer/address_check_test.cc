#include "truss/peer/address_check.h"

#include <doctest/doctest.h>

#include "truss/common/testing/sim_runtime.h"

namespace truss::peer {
namespace {

constexpr char kAddress[] = "10.0.0.7";

struct Checked {
  testing::SimRuntime runtime{1};
  int lookups = 0;
  AddressCheck check{runtime,
                     {[this](const std::string& address) {
                        ++lookups;
                        return address == kAddress
                                   ? std::vector<std::string>{"ip-7.cloud", "m7.members.example"}
                                   : std::vector<std::string>{};
                      },
                      [](const std::string& name) {
                        return name == "seven.example" ? std::vector<std::string>{"::1", kAddress}
                                                       : std::vector<std::string>{};
                      }}};

  std::string of(const net::CertificateNames& names, const std::string& address = kAddress) {
    std::string answer = "none";
    check.check(names, address, [&](const std::string& trouble) { answer = trouble; });
    runtime.run_for(std::chrono::milliseconds(1));
    return answer;
  }
};

TEST_CASE("a peer is accepted from an address that its certificate names") {
  Checked checked;
  CHECK(checked.of({}) == "");
  CHECK(checked.of({{}, {"10.0.0.1", kAddress}}) == "");
  CHECK(checked.lookups == 0);
  CHECK(checked.of({{"m7.members.example"}, {}}) == "");
  CHECK(checked.of({{"*.members.example"}, {"10.0.0.1"}}) == "");
  CHECK(checked.of({{"*.example"}, {}}) == "");
  CHECK(checked.of({{"seven.example"}, {}}) == "");
}

TEST_CASE("a peer from another address is rejected with etcd's error text") {
  Checked checked;
  CHECK(checked.of({{}, {"10.0.0.1", "::1"}}) ==
        "x509: certificate is valid for 10.0.0.1, ::1, not 10.0.0.7");
  CHECK(checked.of({{"a.example", "*.b"}, {}}) ==
        "tls: \"10.0.0.7\" does not match any of DNSNames [\"a.example\" \"*.b\"]");
  CHECK(checked.of({{"seven.example"}, {}}, "10.0.0.8") != "");
}

TEST_CASE("successful lookups are cached") {
  Checked checked;
  for (int i = 0; i < 5; ++i) CHECK(checked.of({{"*.example"}, {}}) == "");
  CHECK(checked.lookups == 1);
  checked.runtime.run_for(std::chrono::minutes(1));
  CHECK(checked.of({{"*.example"}, {}}) == "");
  CHECK(checked.lookups == 2);
}

}  // namespace
}  // namespace truss::peer
