#include <doctest/doctest.h>

#include "format/crypto.h"
#include "small_archive.h"
#include "truss/test_support/contents.h"

namespace truss::archive_test {
namespace {

/// A WatchResponse with a put at each of `revisions`.
std::string watch_response(std::initializer_list<std::int64_t> revisions, bool fragment = false) {
  std::string response, buffer;
  PbWriter(response).field_varint(7, fragment ? 1 : 0);
  for (const std::int64_t revision : revisions) {
    std::string event;
    PbWriter(event).put_bytes(2, canonical({.key = "k", .mod_revision = revision}, buffer));
    PbWriter(response).put_bytes(11, event);
  }
  return response;
}

TEST_CASE("a transaction in fragments is delivered only when it is complete") {
  ChangeDecoder decoder(5);
  std::deque<Change> changes;
  REQUIRE(decoder.take(watch_response({5, 6}, true), {}, changes));
  REQUIRE(decoder.take(watch_response({}), {}, changes));
  REQUIRE(changes.size() == 1);
  REQUIRE(decoder.take(watch_response({6, 7}), {}, changes));
  REQUIRE(changes.size() == 3);
  CHECK(changes[1].records == changes[0].records + changes[0].records);
}

TEST_CASE("a watch that skips or repeats a revision ends the timeline") {
  std::deque<Change> changes;
  for (const std::string& response :
       {watch_response({6}), watch_response({4}), watch_response({5, 7})}) {
    CHECK(fails(ChangeDecoder(5).take(response, {}, changes), Code::kDataLoss));
  }
}

TEST_CASE("a later format is rejected by name, and unknown records are ignored") {
  SmallArchive small;
  small.writer.note(static_cast<Tag>(99), "of a later release");
  small.put("a", "1");
  small.close_segment();
  CHECK(small.keys_at() == "a=1 ");
  const std::string preamble("TRUSSARC\2\0\0\0", 12), frame("\1\0\0\0?", 5);
  overwrite(small.path({1, 2}), preamble + frame + sha256({sha256({preamble}), frame}));
  CHECK(fails(read_catalog(*small.store), Code::kFailedPrecondition, "format version 2"));
}

TEST_CASE("key files survive an editor, detect typos and are never replaced") {
  const test_support::TempDir directory;
  PosixFileSystem files;
  const Key key = make_key_files(files, directory / "key").value();
  CHECK(fails(make_key_files(files, directory / "key"), Code::kAlreadyExists));
  CHECK((files.stat(directory / "key")->mode & 0077) == 0);
  CHECK(read_key_file(files, directory / "key").value().private_key == key.private_key);
  std::string text = test_support::contents(directory / "key.pub");
  overwrite(directory / "copy", "\xef\xbb\xbf" + text.insert(text.size() - 1, "\r"));
  CHECK(read_key_file(files, directory / "copy").value().id() == key.id());
  text[40] = text[40] == '0' ? '1' : '0';
  overwrite(directory / "copy", text);
  CHECK(fails(read_key_file(files, directory / "copy"), Code::kInvalidArgument, "mistyped"));
}

TEST_CASE("times and periods are parsed in the forms that people type") {
  const Time noon = parse_time("2026-03-17T12:00:00Z", {}).value();
  CHECK(time_text(noon) == "2026-03-17T12:00:00.000Z");
  CHECK(time_text(parse_time("2026-03-17 14:00+02:00", {}).value()) == time_text(noon));
  CHECK(time_text(parse_time("1d90m ago", noon).value()) == "2026-03-16T10:30:00.000Z");
  CHECK(parse_time("2026-03-17 12:00", {}, "UTC") == noon);
  for (const char* bad : {"", "tuesday", "2026-02-30 10:00", "-5m ago", "infinite-future"})
    CHECK_FALSE(parse_time(bad, noon));
  for (const char* bad : {"", "7", "0s", "d", "1d-1h", "999999999d"})
    CHECK_FALSE(parse_period(bad));
}

}  // namespace
}  // namespace truss::archive_test
