#include "truss/bolt/bolt.h"
#include "workload.h"

namespace storage_bench {

/// This is a template because `--before` can name a release that lacks the option.
template <class Options = truss::bolt::Options>
Options reusing_memory(Options options) {
  if constexpr (requires { options.reuse_memory; }) options.reuse_memory = true;
  return options;
}

class TrussStore {
 public:
  explicit TrussStore(const Settings& settings)
      : db_(truss::bolt::DB::open(files_, settings.path,
                                  reusing_memory({.no_freelist_sync = !settings.stores_freelist,
                                                  .no_sync = !settings.sync,
                                                  .page_checksums = settings.checksums}))
                .value()) {}

  void begin(bool write) {
    tx_ = (write ? db_->begin_write() : db_->begin_read()).value();
    bucket_ = write ? tx_->create_bucket_if_absent("b").value() : *tx_->bucket("b").value();
  }
  void commit() { require(tx_->commit().has_value()); }
  void end() { tx_.reset(); }
  void put(std::string_view key, std::string_view value) {
    require(bucket_->put(key, value).has_value());
  }
  char get(std::string_view key) { return bucket_->get(key).value().value()[0]; }
  void remove_first() {
    auto cursor = bucket_->cursor();
    require(cursor.first() && cursor.remove());
  }
  std::uint64_t scan() {
    std::uint64_t sum = 0;
    auto cursor = bucket_->cursor();
    while (const auto pair = cursor.next().value()) sum += pair->value[0];
    return sum;
  }

 private:
  truss::PosixFileSystem files_;
  std::unique_ptr<truss::bolt::DB> db_;
  std::optional<truss::bolt::Tx> tx_;
  std::optional<truss::bolt::Bucket> bucket_;
};

}  // namespace storage_bench

int main(int argc, char** argv) { storage_bench::run<storage_bench::TrussStore>(argc, argv); }
