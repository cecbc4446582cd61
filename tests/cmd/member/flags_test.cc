#include <doctest/doctest.h>

#include <algorithm>
#include <set>
#include <sstream>

#include "command_line.h"
#include "feature_gates.h"
#include "flag_table.h"
#include "help.h"

using namespace truss;
using namespace truss::member;

namespace {

using Words = std::vector<std::string>;

std::variant<Settings, Exit> read(const Words& words, const Words& environment = {}) {
  PosixFileSystem files;
  return read_settings(words, environment, files);
}

Exit exit_of(const Words& words, const Words& environment = {}) {
  auto got = read(words, environment);
  REQUIRE(std::holds_alternative<Exit>(got));
  return std::get<Exit>(std::move(got));
}

Settings settings_of(const Words& words, const Words& environment = {}) {
  auto got = read(words, environment);
  if (const auto* exit = std::get_if<Exit>(&got)) FAIL(exit->err);
  return std::get<Settings>(std::move(got));
}

}  // namespace

TEST_CASE("flags: what etcd ends with 2, and what with 1") {
  struct Row {
    Words words;
    Words environment;
    int code;
    const char* line;
  };
  const Row rows[] = {
      {{"--no-such"}, {}, 2, "member: flag provided but not defined: -no-such\n"},
      {{"--name"}, {}, 2, "member: flag needs an argument: -name\n"},
      {{"--heartbeat-interval", "x"},
       {},
       2,
       "member: invalid value \"x\" for flag -heartbeat-interval: parse error\n"},
      {{"--force-new-cluster=x"},
       {},
       2,
       "member: invalid boolean value \"x\" for -force-new-cluster: parse error\n"},
      {{"--grpc-keepalive-timeout=5"},
       {},
       2,
       "member: invalid value \"5\" for flag -grpc-keepalive-timeout: parse error\n"},
      {{"--listen-peer-urls=http://127.0.0.1"},
       {},
       2,
       "member: invalid value \"http://127.0.0.1\" for flag -listen-peer-urls: URL address does "
       "not have the form \"host:port\": http://127.0.0.1\n"},
      {{"--initial-cluster-state=maybe"},
       {},
       2,
       "member: invalid value \"maybe\" for flag -initial-cluster-state: invalid value\n"},
      {{"--proxy=x"}, {}, 2, "member: invalid value \"x\" for flag -proxy: invalid value\n"},
      {{"--cors=*,http://x:1"},
       {},
       2,
       "member: invalid value \"*,http://x:1\" for flag -cors: URL scheme must be http, https, "
       "unix, or unixs: *\n"},
      {{"--cors="},
       {},
       2,
       "member: invalid value \"\" for flag -cors: URL scheme must be http, https, unix, or unixs: "
       "\n"},
      {{"--discovery-fallback="},
       {},
       2,
       "member: invalid value \"\" for flag -discovery-fallback: invalid value\n"},
      {{"--log-level=loud"},
       {},
       2,
       "member: invalid value \"loud\" for flag -log-level: invalid value\n"},
      {{"stray"}, {}, 1, "member: 'stray' is not a valid flag\n"},
      {{"--force-new-cluster", "true"}, {}, 1, "member: 'true' is not a valid flag\n"},
      {{"--name=a"},
       {"ETCD_NAME=a"},
       1,
       "member: conflicting environment variable \"ETCD_NAME\" is shadowed by corresponding "
       "command-line flag (either unset environment variable or disable flag)\n"},
      {{},
       {"ETCD_SNAPSHOT_COUNT=many"},
       1,
       "member: invalid value \"many\" for ETCD_SNAPSHOT_COUNT: parse error\n"},
      {{"--max-concurrent-streams=-1"},
       {},
       2,
       "member: invalid value \"-1\" for flag -max-concurrent-streams: strconv.ParseUint: parsing "
       "\"-1\": invalid syntax\n"},
      {{"--max-concurrent-streams=4294967296"},
       {},
       2,
       "member: invalid value \"4294967296\" for flag -max-concurrent-streams: strconv.ParseUint: "
       "parsing \"4294967296\": value out of range\n"},
      {{"--v2-deprecation=not-yet"},
       {},
       2,
       "member: invalid value \"not-yet\" for flag -v2-deprecation: invalid value \"not-yet\"\n"},
      {{"--feature-gates=Nope=true"},
       {},
       2,
       "member: invalid value \"Nope=true\" for flag -feature-gates: unrecognized feature gate: "
       "Nope\n"},
      {{"--compat=3.6", "--feature-gates=PriorityRequest=true"},
       {},
       2,
       "member: invalid value \"PriorityRequest=true\" for flag -feature-gates: unrecognized "
       "feature gate: PriorityRequest\n"},
      {{"--compat=3.4", "--max-learners=2"},
       {},
       2,
       "member: flag provided but not defined: -max-learners (not a flag of etcd 3.4)\n"},
      {{"--compat=3.7", "--experimental-initial-corrupt-check"},
       {},
       2,
       "member: flag provided but not defined: -experimental-initial-corrupt-check (not a flag of "
       "etcd 3.7)\n"}};
  for (const Row& row : rows) {
    const Exit exit = exit_of(row.words, row.environment);
    CHECK(exit.code == row.code);
    CHECK(exit.err == row.line);
    CHECK(exit.out.empty());
  }
}

TEST_CASE("flags: --help fits two screens, and lists only flags that exist") {
  const Exit help = exit_of({"--help"});
  CHECK(help.code == 0);
  CHECK(std::ranges::count(help.out, '\n') < 2 * 24);
  CHECK(help.out.contains("\nEXAMPLES\n"));
  CHECK(help.out.contains("member --help-all"));
  int listed = 0;
  std::istringstream lines(help.out);
  for (std::string line; std::getline(lines, line);) {
    CHECK_MESSAGE(line.size() <= 80, line);
    if (!line.starts_with("  --")) continue;
    ++listed;
    CHECK_MESSAGE(find_flag(line.substr(4, line.find(' ', 4) - 4)) != nullptr, line);
  }
  CHECK(listed == 22);
}

TEST_CASE("flags: --help-all lists every flag") {
  const Exit help = exit_of({"--help-all"});
  CHECK(help.code == 0);
  CHECK(help.out.contains("\nEXAMPLES\n"));
  for (const Flag& flag : all_flags()) CHECK(help.out.contains("\n  --" + std::string(flag.name)));
}

TEST_CASE("flags: --version") {
  const Exit version = exit_of({"--version", "--compat", "3.4"});
  CHECK(version.code == 0);
  CHECK(version.out.starts_with("etcd Version: 3.4.45\nGit SHA: "));
  CHECK(version.out.find("\nTruss Version: 0.") != std::string::npos);
  CHECK(version.out.find("\nTruss Commit: ") != std::string::npos);
  CHECK(version.out.find("\netcd Levels: 3.4, 3.5, 3.6, 3.7, 3.8\nPost-Quantum Key Exchange: ") !=
        std::string::npos);
}

TEST_CASE("flags: the last repeat wins; variables fill in; unknown ones are warned of") {
  const Settings s = settings_of({"-name", "a", "--name=b", "--max-wals=0x10"},
                                 {"PATH=/bin", "ETCD_DATA_DIR=/d", "ETCD_WHAT=1", "ETCD_CORS="});
  CHECK(s.text("name") == "b");
  CHECK(s.number("max-wals") == 16);
  CHECK(s.text("data-dir") == "/d");
  CHECK(s.text("cors").empty());
  REQUIRE(s.warnings.size() == 1);
  CHECK(s.warnings[0].message == "unrecognized environment variable");
  CHECK(s.warnings[0].value == "ETCD_WHAT");  // its value may be a secret
}

TEST_CASE("flags: a variable from a file with Windows line endings causes a warning") {
  const Settings s = settings_of({}, {"ETCD_DATA_DIR=/d\r"});
  CHECK(s.text("data-dir") == "/d\r");  // etcd would have created this directory too.
  REQUIRE(s.warnings.size() == 1);
  CHECK(s.warnings[0].message.find("carriage return") != std::string::npos);
  CHECK(s.warnings[0].value == "ETCD_DATA_DIR");
}

TEST_CASE("flags: variables that only earlier releases know are passed over") {
  const Settings today = settings_of({}, {"ETCD_ENABLE_V2=true", "ETCD_PROXY=on"});
  CHECK_FALSE(today.given("enable-v2"));
  CHECK_FALSE(today.given("proxy"));
  CHECK(today.warnings.size() == 2);
  CHECK(settings_of({}, {"ETCD_ENABLE_V2=no", "ETCD_PROXY_DIAL_TIMEOUT=5s", "ETCD_DEBUG=on",
                         "ETCD_LOG_OUTPUT=/no/such/file"})
            .all() == settings_of({}).all());
  CHECK_FALSE(settings_of({}, {"ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_TIME=0", "ETCD_COMPAT=3.7"})
                  .given("compact-hash-check-time"));
  CHECK(settings_of({}, {"ETCD_COMPAT=3.5", "ETCD_ENABLE_V2=true"}).given("enable-v2"));
  CHECK(settings_of({"--compat=3.5", "--v2-deprecation=not-yet"}).given("v2-deprecation"));
}

TEST_CASE("flags: an empty value is a value") {
  const Settings s = settings_of({"--initial-cluster-token=", "--name", "", "--max-wals=3"});
  CHECK(s.given("initial-cluster-token"));
  CHECK(s.text("initial-cluster-token").empty());
  CHECK(s.text("name").empty());
  CHECK(s.number("max-wals") == 3);
}

TEST_CASE("flags: flags of the past are taken and ignored") {
  const Settings s = settings_of({"--snapshot=1", "-name=a", "-vv", "x"});
  CHECK(s.text("name") == "a");
  CHECK(s.warnings.size() == 2);
}

TEST_CASE("flags: an experimental name counts as the one it grew into") {
  const char* name = "compaction-batch-limit";
  CHECK(settings_of({}).integer(name) == 1000);
  CHECK(settings_of({"--experimental-compaction-batch-limit=7"}).integer(name) == 7);
}

TEST_CASE("flags: every setting may have both its variables, unless the release is 3.6") {
  PosixFileSystem files;
  int twins = 0;
  for (const Flag& grown : all_flags()) {
    const Flag* const old = find_flag("experimental-" + std::string(grown.name));
    if (old == nullptr) continue;
    ++twins;
    CAPTURE(grown.name);
    const std::string unit = grown.type == FlagType::kDuration ? "s" : "";
    const std::string was = "1" + unit;
    const std::string is = grown.type == FlagType::kBool ? "0" : "2" + unit;
    const std::string by_old = variable_name(old->name) + "=" + was;
    const std::string by_new = variable_name(grown.name) + "=" + is;
    CHECK(settings_of({}, {by_old, by_new}).text(grown.name) == is);
    CHECK(settings_of({"--compat=3.7"}, {by_old, by_new}).text(grown.name) == is);
    CHECK(settings_of({}, {by_old, by_new, "ETCD_COMPAT=3.4"}).text(grown.name) == was);
    CHECK(settings_of({"--" + std::string(old->name) + "=" + was}, {by_new}).text(grown.name) ==
          was);
    const bool is_refused =
        std::holds_alternative<Exit>(read_settings({"--compat=3.6"}, {by_old, by_new}, files));
    CHECK(is_refused == (grown.first == server::CompatLevel::k36));
  }
  CHECK(twins > 15);
}

TEST_CASE("flags: so may one that became a feature gate") {
  const auto is_on = [](const std::string& release) {
    const auto gates = feature_gates(
        settings_of({}, {"ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true",
                         "ETCD_FEATURE_GATES=LeaseCheckpoint=true, InitialCorruptCheck = false",
                         "ETCD_COMPAT=" + release}));
    REQUIRE(gates);
    return gates->on("InitialCorruptCheck");
  };
  CHECK(is_on("3.5"));
  CHECK_FALSE(is_on("3.7"));
  CHECK_FALSE(is_on(""));
}

TEST_CASE("flags: every list of URLs gets etcd's spelling") {
  for (const Flag& flag : all_flags()) {
    if (flag.type != FlagType::kUrls && flag.type != FlagType::kUrlsOrStar) continue;
    CAPTURE(flag.name);
    const Settings s =
        settings_of({"--" + std::string(flag.name), "http://b:1, HTTP://A:1\r\n,http://b:1"});
    CHECK(s.text(flag.name) == "http://A:1,http://b:1");
  }
}

TEST_CASE("flags: the table is sound") {
  std::set<std::string_view> names;
  for (const Flag& flag : all_flags()) {
    CAPTURE(flag.name);
    CHECK(names.insert(flag.name).second);
    CHECK_FALSE(is_legacy_flag(flag.name));
    CHECK(flag.first <= flag.last);
    CHECK_FALSE(flag.help.empty());
    if (!flag.default_value.empty()) CHECK(Settings::check(flag, flag.default_value));
  }
}

TEST_CASE("flags: a built-in level counts like --compat unless a level is given") {
  PosixFileSystem files;
  const auto read35 = [&](const Words& words, const Words& environment = {}) {
    return read_settings(words, environment, files, server::CompatLevel::k35);
  };
  const auto level = [&](const Words& words, const Words& environment = {}) {
    return std::get<Settings>(read35(words, environment)).text("compat");
  };
  CHECK(settings_of({}).text("compat").empty());
  CHECK(level({}) == "3.5");
  CHECK(level({"--compat="}) == "3.5");
  CHECK(level({}, {"ETCD_COMPAT="}) == "3.5");
  CHECK(level({"--v2-deprecation=not-yet"}) == "3.5");
  CHECK(level({"--compat=3.6", "--feature-gates=InitialCorruptCheck=true"}) == "3.6");
  CHECK(level({"--feature-gates=InitialCorruptCheck=true"}, {"ETCD_COMPAT=3.6"}) == "3.6");
  CHECK(std::get<Exit>(read35({"--feature-gates=InitialCorruptCheck=true"})).code == 2);
  CHECK(std::get<Exit>(read35({"--compat=3.6"}, {"ETCD_COMPAT=3.6"})).code == 1);
  CHECK(std::get<Exit>(read35({"--version"})).out.starts_with("etcd Version: 3.5."));
}

TEST_CASE("flags: repeated feature gates add up, and a gate's last value counts") {
  const Settings settings =
      settings_of({"--feature-gates=InitialCorruptCheck=true,LeaseCheckpoint=true",
                   "--feature-gates=", "--feature-gates=CompactHashCheck=true",
                   "--feature-gates=LeaseCheckpoint=false"});
  const auto gates = parse_feature_gates(settings.text("feature-gates"));
  REQUIRE(gates);
  CHECK(gates->on("InitialCorruptCheck"));
  CHECK(gates->on("CompactHashCheck"));
  CHECK_FALSE(gates->on("LeaseCheckpoint"));
}
