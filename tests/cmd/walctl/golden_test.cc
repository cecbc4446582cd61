#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "stream_decoder.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/contents.h"
#include "truss/test_support/source_dir.h"
#include "truss/test_support/tool_documents.h"
#include "walctl.h"

using namespace truss;
using rapidjson::Document;
using rapidjson::Value;
using walctl_test::environment;
using walctl_test::Run;
using walctl_test::run;

namespace {

/// Compares with tests/cmd/walctl/golden/NAME; TRUSS_REWRITE=1 writes it anew, to be reviewed.
void check_golden(const std::string& name, const std::string& text) {
  const std::string path = truss::test_support::source_dir() + "/tests/cmd/walctl/golden/" + name;
  if (std::getenv("TRUSS_REWRITE") != nullptr) std::ofstream(path, std::ios::binary) << text;
  CHECK_MESSAGE(test_support::contents(path) == text, path, " differs");
}

/// The next command names the directory that was asked for.
std::string without_path(std::string text, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    const std::size_t at = word.starts_with("/") ? text.find(word) : std::string::npos;
    if (at != std::string::npos) text.replace(at, word.size(), "DIR");
  }
  return text;
}

/// Compares what the command prints with NAME.txt and NAME.json. Returns the JSON.
/// Standard error must contain `note`, or be empty if that is.
std::string check_forms(const std::string& name, std::vector<std::string> words,
                        const std::string& note = "") {
  const Run text = run(words);
  words.insert(words.end(), {"-o", "json"});
  const Run json = run(words);
  CHECK(text.code == json.code);
  if (words.front() == "fsck")
    CHECK(text.code == (name.starts_with("bitflip") ? 11 : name.starts_with("torn") ? 10 : 0));
  CHECK(text.err.empty() == note.empty());
  CHECK(text.err.find(note) != std::string::npos);
  check_golden(name + ".txt", without_path(text.out, words));
  check_golden(name + ".json", without_path(json.out, words));
  return json.out;
}

/// Every file's size, times and mode.
std::string state_of(const std::string& dir) {
  std::string out;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir)) {
    struct stat info {};
    REQUIRE(::lstat(entry.path().c_str(), &info) == 0);
    out += entry.path().string() + " " + std::to_string(info.st_size) + " " +
           std::to_string(info.st_mtim.tv_sec) + "." + std::to_string(info.st_mtim.tv_nsec) + " " +
           std::to_string(info.st_ctim.tv_sec) + "." + std::to_string(info.st_ctim.tv_nsec) + " " +
           std::to_string(info.st_mode) + "\n";
  }
  return out;
}

Document parsed(const std::string& json) {
  Document out;
  out.Parse(json.c_str());
  REQUIRE_FALSE(out.HasParseError());
  return out;
}

/// Numbers, texts, lists of numbers.
bool same(const Value& a, const Value& b) {
  if (a.IsUint64() && b.IsUint64()) return a.GetUint64() == b.GetUint64();
  if (a.IsString() && b.IsString()) return std::string(a.GetString()) == b.GetString();
  if (!a.IsArray() || !b.IsArray() || a.Size() != b.Size()) return false;
  for (unsigned i = 0; i < a.Size(); ++i)
    if (!same(a[i], b[i])) return false;
  return true;
}

void check_info(const Value& info, const Value& wal) {
  CHECK(std::string(info["memberId"].GetString()) == wal["metadata"]["node_id"].GetString());
  CHECK(std::string(info["clusterId"].GetString()) == wal["metadata"]["cluster_id"].GetString());
  const Value& segments = wal["segments"];
  REQUIRE(info["segments"].Size() == segments.Size());
  bool damaged = false;
  for (unsigned i = 0; i < segments.Size(); ++i) {
    CHECK(same(info["segments"][i]["name"], segments[i]["name"]));
    CHECK(same(info["segments"][i]["fileBytes"], segments[i]["file_bytes"]));
    damaged |= !segments[i]["first_bad_record_offset"].IsNull();
    if (damaged) continue;
    CHECK(same(info["segments"][i]["records"], segments[i]["records"]));
    CHECK(same(info["segments"][i]["usedBytes"], segments[i]["valid_bytes"]));
    CHECK(same(info["segments"][i]["crcAtEnd"], segments[i]["rolling_crc_at_end"]));
  }
  if (damaged) return;  // the manifest stops where etcd's reader does
  CHECK(same(info["term"], wal["hard_state"]["term"]));
  CHECK(same(info["vote"], wal["hard_state"]["vote"]));
  CHECK(same(info["commit"], wal["hard_state"]["commit"]));
  CHECK(same(info["lastIndex"], wal["last_entry"]["index"]));
  CHECK(same(info["lastTerm"], wal["last_entry"]["term"]));
  CHECK(same(info["entryRecords"], wal["entry_records"]));
  CHECK(same(info["confChangeIndexes"], wal["confchange_indexes"]));
  for (unsigned i = 0; i < wal["snapshot_records_index_term"].Size(); ++i) {
    CHECK(same(info["snapshotRecords"][i]["index"], wal["snapshot_records_index_term"][i][0]));
    CHECK(same(info["snapshotRecords"][i]["term"], wal["snapshot_records_index_term"][i][1]));
  }
}

}  // namespace

TEST_CASE("golden: the artefacts of real etcd, as text and JSON, with their manifest's values") {
  test_support::for_each_directory(
      test_support::artefacts(),
      [](const std::string& artefact, const std::string& dir, const Value& entry) {
        CAPTURE(artefact);
        CAPTURE(dir);
        const std::string path = test_support::unpacked(artefact + ".tar.xz") + "/" + dir;
        const std::string before = state_of(path);
        const std::string name = artefact + "-" + dir;
        const bool short_log = artefact == "restored" || artefact == "cluster3-removed-member";
        for (const std::string command : {"info", "fsck", "verify", "dump"}) {
          if (command == "dump" && !short_log) continue;
          const std::string json = check_forms(name + "." + command, {command, path});
          if (command == "info") check_info(parsed(json), entry["wal"]);
        }
        if (short_log) {
          check_golden(name + ".dump.fields.txt", run({"dump", "--fields", path}).out);
          check_golden(name + ".dump.redacted.json",
                       run({"dump", "--fields", "--redact", "-o", "json", path}).out);
        }
        run({"top", path});
        run({"log", path, "--prefix", "a"});
        run({"history", path, "a"});
        run({"survey", path});
        run({"repair", "--dry-run", path});
        if (short_log) run({"dump", "--raw", path});
        CHECK(state_of(path) == before);
      });
}

TEST_CASE("golden: what happened to a key, and who writes most") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  check_forms("single-s1.etcd.history", {"history", dir, "key/021"});
  for (const std::string by : {"prefix", "key", "operation", "user"}) {
    check_forms("single-s1.etcd.top-" + by, {"top", "-n", "5", "--by", by, dir},
                by == "prefix" || by == "key" ? "both branches of each transaction" : "");
  }
}

TEST_CASE("golden: which member of a cluster to go on with") {
  const auto before = std::filesystem::current_path();
  std::filesystem::current_path(test_support::unpacked("cluster3.tar.xz"));  // shown as given
  check_forms("cluster3.survey", {"survey", "c3.etcd", "c1.etcd", "c2.etcd"});
  std::filesystem::current_path(before);
}

TEST_CASE("golden: manual and completions in the tree are those of the commands") {
  test_support::check_tool_documents(walctl::Commands(environment()).root(),
                                     truss::test_support::source_dir() + "/docs/");
}

TEST_CASE("commands: what is wrong ends with the right code") {
  CHECK(run({"fsck"}).code == 2);
  CHECK(run({"fsck", "/nowhere"}).code == 3);
  CHECK(run({"dump", "/nowhere", "--entry-type", "Odd"}).code == 2);
  CHECK(run({"repair", "/nowhere"}).code == 3);
}

TEST_CASE("commands: those that only look name the process that has the log, and go on") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const std::string wal = dir + "/member/wal";
  const std::vector<std::vector<std::string>> all = {{"info", dir},          {"verify", dir},
                                                     {"fsck", dir},          {"dump", dir},
                                                     {"dump", "--raw", dir}, {"survey", dir}};
  std::vector<Run> alone;
  for (const auto& words : all) alone.push_back(run(words));
  PosixFileSystem files;
  const auto segment = files.open(wal + "/0000000000000000-0000000000000000.wal", {.write = true});
  REQUIRE((*segment)->try_lock(LockKind::kOfd, true));
  for (std::size_t i = 0; i < all.size(); ++i) {
    const Run now = run(all[i]);
    CAPTURE(all[i][0]);
    CHECK(alone[i].err.empty());
    CHECK(now.err == "walctl: " + wal + ": in use, held by process " + std::to_string(::getpid()) +
                         " (tests-walctl)\n");
    // The survey replaces its advice with a note, and fsck omits its forecast.
    const std::string forecast = all[i][0] == "fsck" ? "\nA Truss member starts (intact)\n" : "";
    CHECK(now.out.substr(0, now.out.find("a member is running")) + forecast ==
          alone[i].out.substr(0, alone[i].out.find("this is the only member")));
    CHECK(now.code == alone[i].code);
  }
}

TEST_CASE("a dry run fails on a directory in use, unless the real run would change nothing") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  PosixFileSystem files;
  const auto segment =
      files.open(dir + "/member/wal/0000000000000000-0000000000000000.wal", {.write = true});
  REQUIRE((*segment)->try_lock(LockKind::kOfd, true));
  const Run dry = run({"reset-members", "-n", "--initial-cluster", "a=http://a:1", dir});
  CHECK(dry.code == 5);
  CHECK(dry.err.find("in use, held by process") != std::string::npos);
  CHECK(run({"repair", "-n", dir}).code == 0);
}

TEST_CASE("dump: a program decodes each entry") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const std::string decoder =
      truss::test_support::source_dir() + "/tests/cmd/walctl/length-decoder";
  const Run text =
      run({"dump", "--start-index", "4", "--end-index", "6", "--stream-decoder", decoder, dir});
  CHECK_MESSAGE(text.code == 0, text.err);
  CHECK_MESSAGE(text.out.find(" digits\n") != std::string::npos, text.out);
  const Run json = run({"dump", "-o", "json", "--start-index", "4", "--end-index", "5",
                        "--stream-decoder", decoder, dir});
  const Document entry = parsed(json.out);
  CHECK(std::string(entry["decoderStatus"].GetString()) == "OK");
  CHECK(std::string(entry["decodedData"].GetString()) ==
        std::to_string(entry["bytes"].GetUint64() * 2) + " digits");
  CHECK(run({"dump", "--stream-decoder", "/bin/true", dir}).code != 0);
  CHECK(run({"dump", "--stream-decoder", "/nowhere/decoder", dir}).code == 3);
}

TEST_CASE("dump: a decoder's line is taken apart as etcd-dump-logs does it") {
  CHECK(walctl::parse_decoder_line("OK|some data").status == "OK");
  CHECK(walctl::parse_decoder_line("OK|some data").data == "some data");
  CHECK(walctl::parse_decoder_line("no bar").data == "no bar");
  CHECK(walctl::parse_decoder_line("OK|a|b").data == "ab");
  CHECK(walctl::parse_decoder_line("OK|a|b").status.starts_with("OK(*WARNING"));
}

TEST_CASE("dump: the types of etcd-dump-logs choose entries, and a raw dump takes no filter") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const auto lines = [&](const std::string& types) {
    const Run dumped = run({"dump", "--entry-type", types, dir});
    CHECK(dumped.code == 0);
    return std::ranges::count(dumped.out, '\n');
  };
  const auto all = lines("Normal,ConfigChange");
  CHECK(lines("ConfigChange") == 1);
  CHECK(lines("Request") == 2);  // the member's attributes and the cluster version
  CHECK(lines("InternalRaftRequest") == all - 3);
  CHECK(lines("IRRPut") + lines("IRRDeleteRange") + lines("IRRTxn") + lines("IRRCompaction") +
            lines("IRRLeaseGrant") + lines("IRRLeaseRevoke") <
        lines("InternalRaftRequest"));
  for (const std::vector<std::string>& filter : std::vector<std::vector<std::string>>{
           {"--entry-type", "IRRPut"}, {"--end-index", "9"}, {"--fields"}, {"--redact"}}) {
    std::vector<std::string> words = {"dump", "--raw", dir};
    words.insert(words.end(), filter.begin(), filter.end());
    CHECK(run(words).code == 2);
  }
  CHECK(run({"dump", "--raw", "--start-index", "100", dir}).code == 0);
}

TEST_CASE("log: the entries that touch keys with a prefix, and no others") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const std::string all = run({"dump", "-o", "json", dir}).out;
  for (const std::string prefix : {"key/", "key/00", "bulk/", "multi", "txn/", "lease/", "none"}) {
    std::string want;
    std::istringstream lines(all);
    for (std::string line; std::getline(lines, line);) {
      const Document entry = parsed(line);
      if (!entry.HasMember("keys")) continue;
      const auto touches = [&](const Value& touch) {
        const std::string key = touch["keyText"].GetString();
        if (std::string(touch["operation"].GetString()) == "range") return false;
        if (!touch.HasMember("rangeEnd") || key >= prefix) return key.starts_with(prefix);
        return std::string(touch["rangeEndText"].GetString()) > prefix;
      };
      const Value& keys = entry["keys"];
      if (std::any_of(keys.Begin(), keys.End(), touches)) want += line + "\n";
    }
    CHECK_MESSAGE(run({"log", "--prefix", prefix, "-o", "json", dir}).out == want, prefix);
    CHECK(want.empty() == (prefix == "none"));
  }
}

TEST_CASE("dump, log and history: no value is shown if it is to be redacted") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  for (const char* form : {"text", "json", "table"}) {
    for (const std::vector<std::string>& command : std::vector<std::vector<std::string>>{
             {"dump", dir}, {"dump", dir, "--fields"}, {"log", dir}, {"history", dir, "key/021"}}) {
      std::vector<std::string> words = command;
      words.insert(words.end(), {"--redact", "-o", form});
      const Run hidden = run(words);
      CHECK(hidden.code == 0);
      for (const char* value : {"value-0", "dmFsdWUtM", "m29", "3.4.0"})
        CHECK_MESSAGE(hidden.out.find(value) == std::string::npos, command[0], " ", form);
    }
  }
}

TEST_CASE("reset-members: only copies of one directory become members of one cluster") {
  const std::string base = test_support::unpacked("cluster3.tar.xz");
  const auto cluster = [&](const std::string& dir, const std::string& name) {
    const Run dry =
        run({"reset-members", "-o", "json", "-n", "--cluster-token", "same", "--initial-cluster",
             "a=http://a:1,b=http://b:1", "--name", name, base + "/" + dir});
    REQUIRE_MESSAGE(dry.code == 0, dry.err);
    return std::string(parsed(dry.out)["clusterId"].GetString());
  };
  CHECK(cluster("c1.etcd", "a") == cluster("c1.etcd", "b"));
  // c2 ends at the same entry of the same term.
  CHECK(cluster("c1.etcd", "a") != cluster("c2.etcd", "b"));
}

TEST_CASE("reset-members: what it is given is checked, and a dry run changes nothing") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const std::string before = state_of(dir);
  CHECK(run({"reset-members", dir}).code == 2);
  CHECK(run({"reset-members", "--initial-cluster", "s1", dir}).code == 2);
  CHECK(run({"reset-members", "--initial-cluster", "s1=http://a:port", dir}).code == 2);
  const Run undo =
      run({"reset-members", "--dry-run", "--undo", dir + "/member/remember.undo", dir});
  CHECK(undo.code == 2);
  CHECK(undo.err.find("--undo cannot be combined with --dry-run") != std::string::npos);
  CHECK(run({"reset-members", "--initial-cluster", "s1=ftp://a:1", dir}).code == 2);
  CHECK(run({"reset-members", "--initial-cluster", "a=http://a:1,b=http://b:1", dir}).code == 2);
  CHECK(run({"reset-members", "--initial-cluster", "a=http://a:1,b=http://a:1", "--name", "a", dir})
            .code == 2);
  const Run dry = run({"reset-members", "-o", "json", "-n", "--initial-cluster",
                       "a=http://a:1,b=http://b:1", "--name", "b", dir});
  CHECK_MESSAGE(dry.code == 0, dry.err);
  const Document plan = parsed(dry.out);
  CHECK_FALSE(plan["done"].GetBool());
  CHECK(plan["members"].Size() == 2);
  CHECK(plan["bumpRevision"].GetUint64() == 1'000'000'000);
  CHECK(state_of(dir) == before);
}
