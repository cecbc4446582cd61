#pragma once

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <source_location>
#include <string>
#include <string_view>

/// The workload of the storage benchmark. bbolt/main.go must do the same work.
namespace storage_bench {

struct Settings {
  const char* path = nullptr;
  bool stores_freelist = true;
  bool checksums = false;
  bool sync = false;
};

inline void require(bool ok, std::source_location at = std::source_location::current()) {
  if (ok) return;
  std::fprintf(stderr, "%s:%u: an operation failed\n", at.file_name(), at.line());
  std::exit(1);
}

/// Prints the CPU time of each operation in microseconds.
template <class Store>
class Workload {
 public:
  Workload(Settings settings, std::uint64_t keys, std::size_t value_bytes)
      : settings_(settings), keys_(keys), value_(value_bytes, 1) {}

  void run() {
    {
      Store store(settings_);
      measure("Random put", keys_, [&] { put(store, keys_, kBatch, mix); });
    }
    ::unlink(settings_.path);
    const auto existing = [this](std::uint64_t i) { return mix(i) % keys_; };
    {
      Store store(settings_);
      measure("Sequential put", keys_,
              [&] { put(store, keys_, kBatch, [](auto i) { return i; }); });
      read(store);
      measure("Commit of one put, unsynced", 2000, [&] { put(store, 2000, 1, existing); });
    }
    flush();
    settings_.sync = true;
    repeat("Open and close", settings_.stores_freelist ? 100 : 3,
           [&](auto) { const Store store(settings_); });
    Store store(settings_);
    measure("Commit of one put, synced", 100, [&] { put(store, 100, 1, existing); });
    store.begin(true);
    repeat("Remove the first key", keys_ / 20, [&](auto) { store.remove_first(); });
    store.end();
  }

 private:
  static constexpr std::uint64_t kBatch = 1000;
  static constexpr std::uint64_t kGets = 50000;
  static constexpr std::uint64_t kScans = 10;

  static std::uint64_t mix(std::uint64_t x) {
    x = (x + 1) * 0x9e3779b97f4a7c15;
    x = (x ^ x >> 32) * 0xd6e8feb86659fd93;
    return x ^ x >> 32;
  }
  static void measure(const char* name, std::uint64_t count, auto work) {
    const std::clock_t start = std::clock();
    work();
    std::printf("%s\t%f\n", name, static_cast<double>(std::clock() - start) / count);
  }
  static void repeat(const char* name, std::uint64_t count, auto step) {
    measure(name, count, [&] {
      for (std::uint64_t i = 0; i < count; ++i) step(i);
    });
  }
  std::string_view key(std::uint64_t number) {
    number = htobe64(number);
    std::memcpy(key_, &number, sizeof number);
    return {key_, sizeof key_};
  }

  void put(Store& store, std::uint64_t count, std::uint64_t batch, auto number) {
    for (std::uint64_t i = 0; i < count; store.commit()) {
      store.begin(true);
      for (std::uint64_t j = 0; j < batch; ++j) store.put(key(number(i++)), value_);
    }
  }

  void read(Store& store) {
    const auto get = [&](std::uint64_t i) { require(store.get(key(i % keys_)) == 1); };
    store.begin(false);
    require(store.scan() == keys_);
    repeat("Sequential get", kGets, get);
    repeat("Random get", kGets, [&](auto i) { get(mix(i)); });
    measure("Scan", kScans * keys_, [&] {
      for (std::uint64_t i = 0; i < kScans; ++i) require(store.scan() == keys_);
    });
    store.end();
    repeat("Transaction with one get", kGets, [&](auto i) {
      store.begin(false);
      get(mix(i));
      store.end();
    });
  }

  /// Keeps the unsynced writes out of the first measured sync.
  void flush() const {
    const int file = ::open(settings_.path, O_RDWR);
    require(::fsync(file) == 0 && ::close(file) == 0);
  }

  Settings settings_;
  const std::uint64_t keys_;
  const std::string value_;
  char key_[16] = {};
};

/// The arguments are NEW_FILE KEYS VALUE_BYTES stored|rebuilt [checksums].
template <class Store>
void run(int argc, char** argv) {
  require(argc >= 5);
  const Settings settings{argv[1], std::string_view(argv[4]) == "stored", argc > 5};
  Workload<Store>(settings, std::stoull(argv[2]), std::stoull(argv[3])).run();
}

}  // namespace storage_bench
