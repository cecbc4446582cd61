#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>

#include "truss/tool/checked_output.h"
#include "truss/tool/command.h"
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
