// Writes and reads a key in a bolt database: a single file in bbolt's format that holds buckets of
// sorted keys and values. A new file gets checksums, so a read of corrupt bytes returns an error.
#include "truss/bolt/bolt.h"

#include <iostream>

truss::Result<> run() {
  truss::PosixFileSystem files;
  TRUSS_ASSIGN(const auto db, truss::bolt::DB::open(files, "example.db", {}));
  TRUSS_ASSIGN(auto write, db->begin_write());
  TRUSS_ASSIGN(auto greetings, write.create_bucket_if_absent("greetings"));
  TRUSS_TRY(greetings.put("en", "hello"));
  TRUSS_TRY(write.commit());

  TRUSS_ASSIGN(auto read, db->begin_read());
  TRUSS_ASSIGN(const auto stored, read.bucket("greetings"));
  TRUSS_ASSIGN(const auto greeting, stored->get("en"));
  std::cout << *greeting << "\n";
  return {};
}

int main() {
  const auto done = run();
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
