#include <thread>

#include "fixture.h"
#include "store/range_reader.h"

using namespace truss;
using namespace truss::mvcc;

namespace {

constexpr std::int64_t kAt = 100;

/// Runs `read` on five keys, while a writer that waits for the lock calls `write`.
template <class Write, class Read>
auto read_beside_writer(Write write, Read read) {
  Fixture f;
  Store::Impl store(*f.backend, *f.background, f.world.clock(), f.logger, {.lookup_slice = 2});
  store.index = KeyIndex({}, 2 * kAt);  // The log of creations does not reach back to kAt.
  for (int i = 1; i <= 5; ++i) store.index.put("k" + std::to_string(i), {i, 0});
  store.index.put("z", {kAt + 1, 0});  // The tree cannot count the keys at kAt either.
  Store::Impl::ReadLock lock(store.mutex);
  Thread writer("writer", [&] {
    std::unique_lock writing(store.mutex);
    write(store);
  });
  while (Store::Impl::ReadLock(store.mutex, std::try_to_lock)) std::this_thread::yield();
  RangeReader reader(store, lock, end_of_revision(kAt));
  auto result = read(reader);
  if (lock) lock.unlock();
  writer.join();
  return result;
}

void put_sixth_key(Store::Impl& store) { store.index.put("k6", {6, 0}); }

template <class Write>
Result<RangeResult> list_beside_writer(Write write, RangeRequest request) {
  request.key = "k";
  request.range_end = kAll;
  request.keys_only = true;
  return read_beside_writer(write, [&](RangeReader& reader) {
    return reader.read(request, Store::Impl::Values::kOwned);
  });
}

}  // namespace

TEST_CASE("a look-up of many keys lets a writer in") {
  const RangeResult found = list_beside_writer(put_sixth_key, {}).value();
  CHECK(found.count == 6);
  CHECK(found.kvs.size() == 6);
}

TEST_CASE("a count in the past lets a writer in, with and without the first keys") {
  CHECK(list_beside_writer(put_sixth_key, {.count_only = true}).value().count == 6);
  const RangeResult found = list_beside_writer(put_sixth_key, {.limit = 1}).value();
  CHECK(found.count == 6);
  CHECK(found.kvs.size() == 1);
}

TEST_CASE("a compare over a range lets a writer in") {
  const Compare before_six{CompareResult::kLess, CompareTarget::kMod, "k", kAll, 6};
  const auto compare = [&](RangeReader& reader) { return reader.compare(before_six); };
  CHECK_FALSE(read_beside_writer(put_sixth_key, compare).value().holds);
}

TEST_CASE("a read stops using the index when a snapshot replaces the database") {
  const auto replace = [](Store::Impl& store) {
    store.index = KeyIndex();
    ++store.generation;
  };
  CHECK(list_beside_writer(replace, {}).error().code == Code::kAborted);
}
