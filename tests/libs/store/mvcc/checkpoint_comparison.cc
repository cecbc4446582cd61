#include "checkpoint_comparison.h"

#include <algorithm>
#include <map>
#include <sstream>

#include "checkpoint/loaded_index.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"
#include "truss/mvcc/checkpoint.h"

namespace truss::mvcc {
namespace {

using IndexLines = std::vector<std::string>;

std::string entry_line(const KeyEntry& entry, std::int64_t lease) {
  std::ostringstream out;
  out << truss::quoted(entry.key()) << " created " << entry.created() << " version "
      << entry.version() << " lease " << lease << "/"
      << entry.lease_of(entry.newest()).value_or(-1);
  for (const KeyEntry::Item* item = &entry.newest();; --item) {
    out << " " << item->main << "." << item->sub << (item->tombstone ? "t" : "")
        << (item->leased ? "l" : "") << ":" << item->size.bytes();
    if (item->revision() == entry.first()) return out.str();
  }
}

void add_summary_lines(std::int64_t newest, const bolt::PageSet& used, IndexLines& lines) {
  lines.push_back("revision " + std::to_string(newest));
  used.for_each_gap(0, used.limit(), [&](bolt::Run run) {
    lines.push_back(std::to_string(run.count) + " free pages at " + std::to_string(run.first));
  });
  lines.emplace_back("the end");
}

IndexLines loaded_lines(const LoadedCheckpoint& loaded) {
  const LoadedIndex& index = *loaded.index;
  std::map<ByteView, std::int64_t> leases;
  for (const auto& [key, lease] : index.leases)
    leases[key.view()] = static_cast<std::int64_t>(lease);
  IndexLines lines;
  KeyTree::walk(index.keys.lower_bound(""), index.keys.end(), [&](const KeyEntry& entry) {
    lines.push_back(entry_line(entry, leases[entry.key()]));
    return true;
  });
  add_summary_lines(index.newest, *loaded.root.pages, lines);
  return lines;
}

Result<IndexLines> rebuilt_lines(bolt::Tx& tx) {
  std::map<ByteView, std::pair<KeyEntry::Ptr, std::int64_t>> entries;
  std::int64_t newest = 1;
  TRUSS_ASSIGN(const auto bucket, tx.bucket("key"));
  bolt::Cursor cursor = bucket.value().cursor();
  TRUSS_ASSIGN(auto pair, cursor.first());
  while (pair) {
    TRUSS_ASSIGN(const RecordFacts record, read_facts(pair->key, pair->value));
    auto& [entry, lease] = entries[record.key];
    if (!entry) entry = KeyEntry::make(record.key, record.lease != 0);
    entry->restore(record.revision, record.tombstone, record.created, record.version,
                   {record.lease, record.size});
    lease = record.lease;
    newest = std::max(newest, record.revision.main);
    TRUSS_ASSIGN(pair, cursor.next());
  }
  IndexLines lines;
  for (const auto& [key, found] : entries) lines.push_back(entry_line(*found.first, found.second));
  TRUSS_ASSIGN(const bolt::PageSet used,
               bolt::reachable_pages(bolt::view_of(tx), bolt::meta_of(tx)));
  add_summary_lines(newest, used, lines);
  return lines;
}

}  // namespace

Result<std::string> compare_checkpoint_with_rebuild(FileSystem& fs, const std::string& dir,
                                                    const std::string& db) {
  TRUSS_ASSIGN(const LoadedCheckpoint checkpoint, load_checkpoint(fs, dir, db));
  TRUSS_ASSIGN(const auto database, bolt::DB::open(fs, db, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx tx, database->begin_read());
  TRUSS_ASSIGN(const IndexLines rebuilt, rebuilt_lines(tx));
  const IndexLines loaded = loaded_lines(checkpoint);
  const auto [got, expected] = std::ranges::mismatch(loaded, rebuilt);
  if (got == loaded.end()) return std::string();
  return "the checkpoint gives " + *got + ", but the database gives " + *expected;
}

}  // namespace truss::mvcc
