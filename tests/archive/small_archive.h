#pragma once

#include <map>
#include <memory>
#include <string>

#include "truss/archive/restore.h"
#include "truss/test_support/temp_dir.h"
#include "write/segment_writer.h"

namespace truss::archive_test {

using namespace archive;  // NOLINT: what is tested

inline Time second(int count) { return Time(std::chrono::seconds(count)); }

/// An archive in a folder, written by the archiver's parts without a cluster. Revision N is seen at
/// second 10 N, and a segment is complete up to 5 seconds after its last revision.
class SmallArchive {
 public:
  explicit SmallArchive(Key encrypt_to = {});

  void put(const std::string& name, const std::string& value, std::int64_t lease = 0);
  void remove(const std::string& name);
  void close_segment();
  /// Of the present state; the open segment is the first after it.
  void take_base();
  /// With the next number and no base yet.
  void begin_timeline();

  Archive open();
  /// `a=1 b=2 `
  Result<std::string> keys_at(const Point& point = {});
  std::string path(const ObjectId& id) const { return join_path(store->address(), id.name()); }

  test_support::TempDir folder;
  PosixFileSystem files;
  SystemClock clock;
  Key key;
  std::unique_ptr<Store> store;
  SegmentWriter writer;
  std::string warnings;

 private:
  void change(schema::KeyValueView kv, bool deleted);

  std::map<std::string, std::string> records_;  ///< bucket `key`
};

void overwrite(const std::string& path, const std::string& bytes);

inline bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

template <class T>
bool fails(const Result<T>& result, Code code, const std::string& part = "") {
  return !result && result.error().code == code && has(result.error().message, part);
}

}  // namespace truss::archive_test
