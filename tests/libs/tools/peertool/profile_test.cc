#include "truss/peertool/profile.h"

#include <doctest/doctest.h>

#include "profile_json.h"
#include "truss/common/process.h"
#include "truss/test_support/temp_dir.h"
#include "truss/wal/wal.h"

using namespace truss;
using namespace truss::peertool;

TEST_CASE("a profile comes back from its JSON as it was") {
  const Profile profile{.heartbeats_per_second = 10,
                        .appends_per_second = 123,
                        .posts_per_second = 1,
                        .append_sizes = {{100, 3}, {5000, 0.5}}};
  const auto back = parse_profile(profile_json(profile), "p.json");
  REQUIRE(back.has_value());
  CHECK(profile_json(*back) == profile_json(profile));
}

TEST_CASE("extreme numbers in a profile are read as zero or rejected") {
  const auto with_posts = [](const std::string& rate) {
    return parse_profile(
        R"({"a \" 1e999": 0, "heartbeats_per_second": 1.5e1, "appends_per_second": 0,
        "append_sizes": [{"bytes": 1e3, "weight": 1}], "posts_per_second": )" +
            rate + "}",
        "p");
  };
  for (const char* zero : {"0e60", "-0.000000000000000000000000000000", "0e-2147483647",
                           "1e-2147483647", "1.00000000001e-2147483647"}) {
    CAPTURE(zero);
    const auto profile = with_posts(zero);
    REQUIRE(profile.has_value());
    CHECK(profile->posts_per_second == 0);
    CHECK(profile->heartbeats_per_second == 15);
  }
  for (const char* invalid : {"1e999", "0e60e6", "01", "1.", "1.e2"}) {
    CAPTURE(invalid);
    const auto profile = with_posts(invalid);
    REQUIRE_FALSE(profile.has_value());
    CHECK(profile.error().message.find("line 2 ") != std::string::npos);
  }
}

TEST_CASE("profiles that can't be driven are refused") {
  Profile profile;
  CHECK(parse_profile(profile_json(profile), "p").has_value());
  const auto code = [](const Profile& p) {
    return parse_profile(profile_json(p), "p").error().code;
  };
  profile.append_sizes = {};
  CHECK(code(profile) == Code::kInvalidArgument);
  profile.append_sizes = {{2u << 20, 1}};
  CHECK(code(profile) == Code::kInvalidArgument);
  profile.append_sizes = {{10, -1}};
  CHECK(code(profile) == Code::kInvalidArgument);
  profile = {};
  profile.appends_per_second = -1;
  CHECK(code(profile) == Code::kInvalidArgument);
  profile = {.heartbeats_per_second = 0, .appends_per_second = 0};
  CHECK(code(profile) == Code::kInvalidArgument);
  CHECK(parse_profile("{", "p").error().code == Code::kCorruption);
  profile = {.appends_per_second = 1e9};
  CHECK(code(profile) == Code::kInvalidArgument);
  CHECK(parse_profile("[]", "p").error().code == Code::kCorruption);
  CHECK(parse_profile(std::string(100'000, '['), "p").error().code == Code::kCorruption);
  CHECK(parse_profile("{\"appends_per_second\": 5}", "p").error().message ==
        "p: invalid profile: key `heartbeats_per_second` is missing");
  for (const std::string rate : {"Infinity", "NaN", "1e999", "9e308"}) {
    CAPTURE(rate);
    CHECK_FALSE(parse_profile(R"({"heartbeats_per_second": 0, "posts_per_second": 0,
        "append_sizes": [{"bytes": 1, "weight": 1}], "appends_per_second": )" +
                                  rate + "}",
                              "p"));
  }
}

TEST_CASE("sizes are recorded from a log that is in use, which stays as it is") {
  test_support::TempDir dir;
  PosixFileSystem files;
  SystemProcess process;
  REQUIRE(files.make_dir(dir / "member", 0700).has_value());
  const auto log =
      wal::Wal::create(files, process, dir / "member/wal",
                       wal::encode_identity({raft::NodeId(1), 2}), {.sync_record = false});
  REQUIRE(log.has_value());
  std::vector<raft::Entry> entries;
  for (std::uint64_t i = 1; i <= 40; ++i) {
    const std::size_t size = i % 4 == 0 ? 4096 : 100;
    entries.push_back({raft::Term(1), raft::Index(i), raft::EntryType::kNormal,
                       SharedBytes::copy(std::string(size, 'x'))});
  }
  entries.push_back({raft::Term(1), raft::Index(41)});  // a new leader's empty one
  (*log)->save({raft::Term(1), {}, raft::Index(1)}, entries);
  const auto names = files.list(dir / "member/wal").value();
  const auto profile = record_profile(files, dir.path());
  REQUIRE(profile.has_value());
  REQUIRE(profile->append_sizes.size() == 2);
  CHECK(profile->append_sizes[0].bytes == 100);
  CHECK(profile->append_sizes[0].weight == 30);
  CHECK(profile->append_sizes[1].bytes == 4096);
  CHECK(profile->append_sizes[1].weight == 10);
  CHECK(files.list(dir / "member/wal").value() == names);
}

TEST_CASE("no log is said") {
  test_support::TempDir dir;
  PosixFileSystem files;
  CHECK(record_profile(files, dir.path()).error().code == Code::kNotFound);
}

TEST_CASE("profile: errors name the field, and whole numbers may have a fraction of zero") {
  const auto with = [](const std::string& entry) {
    return parse_profile(R"({"heartbeats_per_second": 1, "appends_per_second": 1,
        "posts_per_second": 0, "append_sizes": [{"bytes": 1, "weight": 1}, )" +
                             entry + "]}",
                         "p");
  };
  CHECK(with(R"({"bytes": 5.0, "weight": 1})").value().append_sizes[1].bytes == 5);
  CHECK(with(R"({"weight": 1, "bytes": 1e3})").value().append_sizes[1].bytes == 1000);
  for (const std::string bytes : {"5.5", "-1", "\"5\"", "null", "[]", "1e30", "2000000"}) {
    CAPTURE(bytes);
    CHECK(with(R"({"weight": 1, "bytes": )" + bytes + "}")
              .error()
              .message.find("`append_sizes[1].bytes` must be") != std::string::npos);
  }
  CHECK(with(R"({"bytes": 5})").error().message.ends_with("`append_sizes[1].weight` is missing"));
  CHECK(with("5").error().message.ends_with("`append_sizes[1]` must be an object"));
  CHECK(with("{bytes}").error().message.find("line 2") != std::string::npos);
}
