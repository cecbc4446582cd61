#include <lmdb.h>

#include "workload.h"

namespace storage_bench {

class LmdbStore {
 public:
  explicit LmdbStore(const Settings& settings) {
    require(mdb_env_create(&env_) == 0 && mdb_env_set_mapsize(env_, std::size_t{8} << 30) == 0);
    const unsigned flags = MDB_NOSUBDIR | (settings.sync ? 0 : MDB_NOSYNC);
    require(mdb_env_open(env_, settings.path, flags, 0600) == 0);
  }
  ~LmdbStore() { mdb_env_close(env_); }

  void begin(bool write) {
    require(mdb_txn_begin(env_, nullptr, write ? 0 : MDB_RDONLY, &tx_) == 0);
    require(mdb_dbi_open(tx_, nullptr, 0, &table_) == 0);
  }
  void commit() { require(mdb_txn_commit(tx_) == 0); }
  void end() { mdb_txn_abort(tx_); }
  void put(std::string_view key, std::string_view value) {
    MDB_val k = wrap(key), v = wrap(value);
    require(mdb_put(tx_, table_, &k, &v, 0) == 0);
  }
  char get(std::string_view key) {
    MDB_val k = wrap(key), v;
    require(mdb_get(tx_, table_, &k, &v) == 0);
    return *static_cast<char*>(v.mv_data);
  }
  void remove_first() {
    MDB_cursor* cursor = open_cursor();
    MDB_val k, v;
    require(mdb_cursor_get(cursor, &k, &v, MDB_FIRST) == 0 && mdb_cursor_del(cursor, 0) == 0);
    mdb_cursor_close(cursor);
  }
  std::uint64_t scan() {
    std::uint64_t sum = 0;
    MDB_cursor* cursor = open_cursor();
    for (MDB_val k, v; mdb_cursor_get(cursor, &k, &v, MDB_NEXT) == 0;)
      sum += *static_cast<char*>(v.mv_data);
    mdb_cursor_close(cursor);
    return sum;
  }

 private:
  static MDB_val wrap(std::string_view bytes) {
    return {bytes.size(), const_cast<char*>(bytes.data())};
  }
  MDB_cursor* open_cursor() {
    MDB_cursor* cursor = nullptr;
    require(mdb_cursor_open(tx_, table_, &cursor) == 0);
    return cursor;
  }

  MDB_env* env_ = nullptr;
  MDB_txn* tx_ = nullptr;
  MDB_dbi table_ = 0;
};

}  // namespace storage_bench

int main(int argc, char** argv) { storage_bench::run<storage_bench::LmdbStore>(argc, argv); }
