#pragma once

#include <map>
#include <memory>
#include <string>

#include "truss/archive/restore.h"
#include "truss/archive/retention.h"
#include "truss/bolt/bolt.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/test_support/temp_dir.h"
#include "write/segment_writer.h"

namespace truss::archive_test {

using namespace archive;  // NOLINT: this is the namespace under test.

inline Time second(int count) { return Time(std::chrono::seconds(count)); }

/// A clock that advances only when the test moves it.
struct FakeClock final : Clock {
  MonoTime now() const override { return MonoTime(elapsed); }
  WallTime wall() const override { return WallTime(elapsed + wall_offset); }

  Duration elapsed = std::chrono::hours(1);
  Duration wall_offset = std::chrono::hours(24 * 365 * 50);
};

/// An archive in a directory, written by the archiver's components without a cluster. Revision N is
/// seen at second 10 N, and a segment is complete up to 5 seconds after its last revision.
class SmallArchive {
 public:
  explicit SmallArchive(Key encrypt_to = {});

  void put(const std::string& name, const std::string& value, std::int64_t lease = 0);
  void remove(const std::string& name);
  /// \param confirmed  the authentication settings are read after the segment's revisions
  void close_segment(bool confirmed = true);
  /// Stores the current state as a base backup. The open segment becomes the base backup's first
  /// segment.
  void take_base_backup();
  /// Begins the next timeline, without a base backup.
  void begin_timeline();
  /// Moves the archiver's wall clock, which begins a new epoch with the open segment.
  void jump_clock(int seconds);
  /// Returns the current state as a member's database.
  std::unique_ptr<bolt::DB> database();

  Archive open();
  /// Prunes as if the retention period began at second `horizon` of the archive's own clock.
  Result<std::uint64_t> prune_before(
      int horizon, std::uint64_t keep_base_backups = 1,
      const std::function<bool()>& stop = [] { return false; });
  /// Returns the keys and values of a past state, in the form `a=1 b=2 `.
  Result<std::string> keys_at(const Point& point = {}, const snaptool::KeySet& selected = {});
  /// Returns the revision that a dry run of a restore selects.
  Result<std::int64_t> dry_run(const Point& point = {}, bool allow_outdated_auth = false);
  std::string path(const ObjectId& id) const { return join_path(store->address(), id.name()); }

  test_support::TempDir directory;
  PosixFileSystem files;
  SystemClock clock;
  Key key;
  std::unique_ptr<Store> store;
  SegmentWriter writer;
  std::string warnings;
  bool auth_enabled = false;        ///< In database().
  std::uint64_t auth_revision = 1;  ///< The one in database().

 private:
  void change(schema::KeyValueView kv, bool deleted);

  Time wall_time(std::int64_t revision) const;

  std::map<std::string, std::string> records_;  ///< The bucket `key`.
  std::map<std::string, std::pair<std::int64_t, std::int64_t>>
      live_;  ///< Creation revision and version.
  std::chrono::seconds clock_error_{};
  testing::SimFileSystem disk_;
  int databases_ = 0;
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
