// etcdctl's flags and variables.
#include "truss/snaptool/member_options.h"

#include <doctest/doctest.h>

#include <map>
#include <sstream>

using namespace truss;

namespace {

using VariableMap = std::map<std::string, std::string>;

/// What `words` and `variables` mean together.
Result<snaptool::Endpoint> meaning(const std::vector<std::string>& words, VariableMap variables) {
  snaptool::MemberOptions options;
  Result<snaptool::Endpoint> out = fail(Code::kUnknown, "not run");
  tool::Command root("program", "test");
  options.add_endpoints_to(root, "--endpoints", "where");
  options.add_to(root);
  root.run([&](tool::Console&) {
    out = options.endpoint(options.endpoints());
    return 0;
  });
  options.take([&](const std::string& name) { return variables[name]; });
  std::ostringstream text;
  tool::Console console{text, text};
  if (tool::run_tool(root, words, console) != 0) return fail(Code::kInvalidArgument, text.str());
  return out;
}

}  // namespace

TEST_CASE("variables of etcdctl count for what isn't given") {
  const VariableMap variables = {{"ETCDCTL_ENDPOINTS", "https://a:1"},
                                 {"ETCDCTL_CACERT", "ca"},
                                 {"ETCDCTL_CERT", "cert"},
                                 {"ETCDCTL_KEY", "key"},
                                 {"ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "true"},
                                 {"ETCDCTL_INSECURE_TRANSPORT", "false"},
                                 {"ETCDCTL_USER", "root"},
                                 {"ETCDCTL_PASSWORD", "a:b"},
                                 {"ETCDCTL_DIAL_TIMEOUT", "1m1s"},
                                 {"ETCDCTL_COMMAND_TIMEOUT", "500ms"}};
  const auto all = meaning({}, variables);
  REQUIRE_MESSAGE(all, all.error().message);
  CHECK(all->address == "https://a:1");
  CHECK(all->tls.ca_file == "ca");
  CHECK(all->tls.cert_file == "cert");
  CHECK(all->tls.key_file == "key");
  CHECK(all->tls.skip_verify);
  CHECK_FALSE(all->insecure_transport);
  CHECK(all->user == "root");
  CHECK(all->password == "a:b");
  CHECK(all->dial_timeout == std::chrono::seconds(61));
  CHECK(all->command_timeout == std::chrono::milliseconds(500));

  const auto given = meaning({"--endpoints", "b:2", "--cacert=other", "--insecure-transport=true",
                              "--insecure-skip-tls-verify=false", "--dial-timeout", "3s"},
                             variables);
  REQUIRE_MESSAGE(given, given.error().message);
  CHECK(given->address == "b:2");
  CHECK(given->tls.ca_file == "other");
  CHECK(given->tls.key_file == "key");
  CHECK(given->insecure_transport);
  CHECK_FALSE(given->tls.skip_verify);
  CHECK(given->dial_timeout == std::chrono::seconds(3));
}

TEST_CASE("defaults, and users with their password behind a colon") {
  const auto plain = meaning({}, {});
  REQUIRE_MESSAGE(plain, plain.error().message);
  CHECK(plain->address == "127.0.0.1:2379");
  CHECK(plain->user.empty());
  CHECK(plain->tls.empty());
  CHECK(plain->insecure_transport);
  CHECK(plain->dial_timeout == std::chrono::seconds(2));
  CHECK(plain->command_timeout == std::chrono::seconds(5));
  const auto user = meaning({"--user", "me:pass:word"}, {});
  REQUIRE_MESSAGE(user, user.error().message);
  CHECK(user->user == "me");
  CHECK(user->password == "pass:word");
}

TEST_CASE("what makes no sense is named") {
  const auto why = [](const std::vector<std::string>& words, const VariableMap& variables) {
    const auto got = meaning(words, variables);
    return got ? "" : got.error().message;
  };
  CHECK(why({"--dial-timeout", "2"}, {}) ==
        "--dial-timeout 2: expected a positive duration such as 5s, 1m30s or 500ms");
  CHECK(why({"--command-timeout", "0s"}, {}).starts_with("--command-timeout 0s: "));
  CHECK(why({}, {{"ETCDCTL_INSECURE_TRANSPORT", "maybe"}}) ==
        "ETCDCTL_INSECURE_TRANSPORT=maybe: expected true or false");
}
