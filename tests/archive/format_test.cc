#include <doctest/doctest.h>

#include "format/crypto.h"
#include "small_archive.h"
#include "truss/test_support/contents.h"

namespace truss::archive_test {
namespace {

/// A WatchResponse with a put at each of `revisions`.
std::string watch_answer(std::initializer_list<std::int64_t> revisions, bool fragment = false) {
  std::string answer, room;
  PbWriter(answer).field_varint(7, fragment ? 1 : 0);
  for (const std::int64_t revision : revisions) {
    std::string event;
    PbWriter(event).put_bytes(2, canonical({.key = "k", .mod_revision = revision}, room));
    PbWriter(answer).put_bytes(11, event);
  }
  return answer;
}

TEST_CASE("a transaction in fragments counts only when it is whole") {
  ChangeDecoder decoder(5);
  std::deque<Change> changes;
  REQUIRE(decoder.take(watch_answer({5, 6}, true), {}, changes));
  REQUIRE(decoder.take(watch_answer({}), {}, changes));
  REQUIRE(changes.size() == 1);
  REQUIRE(decoder.take(watch_answer({6, 7}), {}, changes));
  REQUIRE(changes.size() == 3);
  CHECK(changes[1].records == changes[0].records + changes[0].records);
}

TEST_CASE("a watch that skips or repeats a revision ends the timeline") {
  std::deque<Change> changes;
  for (const std::string& answer : {watch_answer({6}), watch_answer({4}), watch_answer({5, 7})}) {
    CHECK(fails(ChangeDecoder(5).take(answer, {}, changes), Code::kDataLoss));
  }
}

TEST_CASE("a later format is refused as such, later records are passed over") {
  SmallArchive small;
  small.writer.note(static_cast<Tag>(99), "of a later release");
  small.put("a", "1");
  small.close_segment();
  CHECK(small.keys_at() == "a=1 ");
  const std::string preamble("TRUSSARC\2\0\0\0", 12), frame("\1\0\0\0?", 5);
  overwrite(small.path({1, 2}), preamble + frame + sha256({sha256({preamble}), frame}));
  CHECK(fails(read_catalog(*small.store), Code::kFailedPrecondition, "format 2"));
}

TEST_CASE("key files: as editors save them, never mistyped, never replaced") {
  const test_support::TempDir folder;
  PosixFileSystem files;
  const Key key = make_key_files(files, folder / "key").value();
  CHECK(fails(make_key_files(files, folder / "key"), Code::kAlreadyExists));
  CHECK((files.stat(folder / "key")->mode & 0077) == 0);
  CHECK(read_key_file(files, folder / "key").value().secret_half == key.secret_half);
  std::string text = test_support::contents(folder / "key.pub");
  overwrite(folder / "copy", "\xef\xbb\xbf" + text.insert(text.size() - 1, "\r"));
  CHECK(read_key_file(files, folder / "copy").value().id() == key.id());
  text[40] = text[40] == '0' ? '1' : '0';
  overwrite(folder / "copy", text);
  CHECK(fails(read_key_file(files, folder / "copy"), Code::kInvalidArgument, "mistyped"));
}

TEST_CASE("times and periods as people type them") {
  const Time noon = parse_time("2026-03-17T12:00:00Z", {}).value();
  CHECK(time_text(noon) == "2026-03-17T12:00:00.000Z");
  CHECK(time_text(parse_time("2026-03-17 14:00+02:00", {}).value()) == time_text(noon));
  CHECK(time_text(parse_time("1d90m ago", noon).value()) == "2026-03-16T10:30:00.000Z");
  CHECK(parse_time("2026-03-17 14:00", {}));
  for (const char* bad : {"", "tuesday", "2026-02-30 10:00", "-5m ago"})
    CHECK_FALSE(parse_time(bad, noon));
  for (const char* bad : {"", "7", "0s", "d", "1d-1h", "999999999d"})
    CHECK_FALSE(parse_period(bad));
}

}  // namespace
}  // namespace truss::archive_test
