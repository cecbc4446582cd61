#include "truss/snaptool/cluster_choice.h"

#include <doctest/doctest.h>

#include "truss/common/join.h"

namespace truss::snaptool {
namespace {

/// Member N has the address `mN:1`.
ClusterReport responding(std::uint64_t id, std::uint64_t cluster,
                         const std::vector<std::uint64_t>& members) {
  ClusterReport out{"m" + std::to_string(id) + ":1", cluster, id};
  for (const std::uint64_t member : members)
    out.members.push_back(
        {member, "", {}, {"http://m" + std::to_string(member) + ":1", "http://localhost:1"}});
  return out;
}

ClusterReport failing(const std::string& address, Code code = Code::kDeadlineExceeded) {
  return {.address = address, .error = Error{code, ""}};
}

std::string used_of(const std::vector<ClusterReport>& earlier, const ClusterReport& last) {
  return join_words(choose_cluster(earlier, {last}).used, ",");
}

}  // namespace

TEST_CASE("two servers are in different clusters only if their reports prove it") {
  const ClusterReport first = responding(1, 7, {1, 2});
  for (const auto& other : {responding(2, 8, {1, 2}), responding(1, 7, {1}), responding(3, 7, {3}),
                            responding(3, 0, {3}), failing("m2:1", Code::kUnauthenticated)}) {
    CHECK(in_different_clusters(first, other));
    CHECK(in_different_clusters(other, first));
  }
  for (const auto& other : {first, responding(3, 7, {1, 2, 3}), responding(3, 7, {}),
                            responding(2, 0, {1, 2}), failing("m9:1")})
    CHECK(describe_mixed_clusters({first, other}).empty());
}

TEST_CASE("clusters with the same IDs differ if all their members have other client URLs") {
  ClusterReport copy = responding(2, 7, {1, 2});
  copy.members[0].client_urls = {"http://staging1:1"};
  CHECK_FALSE(in_different_clusters(responding(1, 7, {1, 2}), copy));
  copy.members[1].client_urls = {"http://staging2:1"};
  CHECK(in_different_clusters(responding(1, 7, {1, 2}), copy));
}

TEST_CASE("earlier endpoints are used only if they are in the cluster of the last one") {
  const ClusterReport first = responding(1, 7, {1, 2, 3});
  CHECK(used_of({first, responding(4, 8, {4})}, responding(2, 7, {1, 2, 3})) == "m2:1,m1:1");
  CHECK(used_of({failing("m2:1"), failing("m9:1"), first}, first) == "m1:1,m2:1");
  CHECK(used_of({failing("m2:1"), first}, failing("http://m3:1")) == "http://m3:1,m2:1,m1:1");
  CHECK(used_of({first}, failing("m9:1")) == "m9:1");
  CHECK(used_of({first}, failing("localhost:1")) == "localhost:1");
  CHECK(used_of({responding(1, 7, {1})}, failing("localhost:1")) == "localhost:1");
  CHECK(choose_cluster({first}, {}).used.empty());
}

}  // namespace truss::snaptool
