#include "truss/tool/command.h"

#include <doctest/doctest.h>

#include <sstream>

#include "truss/tool/exit_code.h"
#include "truss/tool/output.h"

using namespace truss;
using namespace truss::tool;

namespace {

// A tool with one of everything; prints what it was given.
struct Sample {
  OutputOptions output;
  std::string dir;
  std::vector<std::string> more;
  std::optional<std::uint64_t> from;
  std::vector<std::string> keys;
  std::string kind = "put";
  bool dry_run = false;
  Command root{"sample", "show how it is done"};
  std::ostringstream out;
  std::ostringstream err;

  Sample() {
    add_output_options(root, output);
    root.command("look", "look at it")
        .argument("DIR", "where", &dir, Hint::kFolder)
        .arguments("FILE", "what else", &more, 0, Hint::kFile)
        .option("--from", "REV", "first revision", &from)
        .option("-k,--key", "KEY", "key, may be repeated", &keys)
        .choice("--kind", "KIND", "kind of it", &kind, {"put", "delete"})
        .flag("-n,--dry-run", "change nothing", &dry_run)
        .example("All of it:", "sample look /x")
        .run([this](Console& console) {
          console.out << dir << " " << more.size() << " " << from.value_or(0) << " " << keys.size()
                      << " " << kind << " " << dry_run << " " << output.format_name;
          return 7;
        });
    root.command("time", "tell it")
        .parsed("--at", "TIME", "when", [](const std::string& text) -> Result<> {
          if (text != "noon") return fail(Code::kInvalidArgument, "only noon");
          return {};
        });
  }

  int run(const std::vector<std::string>& words) {
    Console console{out, err};
    return run_tool(root, words, console);
  }
};

}  // namespace

TEST_CASE("command: words reach their variables, in any order and spelling") {
  Sample sample;
  CHECK(sample.run({"look", "--key=a", "/x", "-k", "b", "f1", "--from", "9", "f2", "--kind",
                    "delete", "-n", "-o", "json"}) == 7);
  CHECK(sample.out.str() == "/x 2 9 2 delete 1 json");
}

TEST_CASE("command: an option that takes a list takes one word each time") {
  Sample sample;
  CHECK(sample.run({"look", "-k", "b", "/x"}) == 7);
  CHECK(sample.out.str() == "/x 0 0 1 put 0 text");
}

TEST_CASE("command: a value that means something to CLI11 arrives unchanged in every spelling") {
  for (const std::string value : {"[a,b]", "[[aa]]", "[]", "{}", "%%", "++", "--",
                                  "\x1f"
                                  "a",
                                  "--key=[a]"}) {
    for (std::vector<std::string> words : std::vector<std::vector<std::string>>{
             {"--key", value}, {"--key=" + value}, {"-k", value}, {"-k" + value}}) {
      CAPTURE(words.front());
      CAPTURE(value);
      words.insert(words.begin(), {"look", "/x"});
      Sample sample;
      CHECK(sample.run(words) == 7);
      CHECK(sample.keys == std::vector{value});
    }
  }
}

TEST_CASE("command: a flag may be given its value") {
  Sample sample;
  sample.dry_run = true;
  CHECK(sample.run({"look", "/x", "--dry-run=false"}) == 7);
  CHECK_FALSE(sample.dry_run);
}

TEST_CASE("command: what is wrong is said on stderr, with exit code 2") {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{},
                                             {"look"},
                                             {"sing"},
                                             {"look", "/x", "--form", "1"},
                                             {"look", "/x", "--from", "-1"},
                                             {"look", "/x", "--kind", "get"},
                                             {"look", "/x", "-o", "xml"},
                                             {"time", "--at", "dawn"}}) {
    Sample sample;
    CHECK(sample.run(words) == kUsage);
    CHECK(sample.out.str().empty());
    CHECK(sample.err.str().find("See: sample") != std::string::npos);
  }
}

TEST_CASE("command: a slip is named, with what was probably meant") {
  const auto said = [](const std::vector<std::string>& words) {
    Sample sample;
    CHECK(sample.run(words) == kUsage);
    return sample.err.str().substr(0, sample.err.str().find('\n'));
  };
  CHECK(said({}) == "sample: missing command; expected one of: look, time");
  CHECK(said({"loko", "/x"}) == "sample: no such command: loko, did you mean look?");
  CHECK(said({"sing"}) == "sample: no such command: sing");
  CHECK(said({"look", "/x", "--dryrun"}) ==
        "sample: no such option: --dryrun, did you mean --dry-run?");
  CHECK(said({"look", "/x", "--ouptut=json"}) ==
        "sample: no such option: --ouptut, did you mean --output?");
  CHECK(said({"look", "--rev"}) == "sample: no such option: --rev");
  CHECK(said({"look", "/x", "--at"}) ==
        "sample: no such option: --at (it is an option of `sample time`)");
  CHECK(said({"time", "/x"}) == "sample: unexpected argument: /x");
  CHECK(said({"time", "--", "--at"}) == "sample: unexpected argument: --at");
  CHECK(said({"time", "-k"}) == "sample: no such option: -k (it is an option of `sample look`)");
  const std::string misplaced = " is an option of `sample look`; put it after `look`";
  CHECK(said({"--from", "9", "look", "/x"}) == "sample: --from" + misplaced);
  CHECK(said({"--from=9", "look", "/x"}) == "sample: --from" + misplaced);
  CHECK(said({"-ka", "look", "/x"}) == "sample: -k" + misplaced);
}

TEST_CASE("command: an empty selector never widens a selection") {
  const auto selected = [](const std::vector<std::string>& words) {
    std::vector<std::string> keys;
    std::vector<std::string> prefixes;
    std::string at;
    std::string types;
    Command root("sample", "select keys");
    root.arguments("KEY", "key", &keys, 0)
        .option("--prefix", "PREFIX", "prefix", &prefixes)
        .option("--at", "TIME", "time", &at)
        .option("--entry-type", "LIST", "types", &types)
        .comma_list("--entry-type")
        .run([&](Console& console) {
          for (const std::string& key : keys) console.out << key << ";";
          for (const std::string& prefix : prefixes) console.out << prefix << "*;";
          console.out << at << types;
          return 0;
        });
    std::ostringstream out;
    Console console{out, out};
    const int code = run_tool(root, words, console);
    return std::to_string(code) + " " + out.str().substr(0, out.str().find(','));
  };
  CHECK(selected({}) == "0 ");
  CHECK(selected({"--prefix", "/a", "--prefix", ""}) == "0 /a*;");
  CHECK(selected({"--prefix=", "--prefix", "/a", ""}) == "0 /a*;");
  CHECK(selected({"--prefix", "", "k"}) == "0 k;");
  CHECK(selected({"--at", "noon", "--at", ""}) == "0 noon");
  CHECK(selected({"--entry-type=", "--entry-type=put"}) == "0 put");
  CHECK(selected({""}) == "2 sample: KEY is empty");
  CHECK(selected({"--prefix=", "--at", "noon"}) == "0 noon");
  CHECK(selected({"k", "--at", ""}) == "2 sample: --at is empty");
  CHECK(selected({"--entry-type", ""}) == "2 sample: --entry-type is empty");
}

TEST_CASE("command: help keeps to the width of a terminal") {
  std::string text = "words";
  for (int i = 0; i < 60; ++i) text += " and words";
  bool many = false;
  Command command("sample", text);
  command.describe(text).flag("--many", text, &many).example(text, text);
  const std::string start = "sample " + std::string(60, 'x');
  command.example("Quoted:", start + " --at 'a -b c d e f'");
  CHECK(help_text(command).ends_with(start + " \\\n      --at 'a -b c d e f'\n"));
  std::istringstream lines(help_text(command));
  int full = 0;
  for (std::string line; std::getline(lines, line);) {
    CHECK(line.size() <= 80);
    full += line.size() > 70 ? 1 : 0;
  }
  CHECK(full > 10);
}

TEST_CASE("command: help of the root and of a command, wherever it is asked for") {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"look", "--help"}, {"look", "/x", "-h"}}) {
    Sample sample;
    CHECK(sample.run(words) == kFine);
    CHECK(sample.out.str().find("sample look DIR [FILE...] [options]") != std::string::npos);
    CHECK(sample.out.str().find("EXAMPLES\n  All of it:\n    sample look /x") != std::string::npos);
    CHECK(sample.out.str().find("(put, delete) (default put)") != std::string::npos);
    CHECK(sample.out.str().find("--output FORMAT") != std::string::npos);
  }
  Sample sample;
  CHECK(sample.run({"--help"}) == kFine);
  CHECK(sample.out.str().find("look at it") != std::string::npos);
}

TEST_CASE("command: the version") {
  Sample sample;
  CHECK(sample.run({"--version"}) == kFine);
  const std::string said = sample.out.str();
  CHECK(said.starts_with("sample version 0."));
  CHECK(said.find("\nTruss Commit: ") != std::string::npos);
  CHECK(said.ends_with("\netcd Levels: 3.4, 3.5, 3.6, 3.7, 3.8\n"));
}

TEST_CASE("exit codes of errors") {
  CHECK(exit_code_of({Code::kInvalidArgument, ""}) == 2);
  CHECK(exit_code_of({Code::kUnknown, ""}) == 3);
  CHECK(exit_code_of({Code::kNotFound, ""}) == 3);
  CHECK(exit_code_of({Code::kNotFound, "", ENODATA}) == 4);
  CHECK(exit_code_of({Code::kCorruption, ""}) == 4);
  CHECK(exit_code_of({Code::kUnavailable, ""}) == 5);
  CHECK(exit_code_of({Code::kCanceled, ""}) == 130);
}
