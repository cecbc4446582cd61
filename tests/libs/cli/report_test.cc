#include "truss/tool/report.h"

#include <doctest/doctest.h>

#include <sstream>

#include "truss/tool/progress.h"

using namespace truss;
using namespace truss::tool;

namespace {

Table sample() {
  Table table({{"ID", "id"}, {"KEY", "key"}, {"OK", "ok"}});
  table.add({std::uint64_t{7}, Bytes{std::string("a\0\xC3\xA9", 4)}, true});
  table.add({std::uint64_t{1234}, Bytes{"b"}, false});
  return table;
}

struct TickingClock final : Clock {
  mutable MonoTime time{};
  MonoTime now() const override { return time; }
  WallTime wall() const override { return {}; }
};

}  // namespace

TEST_CASE("report: a table as text, box and JSON") {
  CHECK(sample().render(Format::kText) == R"(  ID  KEY     OK
   7  a\x00é  true
1234  b       false
)");
  CHECK(sample().render(Format::kTable) == R"(+------+--------+-------+
|   ID | KEY    | OK    |
+------+--------+-------+
|    7 | a\x00é | true  |
| 1234 | b      | false |
+------+--------+-------+
)");
  CHECK(sample().render(Format::kJson) ==
        R"([{"id":7,"key":"YQDDqQ==","keyText":"a\\x00é","ok":true},)"
        R"({"id":1234,"key":"Yg==","keyText":"b","ok":false}])"
        "\n");
}

TEST_CASE("report: one huge cell stays on one line, and does not make the other rows huge") {
  const std::string huge(100'000, 'x');
  Table table({{"VALUE", "value"}, {"OK", "ok"}});
  table.add({Bytes{huge}, true});
  for (int row = 0; row < 10; ++row) table.add({Bytes{"small"}, true});
  for (const Format format : {Format::kText, Format::kTable}) {
    const std::string text = table.render(format);
    CHECK(text.find(huge) != std::string::npos);
    CHECK(text.size() < 2 * huge.size());
  }
}

TEST_CASE("report: a record as text, box and JSON") {
  Record record;
  record.add("hash", "hash", std::uint64_t{0xffffffffffffffff}).add("size", "totalSize", 0.5);
  CHECK(record.render(Format::kText) == "hash: 18446744073709551615\nsize: 0.5\n");
  CHECK(record.render(Format::kJson) == "{\"hash\":18446744073709551615,\"totalSize\":0.5}\n");
  CHECK(record.render(Format::kTable).find("| hash  | 18446744073709551615 |") !=
        std::string::npos);
}

TEST_CASE("report: a field can have one value for scripts and another for people") {
  Record record;
  record.add("size", "bytes", shown_as(2048, "2 KiB"))
      .add("term", "term", known_if(false, 0))
      .add("vote", "vote", known_if(true, 3U))
      .add("revision", "revision", std::optional<std::string>())
      .show("note", "a\nb");
  record.also("unknown", record.unknown());
  CHECK(record.text() ==
        "size:     2 KiB\nterm:     unknown\nvote:     3\nrevision: unknown\nnote:     a\\nb\n");
  CHECK(record.render(Format::kJson) ==
        R"({"bytes":2048,"term":0,"vote":3,"revision":null,"unknown":["term"]})"
        "\n");
}

TEST_CASE("report: lists and records nest in JSON") {
  Record record;
  record.also("ranges", std::vector<std::vector<int>>{{1, 2}, {}})
      .also("db", Record().also("ok", true))
      .also("keys", Cell::of_keys({"a"}))
      .also("rows", each(std::vector{1, 2}, [](int id) { return Record().also("id", id); }));
  CHECK(record.render(Format::kJson) ==
        R"({"ranges":[[1,2],[]],"db":{"ok":true},"keys":[{"key":"YQ==","keyText":"a"}],)"
        R"("rows":[{"id":1},{"id":2}]})"
        "\n");
  CHECK(record.text().empty());
  CHECK(record.render(Format::kTable).empty());
}

TEST_CASE("report: sections, lines and tables appear in the order in which they were added") {
  const auto row = [](int id) { return Record().add("ID", "id", id).also("odd", id % 2 == 1); };
  Record record;
  record.add("long title", "a", 1)
      .lines("steps", {"x\ty"}, {.indent = "  ", .column = "STEP"})
      .section("db", Record().add("b", "b", 2), "db\n")
      .table("rows", {row(1), row(100)}, "\n")
      .table("none", {}, "never\n")
      .list("notes", {Record().also("page", 7).line("page 7")})
      .next("walctl fsck d");
  CHECK(record.text() ==
        "long title: 1\n  x\\ty\ndb\nb: 2\n\n ID\n  1\n100\npage 7\nnext: walctl fsck d\n");
  CHECK(record.render(Format::kJson) ==
        R"({"a":1,"steps":["x\ty"],"db":{"b":2},"rows":[{"id":1,"odd":true},)"
        R"({"id":100,"odd":false}],"none":[],"notes":[{"page":7}],"next":"walctl fsck d"})"
        "\n");
  CHECK(record.render(Format::kTable).find("+\n| STEP |\n+------+\n| x\\ty |\n") !=
        std::string::npos);
  CHECK(Record().next("").text().empty());
}

TEST_CASE("report: a record can be nested in JSON and aligned with its parent in text") {
  const Record inner = Record().add("b", "b", shown_as(Bytes{"x"}, "y")).line("end");
  Record record;
  record.add("long", "a", 1).also("inner", inner).show(inner);
  CHECK(record.text() == "long: 1\nb:    y\nend\n");
  CHECK(record.render(Format::kJson) == "{\"a\":1,\"inner\":{\"b\":\"eA==\",\"bText\":\"x\"}}\n");
  CHECK(Record().also(inner).render(Format::kJson) == inner.render(Format::kJson));
  CHECK(Record().also(inner).text().empty());
}

TEST_CASE("report: nested JSON has its commas right") {
  std::string out;
  JsonWriter json(out);
  json.begin_object().key("a").begin_array().value(1).begin_object().end_object();
  json.begin_array().end_array().null().end_array().field("b", "x\n").end_object();
  CHECK(out == R"({"a":[1,{},[],null],"b":"x\n"})");
}

TEST_CASE("progress: nothing before 500 ms, then ten lines a second, wiped at the end") {
  std::ostringstream out;
  std::ostringstream err;
  Console console{out, err, false, true};
  TickingClock clock;
  {
    Progress progress(console, clock, true, "reading", 4 << 20);
    clock.time += std::chrono::milliseconds(499);
    progress.update(1 << 20);
    CHECK(err.str().empty());
    clock.time += std::chrono::milliseconds(501);
    progress.update(1 << 20);
    progress.update(2 << 20);
    CHECK(err.str() == "\r\033[Kreading: 1.0 MiB of 4.0 MiB, 25 %, 1.0 MiB/s, 3 s left");
  }
  CHECK(err.str().ends_with("left\r\033[K"));
}

TEST_CASE("progress: none where stderr is no terminal") {
  std::ostringstream out;
  std::ostringstream err;
  Console console{out, err};
  TickingClock clock;
  Progress progress(console, clock, true, "reading", 0);
  clock.time += std::chrono::seconds(5);
  progress.update(1);
  CHECK(err.str().empty());
}
