#include "key_groups.h"

#include <doctest/doctest.h>

#include <string>

#include "../../store/mvcc/fixture.h"

using namespace truss;

namespace {

std::string shown(const std::vector<ui::KeyGroup>& groups) {
  std::string out;
  for (const auto& g : groups) {
    out += g.prefix + " " + std::to_string(g.keys) + " " + std::to_string(g.bytes) + "\n";
  }
  return out;
}

}  // namespace

TEST_CASE("keys are grouped below their dominant prefix, largest group first") {
  mvcc::Fixture f;
  CHECK(ui::key_groups(*f.store).empty());
  for (int i = 100; i < 120; ++i)
    f.put("/registry/pods/" + std::to_string(i), std::string(82, 'x'));
  for (int i = 100; i < 140; ++i) f.put("/registry/leases/" + std::to_string(i), "");
  f.put("/registry/deleted/1", "gone");
  f.del("/registry/deleted/1");
  CHECK(shown(ui::key_groups(*f.store)) == "/registry/pods/ 20 2000\n/registry/leases/ 40 800\n");
}

TEST_CASE("a few heavy keys come before many light ones, and the rest is summed up") {
  mvcc::Fixture f;
  for (int i = 0; i < 50; ++i)
    f.put("/small/" + std::to_string(i / 5) + "/" + std::to_string(i % 5), "");
  f.put("/blobs/1", std::string(9992, 'x'));
  const auto groups = ui::key_groups(*f.store);
  CHECK(groups.size() == 8);
  CHECK(shown(groups).starts_with("/blobs/ 1 10000\n 20 200\n/small/0/ 5 50\n"));
}

TEST_CASE("individual keys do not form groups") {
  mvcc::Fixture f;
  for (int i = 100; i < 120; ++i)
    f.put("/registry/pods/" + std::to_string(i), std::string(82, 'x'));
  CHECK(shown(ui::key_groups(*f.store)) == "/registry/pods/ 20 2000\n");
}

TEST_CASE("keys without common prefixes form one group") {
  mvcc::Fixture f;
  for (int i = 1000; i < 1200; ++i) f.put(std::to_string(i), "123456");
  CHECK(shown(ui::key_groups(*f.store)) == " 200 2000\n");
}

TEST_CASE("a key of 0xFF bytes is counted although its range has no end") {
  mvcc::Fixture f;
  f.put("\xFF\xFF", "1");
  f.put("a/b", "1");
  CHECK(shown(ui::key_groups(*f.store)) == "a/ 1 4\n\xFF\xFF 1 3\n");
}
