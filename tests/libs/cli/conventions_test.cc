#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>

#include "truss/tool/checked_output.h"
#include "truss/tool/command.h"
#include "truss/tool/documents.h"
#include "truss/tool/report.h"

namespace truss::tool {
namespace {

std::string printed_in(std::size_t columns, const Table& table, Format format) {
  std::ostringstream out;
  Console console{.out = out, .err = out, .columns = columns};
  Command root("sample", "print a table");
  root.run([&](Console& to) { return to.out << table.render(format) ? 0 : 1; });
  REQUIRE(run_tool(root, {}, console) == 0);
  return out.str();
}

}  // namespace

TEST_CASE("a table fits every terminal without losing text") {
  Table table({{"KEY", "key"}, {"LAST INDEX", "last"}, {"REMARK", "remark"}});
  table.add({"/a/" + std::string(70, 'x'), std::uint64_t{12345}, std::string("xx xx xx xx xx xx")});
  for (const Format format : {Format::kText, Format::kTable}) {
    CHECK(printed_in(200, table, format) == printed_in(0, table, format));
    for (std::size_t columns = 20; columns < 120; ++columns) {
      const std::string text = printed_in(columns, table, format);
      CHECK(std::ranges::count(text, 'x') == 82);
      CHECK(text.find("12345") != std::string::npos);
      std::istringstream lines(text);
      for (std::string line; std::getline(lines, line);) CHECK(line.size() <= columns);
    }
  }
}

TEST_CASE("an ignored option is reported once, in the spelling that the user typed") {
  const auto warnings = [](const std::vector<std::string>& words) {
    std::uint64_t rows = 0;
    bool all = false;
    Command root("sample", "list rows");
    root.option("--rows", "N", "", &rows).flag("--all", "", &all);
    root.ignores_with("--limit,--rows", "--all").run([](Console&) { return 0; });
    root.use_shared_names();
    std::ostringstream out, err;
    Console console{out, err};
    CHECK(run_tool(root, words, console) == 0);
    return err.str();
  };
  CHECK(warnings({"--rows=3", "--all"}) == "sample: warning: --rows has no effect with --all\n");
  CHECK(warnings({"-n", "3", "--all"}) == "sample: warning: --limit has no effect with --all\n");
  CHECK(warnings({"--limit=3", "--all=false"}).empty());
  CHECK(warnings({"--all"}).empty());
}

TEST_CASE("repeated selectors add up, and any other repeated option is reported") {
  const auto printed = [](const std::vector<std::string>& words) {
    std::vector<std::string> prefixes;
    std::string peers = "default", to;
    bool force = false;
    Command root("sample", "select");
    root.option("--prefix", "P", "", &prefixes).option("--peers", "URLS", "", &peers);
    root.option("--to,--out", "FILE", "", &to).flag("--force", "", &force).comma_list("--peers");
    root.run([&](Console& c) { return c.out << prefixes.size() << peers << to ? 0 : 1; });
    std::ostringstream out;
    Console console{out, out};
    CHECK(run_tool(root, words, console) == 0);
    return out.str();
  };
  const std::string dropped = " was given more than once; only the last value is used\n";
  CHECK(printed({"--prefix=a", "--prefix=b", "--peers=a,b", "--peers=c"}) == "2a,b,c");
  CHECK(printed({"--to=a", "--out=b"}) == "sample: warning: --to" + dropped + "0defaultb");
  CHECK(printed({"--force", "--force=false"}) == "sample: warning: --force" + dropped + "0default");
  CHECK(printed({"--to=a", "--to=a", "--force", "--force"}) == "0defaulta");
}

TEST_CASE("the first screen lists tasks, --help-all lists the rest, and aliases appear nowhere") {
  std::string text;
  Command root("sample", "do things");
  root.task("get KEY", "print a key").remark("See also: other");
  const auto succeed = [](Console&) { return 0; };
  root.command("get", "print")
      .alias("oldname")
      .option("--limit,-z,--oldflag", "N", "", &text)
      .option("--rare", "N", "", &text)
      .advanced("--rare")
      .run(succeed);
  root.command("surgery", "cut").run(succeed);
  const auto printed = [&](const std::vector<std::string>& words, int code = 0) {
    std::ostringstream out;
    Console console{out, out};
    CHECK(run_tool(root, words, console) == code);
    return out.str();
  };
  CHECK(printed({"--help"}).starts_with("sample: do things\n\n  get KEY  print a key\nSee also"));
  CHECK(printed({}, 2) == printed({"--help"}));
  CHECK(printed({"help"}) == printed({"--help"}));
  CHECK(printed({"help", "get"}) == printed({"get", "--help"}));
  CHECK(printed({"--help"}).find("surgery") == std::string::npos);
  CHECK(printed({"--help-all"}).find("surgery") != std::string::npos);
  CHECK(printed({"get", "--help"}).find("--rare") == std::string::npos);
  CHECK(printed({"get", "--help-all"}).find("--rare") != std::string::npos);
  CHECK(printed({"oldname", "-z", "1", "--oldflag=1"}).empty());
  std::string all = printed({"--help-all"}) + printed({"get", "--help-all"});
  for (const Document& document : documents(root)) all += document.text;
  for (const char* alias : {"oldname", "oldflag", "-z"})
    CHECK_MESSAGE(all.find(alias) == std::string::npos, alias);
}

TEST_CASE("a streamed table prints rows before it ends, and looks like a table in memory") {
  const std::vector<Column> columns{{"KEY", "key"}, {"N", "n"}};
  for (const Format format : {Format::kText, Format::kTable, Format::kJson}) {
    for (const std::uint64_t rows : {0u, 3u, 1000u, 2500u}) {
      std::ostringstream out;
      TableStream stream(out, columns, format);
      Table table(columns);
      for (std::uint64_t n = rows; n > 0; --n) {
        stream.add({Bytes{"key"}, n});
        table.add({Bytes{"key"}, n});
      }
      CHECK(out.str().empty() == (rows <= 1000));
      stream.finish();
      CHECK(out.str() == table.render(format));
    }
  }
}

TEST_CASE("checked output ends with the last whole line that was known to be valid") {
  std::ostringstream out;
  Console console{out, out, true};
  bool valid = true;
  {
    const CheckedOutput output(console, [&] { return valid; });
    console.out << "first\nsec";
    valid = false;
    console.out << "ond\n";
    valid = true;
    console.out << "third\n";
  }
  console.out << "after\n";
  CHECK(out.str() == "first\nafter\n");
}

}  // namespace truss::tool
