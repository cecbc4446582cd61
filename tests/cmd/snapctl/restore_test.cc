// The revisions and IDs that `snapctl restore` chooses, and the inputs that it rejects.
#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>

#include "../../libs/tools/snaptool/small_db.h"
#include "snapctl.h"
#include "truss/cluster/member.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"

namespace truss::snaptool_test {
namespace {

struct RestoreRuns {
  using Words = std::vector<std::string>;

  int type(const Words& words) {
    std::ostringstream output, errors;
    tool::Console console{output, errors};
    const int code = tool::run_tool(Snapctl(posix).root(), words, console);
    out = output.str();
    err = errors.str();
    return code;
  }
  /// Restores into a new directory.
  int restore(const std::string& source, Words flags = {}) {
    made = dir / ("restored" + std::to_string(++runs));
    flags.insert(flags.begin(), {"restore", source, "--data-dir", made});
    return type(flags);
  }
  std::string value_of(const std::string& title) const {
    const std::size_t start = out.find_first_not_of(' ', out.find(title + ":") + title.size() + 1);
    return out.substr(start, out.find('\n', start) - start);
  }
  std::string cluster_of(const std::string& source, const Words& flags = {}) {
    REQUIRE_MESSAGE(restore(source, flags) == tool::kFine, err);
    return value_of("cluster");
  }
  std::string file(const std::string& name, const std::string& bytes) const {
    write_file(dir / name, bytes);
    return dir / name;
  }
  bool reports(const std::string& part) const { return err.find(part) != std::string::npos; }

  test_support::TempDir dir;
  const std::string snapshot = test_support::artefact_dir() + "/snapshot.db";
  std::string out, err, made;
  int runs = 0;
};

TEST_CASE_FIXTURE(RestoreRuns, "restore raises the revision and says so, unless it is to keep it") {
  for (const Words& flags : {Words{}, Words{"--mark-compacted"}}) {
    REQUIRE(restore(snapshot, flags) == tool::kFine);
    CHECK(value_of("revision") == "1000000271");
    CHECK(value_of("compacted") == "1000000271");
    CHECK(reports("--keep-revisions"));
    CHECK(std::ranges::count(err, '\n') == 1);
  }
  REQUIRE(restore(snapshot, {"--bump-revision", "1000"}) == tool::kFine);
  CHECK(value_of("compacted") == "1271");
  REQUIRE(restore(snapshot, {"--keep-revisions"}) == tool::kFine);
  CHECK(value_of("revision") == "271");
  CHECK(err.empty());
  CHECK(restore(snapshot, {"--keep-revisions", "--bump-revision", "1"}) == tool::kUsage);
  CHECK(restore(snapshot, {"--keep-revisions", "--mark-compacted"}) == tool::kUsage);
}

TEST_CASE_FIXTURE(RestoreRuns, "restore derives the IDs from the data and the bump") {
  const std::string other = dir / "other.db";
  write_db(other, known_history());
  const std::string ids = cluster_of(snapshot);
  CHECK(cluster_of(file("copy.db", contents(snapshot))) == ids);
  CHECK(cluster_of(snapshot, {"--skip-hash-check"}) == ids);
  CHECK(cluster_of(snapshot, {"--dry-run"}) == ids);
  CHECK(cluster_of(other, {"--skip-hash-check"}) != ids);
  CHECK(cluster_of(snapshot, {"--bump-revision", "2000000000"}) != ids);
  CHECK(cluster_of(snapshot, {"--initial-cluster-token", "second"}) != ids);

  const std::string of_etcdutl = cluster::id_text(cluster::compute_cluster_id(
      {cluster::compute_member_id({"http://localhost:2380"}, "etcd-cluster")}));
  CHECK(ids != of_etcdutl);
  CHECK(cluster_of(snapshot, {"--keep-revisions"}) == of_etcdutl);
  const std::string directory = made;
  const std::string of_directory = cluster_of(directory, {"--keep-revisions"});
  CHECK(of_directory != of_etcdutl);
  CHECK(cluster_of(directory, {"--keep-revisions", "--dry-run"}) == of_directory);
}

TEST_CASE_FIXTURE(RestoreRuns, "restore --dry-run fails as the real run does") {
  const std::string image = contents(snapshot);
  std::string changed = image;
  changed[changed.find("value-2")] = 'V';
  REQUIRE(restore(snapshot) == tool::kFine);
  const std::string without_wal = made;
  REQUIRE(remove_all(posix, without_wal + "/member/wal"));
  for (const std::string& source :
       {dir / "missing.db", file("text.db", "not a snapshot\n"), file("changed.db", changed),
        file("short.db", image.substr(0, 20000)),
        file("plain.db", image.substr(0, image.size() - 32)), without_wal}) {
    INFO(source);
    const int code = restore(source);
    const std::string message = err.substr(0, err.find('\n'));
    CHECK(code != tool::kFine);
    CHECK(reports(source));
    CHECK_FALSE(exists(posix, made));
    CHECK(restore(source, {"--dry-run"}) == code);
    CHECK_MESSAGE(err.starts_with(message), err, message);
  }
  CHECK(restore(dir / "changed.db", {"--dry-run", "--skip-hash-check"}) == tool::kFine);
  CHECK(restore(without_wal + "/member/snap/db", {"--dry-run"}) == tool::kFine);
  CHECK_FALSE(exists(posix, made));
}

TEST_CASE_FIXTURE(RestoreRuns, "a database that may have lost its last commit is not copied") {
  const std::string db = dir / "db";
  write_db(db, known_history());
  CHECK(type({"cut", db, dir / "intact.db"}) == tool::kFine);
  const std::string intact = contents(db);
  int rejected = 0;
  for (const std::size_t page : {0U, 1U}) {
    write_file(db, std::string(intact).replace(page * 4096 + 16, 64, 64, 'x'));
    const int code = type({"cut", db, file("cut.db", "older")});
    CHECK((code == tool::kFine || contents(dir / "cut.db") == "older"));
    if (code == tool::kFine) continue;
    ++rejected;
    CHECK(reports("next: boltctl salvage " + db));
    CHECK(restore(db, {"--skip-hash-check"}) == tool::kCorruptInput);
    CHECK_FALSE(exists(posix, made));
  }
  CHECK(rejected > 0);
}

TEST_CASE_FIXTURE(RestoreRuns, "an error names the output, and not its temporary file") {
  CHECK(type({"cut", snapshot, dir / "absent/cut.db"}) == tool::kIo);
  CHECK_MESSAGE((reports("absent/cut.db") && !reports(".part")), err);
}

}  // namespace
}  // namespace truss::snaptool_test
