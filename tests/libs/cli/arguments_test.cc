#include "truss/tool/arguments.h"

#include <doctest/doctest.h>

#include "truss/common/join.h"

namespace truss::tool {
namespace {

/// Returns what the process list shows of a command line whose words are separated by spaces.
std::string in_process_list(const std::string& line) {
  std::vector<std::string> words = split(line, ' ');
  std::string program = "program";
  std::vector<char*> argv{program.data()};
  for (std::string& word : words) argv.push_back(word.data());
  CHECK(join_words(take_arguments(argv), " ") == line);
  return join_words(words, " ");
}

TEST_CASE("arguments: secrets are hidden in every spelling") {
  CHECK(in_process_list("--user me:a:b --user=me:a=b") == "--user me:*** --user=me:***");
  CHECK(in_process_list("--password a=b --password=ab c") == "--password *** --password=** c");
  CHECK(in_process_list("--password --user=a") == "--password ********");
  CHECK(in_process_list("-discovery-password a -discovery-user=me:a") ==
        "-discovery-password * -discovery-user=me:*");
  CHECK(in_process_list("--discovery-token ab --discovery=https://me:a@host/ab") ==
        "--discovery-token ** --discovery=https://me:*@host/**");
  CHECK(in_process_list("--to=http://a:1,http://me:a@b@c:2,https://token@d") ==
        "--to=http://a:1,http://me:***@c:2,https://*****@d");
  CHECK(in_process_list("s3://id:a/b@bucket/path") == "s3://id:***@bucket/path");
}

TEST_CASE("arguments: other words stay visible") {
  for (const std::string line : {"--user me http://host:2379", "--rejoin-password-file /a:b",
                                 "s3://bucket/me@host", "get my-password a", "--password"})
    CHECK(in_process_list(line) == line);
}

}  // namespace
}  // namespace truss::tool
