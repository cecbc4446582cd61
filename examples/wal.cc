// Writes an entry to a write-ahead log in etcd's format and reads it back. The entry is durable
// when save() returns, and reading fails if the disk has lost it since.
#include "truss/wal/wal.h"

#include <iostream>

using namespace truss;

Result<> run() {
  PosixFileSystem files;
  SystemProcess process;
  TRUSS_ASSIGN(const auto log, wal::Wal::create(files, process, "example.wal", "metadata", {}));
  const raft::Entry entry{raft::Term(1), raft::Index(1), raft::EntryType::kNormal,
                          SharedBytes::copy("hello")};
  log->save({.term = raft::Term(1)}, {&entry, 1});
  log->close();

  TRUSS_ASSIGN(const auto again, wal::open_and_read(files, process, "example.wal", {}, {}));
  std::cout << again.contents.entries.front().data.view() << "\n";
  return {};
}

int main() {
  const auto done = run();
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
