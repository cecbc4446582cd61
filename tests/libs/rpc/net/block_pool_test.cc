#include "io/block_pool.h"

#include <doctest/doctest.h>

#include <cstring>
#include <set>
#include <string>
#include <vector>

using truss::net::BlockPool;

TEST_CASE("what was freed is given out again, to those who want as much") {
  BlockPool pool;
  void* const first = pool.allocate(100);
  pool.free(first);
  void* const longer = pool.allocate(300);
  CHECK(longer != first);
  CHECK(pool.allocate(128) == first);
  pool.free(first);
  CHECK(pool.allocate(65) == first);
  pool.free(first);
  pool.free(longer);
}

TEST_CASE("a block that grows keeps what it holds") {
  BlockPool pool;
  auto* text = static_cast<char*>(pool.resize(nullptr, 6));
  std::memcpy(text, "hello", 6);
  CHECK(pool.resize(text, 64) == text);
  for (const std::size_t bytes : {65, 1024, 1025, 100'000}) {
    text = static_cast<char*>(pool.resize(text, bytes));
    CHECK(std::string(text) == "hello");
    std::memset(text + 6, 'x', bytes - 6);
  }
  pool.free(text);
  pool.free(nullptr);
}

TEST_CASE("blocks of any size are apart, cleared if asked for, and a quiet pool keeps few") {
  BlockPool pool;
  nghttp2_mem memory = pool.interface();
  for (int round = 0; round < 3; ++round) {
    std::vector<char*> blocks;
    for (std::size_t bytes = 1; bytes < 2000; bytes += 7) {
      auto* block = static_cast<char*>(memory.calloc(bytes, 1, memory.mem_user_data));
      CHECK(std::string(block, bytes) == std::string(bytes, '\0'));
      std::memset(block, 'x', bytes);
      blocks.push_back(block);
    }
    CHECK(std::set<char*>(blocks.begin(), blocks.end()).size() == blocks.size());
    for (char* block : blocks) memory.free(block, memory.mem_user_data);
    CHECK(pool.spare_bytes() <= 32768);
    CHECK(pool.spare_bytes() > 16384);
  }
  CHECK(memory.calloc(SIZE_MAX / 2, 3, memory.mem_user_data) == nullptr);
}
