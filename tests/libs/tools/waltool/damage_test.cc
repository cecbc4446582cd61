// Damages databases and snapshots, and runs every command that checks or reads them. No command may
// print a wrong value that a checksum covers, and no two verdicts may contradict each other.
// TRUSS_DAMAGES sets the number of seeds, and TRUSS_SEED repeats a single one.
#include <set>

#include "tools.h"
#include "truss/bolt/meta.h"
#include "truss/common/coding.h"
#include "truss/test_support/soak.h"
#include "truss/tool/exit_code.h"

namespace truss::walctl_test {
namespace {

constexpr std::size_t kPage = 4096;

constexpr const char* kAllRecords = "boltctl dump @ key";
/// These commands print one line for each item, so they may stop after some correct lines.
const std::vector<std::string> kListings = {
    "boltctl dump @ -o json",
    "boltctl dump @ key --reverse --limit 30",
    kAllRecords,
    "boltctl keys @ key",
    "boltctl get @ meta consistent_index",
    "boltctl get @ key KEY",
    "snapctl get @ -o json",
    "snapctl history @ -o json",
    "snapctl hashkv @",
    "snapctl diff /intact.db @ --touched",
};
/// The figures of these commands also describe the file, including its size.
const std::vector<std::string> kSummaries = {
    "boltctl info @ -o json", "boltctl stats @",
    "boltctl buckets @",      "boltctl top @",
    "boltctl plot @",         "boltctl freelist show @",
    "snapctl status @",       "boltctl compact @ --dry-run",
};
const std::vector<std::string> kCopies = {"boltctl compact @ --to /copy.db",
                                          "snapctl cut @ /copy.db"};
/// These commands may skip checksums.
const std::vector<std::string> kRawReaders = {"boltctl pages @", "boltctl page @ 2 3 4 5",
                                              "boltctl scan @ --prefix KEY"};
const std::vector<std::string> kWalReaders = {"walctl info @ -o json", "walctl survey @ -o json",
                                              "walctl history @ KEY -o json"};

std::set<std::string> lines_of(const std::string& text) {
  std::set<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.insert(line);
  return lines;
}

/// Returns the fields in walctl's JSON that come from the database. Zero stands for an unknown one.
std::set<std::string> database_fields(const std::string& json) {
  std::set<std::string> fields;
  for (const char* name : {"\"consistentIndex\":", "\"revision\":", "\"compactRevision\":"}) {
    for (auto at = json.find(name); at != std::string::npos; at = json.find(name, at + 1)) {
      const std::string field = json.substr(at, json.find_first_of(",}", at) - at);
      if (!field.ends_with(":0") && !field.ends_with(":null")) fields.insert(field);
    }
  }
  return fields;
}

/// An intact file, and what the commands print for it.
struct Subject {
  enum class Checksums { kNone, kSha256, kPages, kAddedAfterDamage };

  Subject(std::string title, Files intact, Checksums kind)
      : name(std::move(title)), files(std::move(intact)), checksums(kind) {
    files["/intact.db"] = files.at(path());
    Tools tools(files);
    key = *lines_of(tools.run("snapctl get /intact.db --keys-only").out).rbegin();
    // With the newest meta page lost, the tools read the previous commit and say so.
    Files previous = files;
    const auto slot = static_cast<std::size_t>(metas().slot);
    previous[path()].replace(slot * kPage, kPage, kPage, '\0');
    Tools older(previous);
    for (const auto* lines : {&kListings, &kSummaries, &kWalReaders}) {
      for (const std::string& line : *lines) {
        if (lines == &kWalReaders && !is_member()) continue;
        const Output output = tools.run(filled(line));
        REQUIRE_MESSAGE(output.code == 0, name, ": ", line, ": ", output.err);
        right[line] = output.out;
        earlier[line] = older.run(filled(line)).out;
      }
    }
  }

  bool is_member() const { return files.contains(kDatabase); }
  std::string path() const { return is_member() ? kDatabase : kSnapshot; }
  bool is_protected() const {
    return checksums == Checksums::kSha256 || checksums == Checksums::kPages;
  }
  bolt::MetaChoice metas() const { return bolt::choose_meta(files.at(path()), "").value(); }
  std::string filled(std::string line) const {
    line.replace(line.find('@'), 1, is_member() ? "/data" : kSnapshot);
    if (const auto at = line.find("KEY"); at != std::string::npos) line.replace(at, 3, key);
    return line;
  }

  std::string name;
  Files files;
  Checksums checksums;
  std::string key;
  std::map<std::string, std::string> right, earlier;
};

Files with_stored_freelist(Files files) {
  Tools tools(files);
  REQUIRE(tools.run("boltctl freelist convert /data --form synced --in-place").code == 0);
  files[kDatabase] = read_file(tools.disk, kDatabase).value();
  return files;
}

std::vector<Subject> make_subjects() {
  using enum Subject::Checksums;
  return {{"Truss's database", stored().truss_member, kPages},
          {"etcd's snapshot", stored().etcd_snapshot, kSha256},
          {"etcd's database", stored().etcd_member, kNone},
          {"Truss's snapshot", stored().truss_snapshot, kPages},
          {"Truss's database with a freelist", with_stored_freelist(stored().truss_member), kPages},
          {"etcd's snapshot of a corrupt database", stored().etcd_snapshot, kAddedAfterDamage}};
}

/// Damages the first `pages` pages of `bytes`, or its end. Returns what it did.
std::string damage(std::string& bytes, std::size_t pages, SeededRandom& random) {
  const auto used_byte = [&](std::size_t first, std::size_t count) {
    std::size_t at = first + random.below(count);
    for (int i = 0; i < 100 && bytes[at] == '\0'; ++i) at = first + random.below(count);
    return at;
  };
  const auto flip = [&](std::size_t at) {
    bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.below(8)));
    return "a flipped bit at " + std::to_string(at);
  };
  const auto zero = [&](std::size_t at, std::size_t count) {
    std::fill_n(bytes.data() + at, std::min(count, bytes.size() - at), '\0');
    return std::to_string(count) + " zeros at " + std::to_string(at);
  };
  const std::size_t at = used_byte(0, pages * kPage), page = at / kPage * kPage;
  switch (random.below(14)) {
    case 0:
      return flip(page + random.below(64));
    case 1:
      return flip(random.below(2) * kPage + random.below(bolt::kExtendedMetaBytes));
    case 2:
      return zero(random.below(2) * kPage + random.below(14) * 8, 512);
    case 3:
      return flip(bytes.size() - 1 - random.below(32));
    case 4:
      return zero(at / 512 * 512, 512);
    case 5:
      return zero(page, kPage);
    case 6:
      for (std::size_t i = at; i < std::min(at + 8, bytes.size()); ++i)
        bytes[i] = static_cast<char>(random.next());
      return "8 random bytes at " + std::to_string(at);
    case 7: {  // After a lost write, a page holds what an earlier commit stored there.
      const std::size_t from = used_byte(2 * kPage, (pages - 2) * kPage) / kPage * kPage;
      bytes.replace(page + 8, kPage - 8, bytes.substr(from + 8, kPage - 8));
      return "the page at " + std::to_string(from) + " also at " + std::to_string(page);
    }
    case 8:
      bytes.resize(random.below(2) == 0 ? page + kPage * random.below(2) : at);
      return "a truncation to " + std::to_string(bytes.size());
    case 9:
      bytes.resize(bytes.size() + random.below(80) - 40, 'x');
      return "a new size of " + std::to_string(bytes.size());
    default:
      return flip(at);
  }
}

/// The commands' results for one damaged file.
class Trial {
 public:
  Trial(const Subject& subject, const Files& files)
      : subject_(subject),
        bytes_(files.at(subject.path())),
        same_size_(bytes_.size() == subject.files.at(subject.path()).size()),
        tools_(files),
        check_(run("boltctl check @")),
        verify_(run("snapctl verify @")) {}

  /// Returns the violations.
  std::vector<std::string> judge() {
    compare_checks();
    if (subject_.is_member()) compare_fsck();
    for (const std::string& line : kListings) check_listing(line);
    for (const std::string& line : kSummaries) check_summary(line);
    for (const std::string& line : kCopies) check_copy(line);
    for (const std::string& line : kRawReaders) read(line);
    check_salvage();
    const Output restore = run("snapctl restore @ --data-dir /restored --dry-run");
    expect(verify_.code != 0 || restore.code == 0, "restore rejects a sound file", restore);
    expect(read_file(tools_.disk, subject_.path()).value() == bytes_, "the file has changed", {});
    return violations_;
  }
  bool is_detected() const { return verify_.code != 0; }
  std::uint64_t commands() const { return commands_; }

 private:
  Output run(const std::string& line) {
    ++commands_;
    return tools_.run(line.find('@') == std::string::npos ? line : subject_.filled(line));
  }
  void expect(bool holds, const std::string& violation, const Output& output) {
    if (!holds) violations_.push_back(violation + ": " + (output.err + output.out).substr(0, 500));
  }
  static bool warns_of_lost_commit(const Output& output) {
    return output.says("which may not be the latest");
  }

  void compare_checks() {
    const Output status = run("snapctl status @");
    const bool lacks_hash = verify_.says("it has no SHA-256 trailer");
    expect(check_.code <= 1 && verify_.code <= 1, "a check gives no verdict", verify_);
    expect(check_.code == 0 || verify_.code != 0, "verify misses what check finds", check_);
    expect(check_.code == 0 || status.code != 0, "status misses what check finds", check_);
    expect(status.code == 0 || verify_.code != 0, "verify misses what status finds", status);
    // Only verify decodes the records, and only verify requires a hash.
    if (subject_.is_protected() && !lacks_hash)
      expect(verify_.code == 0 || check_.code != 0, "check misses what verify finds", verify_);
    if (subject_.is_protected() && !subject_.is_member() && bytes_ != subject_.files.at(kSnapshot))
      expect(verify_.code != 0, "verify accepts a changed snapshot", verify_);
    if (verify_.says("Every record is readable")) {
      const Output keys = run("snapctl get @");
      expect(keys.code == 0, "a record is not readable", keys);
    }
  }

  void compare_fsck() {
    const Output fsck = run("walctl fsck @ -o json");
    const bool reports = fsck.code != 0 || fsck.says("the database has a fault");
    expect(verify_.code == 0 || reports, "fsck misses what verify finds", verify_);
    expect(!reports || verify_.code != 0, "verify misses what fsck finds", fsck);
    for (const std::string& line : kWalReaders) {
      const Output output = run(line);
      const auto known = database_fields(subject_.right.at(line) + subject_.earlier.at(line));
      if (subject_.is_protected())
        expect(std::ranges::includes(known, database_fields(output.out)), line + " is wrong",
               output);
    }
  }

  /// Runs a command, which may report corruption only if the checks do.
  Output read(const std::string& line) {
    Output output = run(line);
    expect(output.code != tool::kCorruptInput || verify_.code != 0,
           "verify misses what " + line + " finds", output);
    if (subject_.is_protected() && verify_.code == 0)
      expect(output.code == 0, line + " fails on a sound file", output);
    return output;
  }

  void check_listing(const std::string& line) {
    const Output output = read(line);
    if (!subject_.is_protected()) return;
    const std::string& right = subject_.right.at(line);
    if (!warns_of_lost_commit(output) && output.code == 0)
      return expect(output.out == right, line + " succeeds with wrong output", output);
    auto allowed =
        lines_of(right + (warns_of_lost_commit(output) ? subject_.earlier.at(line) : ""));
    auto printed = lines_of(output.out);
    std::erase_if(printed, [](const std::string& text) { return text.starts_with("damage:"); });
    // A listing that skips corrupt records reaches further intact ones before its limit.
    if (line.ends_with("--limit 30")) allowed.merge(lines_of(subject_.right.at(kAllRecords)));
    // A SHA-256 hash cannot locate the damage, so boltctl prints everything after a warning.
    if (subject_.checksums == Subject::Checksums::kSha256 && output.code == tool::kCorruptInput &&
        output.says("any of the following output may be corrupt"))
      return;
    const bool compares_commits =
        line.starts_with("snapctl diff") || line.starts_with("snapctl hashkv");
    if (!warns_of_lost_commit(output) || !compares_commits)
      expect(std::ranges::includes(allowed, printed), line + " prints a wrong line", output);
  }

  void check_summary(const std::string& line) {
    Output output = read(line);
    // `boltctl info` shows a revision that a corrupt page hides as unknown, and everything else.
    const std::string unknown = "\"revision\":null", &right = subject_.right.at(line);
    if (const auto at = output.out.find(unknown); at != std::string::npos) {
      expect(verify_.code != 0, "verify misses what " + line + " finds", output);
      const auto known = right.find("\"revision\":");
      output.out.replace(at, unknown.size(), right.substr(known, right.find(',', known) - known));
    }
    if (subject_.is_protected() && same_size_ && output.code == 0 && !warns_of_lost_commit(output))
      expect(output.out == right, line + " succeeds with wrong output", output);
  }

  void expect_right_copy(const std::string& line) {
    const Output keys = run("snapctl get /copy.db -o json");
    expect(keys.out == subject_.right.at("snapctl get @ -o json"), line + " copies wrong keys",
           keys);
  }

  void check_copy(const std::string& line) {
    const Output output = read(line);
    if (subject_.is_protected() && output.code == 0 && !warns_of_lost_commit(output))
      expect_right_copy(line);
    (void)tools_.disk.remove("/copy.db");
  }

  void check_salvage() {
    const Output output = read("boltctl salvage @ --to /copy.db");
    if (subject_.is_protected() && output.code == 0) expect_right_copy("salvage");
  }

  const Subject& subject_;
  const std::string& bytes_;
  const bool same_size_;
  Tools tools_;
  std::uint64_t commands_ = 0;
  const Output check_, verify_;
  std::vector<std::string> violations_;
};

std::vector<std::uint64_t> seeds_to_run() {
  if (const char* seed = std::getenv("TRUSS_SEED")) return {std::strtoull(seed, nullptr, 10)};
  const char* count = std::getenv("TRUSS_DAMAGES");
  return test_support::rotated_seeds(
      count == nullptr ? 24 : test_support::soak_share(std::strtoull(count, nullptr, 10)));
}

}  // namespace

TEST_CASE("all tools give one answer about a damaged file") {
  const std::vector<Subject> subjects = make_subjects();
  const std::vector<std::uint64_t> seeds = seeds_to_run();
  std::uint64_t detected = 0, commands = 0;
  for (const std::uint64_t seed : seeds) {
    const Subject& subject = subjects[seed % subjects.size()];
    const bool rehash = subject.checksums == Subject::Checksums::kAddedAfterDamage;
    Files files = subject.files;
    std::string& bytes = files[subject.path()];
    if (rehash) bytes = without_hash(bytes);
    SeededRandom random(seed);
    std::string what;
    for (const std::string intact = bytes; bytes == intact;)
      what = damage(bytes, subject.metas().meta.high_water, random);
    if (rehash) bytes = with_hash(bytes);
    Trial trial(subject, files);
    for (const std::string& violation : trial.judge())
      FAIL_CHECK("seed ", seed, ", ", subject.name, " with ", what, ": ", violation);
    detected += trial.is_detected() ? 1U : 0U;
    commands += trial.commands();
  }
  MESSAGE(seeds.size(), " damaged files, ", detected, " reported by verify, ", commands,
          " commands");
  CHECK((detected > 0 || seeds.size() == 1));
}

}  // namespace truss::walctl_test
