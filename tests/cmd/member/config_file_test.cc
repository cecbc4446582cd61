#include "config_file.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "command_line.h"
#include "options.h"

using namespace truss;
using namespace truss::member;

namespace {

// A config file that lives as long as the test.
class TempFile {
 public:
  explicit TempFile(const std::string& text) {
    const int fd = mkstemp(path_.data());
    REQUIRE(fd >= 0);
    close(fd);
    std::ofstream(path_, std::ios::binary) << text;
  }
  ~TempFile() { unlink(path_.c_str()); }
  const std::string& path() const { return path_; }

 private:
  std::string path_ = "/tmp/truss-config-XXXXXX";
};

Result<Settings> read_config(const std::string& text) {
  const TempFile file(text);
  PosixFileSystem files;
  Settings out;
  auto done = read_config_file(files, file.path(), out);
  if (!done) {
    auto& message = done.error().message;
    if (const auto at = message.find(file.path()); at != std::string::npos) {
      message.replace(at, file.path().size(), "FILE");
    }
    return Unexpected(done.error());
  }
  return out;
}

}  // namespace

TEST_CASE("config file: keys are the flags' names, durations nanoseconds, lists lists") {
  const auto s = read_config(
      "name: m1\nheartbeat-interval: 50\nelection-timeout: 500\n"
      "grpc-keepalive-timeout: 3000000000\nlog-outputs: [stderr, /tmp/x]\n"
      "listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2\nno-such-key: 5\n"
      "strict-reconfig-check: false\nwal-dir:\n");
  REQUIRE(s);
  CHECK(s->text("name") == "m1");
  CHECK(s->duration("grpc-keepalive-timeout") == 3'000'000'000);
  CHECK(s->list("log-outputs") == std::vector<std::string>{"stderr", "/tmp/x"});
  CHECK(s->list("listen-client-urls").size() == 2);
  CHECK_FALSE(s->flag("strict-reconfig-check"));
  CHECK_FALSE(s->given("wal-dir"));
}

TEST_CASE("config file: security maps are flattened, so that TLS is refused, not ignored") {
  const auto s = read_config(
      "client-transport-security:\n  cert-file: /c\n  client-cert-auth: true\n"
      "peer-transport-security:\n  trusted-ca-file: /p\n  allowed-cn: [a, b]\n");
  REQUIRE(s);
  CHECK(s->text("cert-file") == "/c");
  CHECK(s->flag("client-cert-auth"));
  CHECK(s->text("peer-trusted-ca-file") == "/p");
  CHECK(s->text("peer-cert-allowed-cn") == "a,b");
}

TEST_CASE("config file: values as people and templates write them") {
  const auto s = read_config(
      "strict-reconfig-check: no\nforce-new-cluster: On\npre-vote: y\nname: yes\n"
      "quota-backend-bytes: 8.589934592e+09\nsnapshot-count: 10_000\nmax-wals: 7.0\n"
      "corrupt-check-time: 6e+11\nMax-Snapshots: 3\n");
  REQUIRE(s);
  CHECK_FALSE(s->flag("strict-reconfig-check"));
  CHECK(s->flag("force-new-cluster"));
  CHECK(s->flag("pre-vote"));
  CHECK(s->text("name") == "yes");
  CHECK(s->integer("quota-backend-bytes") == 8589934592);
  CHECK(s->number("snapshot-count") == 10000);
  CHECK(s->number("max-wals") == 7);
  CHECK(s->duration("corrupt-check-time") == 600'000'000'000);
  CHECK(s->number("max-snapshots") == 3);
}

TEST_CASE("config file: maps are merged, and unknown keys named") {
  const auto s = read_config(
      "common: &common\n  name: m1\n  max-wals: 2\n<<: *common\nmax-wals: 3\ndata_dir: /d\n");
  REQUIRE(s);
  CHECK(s->text("name") == "m1");
  CHECK(s->number("max-wals") == 3);
  REQUIRE(s->warnings.size() == 2);
  CHECK(s->warnings[0].value == "common");
  CHECK(s->warnings[1].message ==
        "ignored an unknown key in the config file; did you mean data-dir?");
}

TEST_CASE("config file: bytes as editors save them") {
  const std::string text = "# \xc3\xa9\nname: m1\nmax-wals: 3\n";
  std::string utf16 = "\xff\xfe";
  for (const char16_t c : std::u16string(u"# \u00e9 \U0001F600\nname: m1\nmax-wals: 3\n")) {
    utf16 += {static_cast<char>(c & 0xff), static_cast<char>(c >> 8)};
  }
  std::string old_mac = text;
  std::replace(old_mac.begin(), old_mac.end(), '\n', '\r');
  for (const std::string& saved :
       {text, "\xef\xbb\xbf" + text, utf16, old_mac, std::string("name: m1\r\nmax-wals: 3\r\n")}) {
    const auto s = read_config(saved);
    REQUIRE(s);
    CHECK(s->text("name") == "m1");
    CHECK(s->number("max-wals") == 3);
  }
}

TEST_CASE("config file: a character that only looks right is named") {
  const std::pair<const char*, const char*> rows[] = {
      {"name: m1\ndata-dir:\xc2\xa0/d\n",
       "line 2: found a no-break space (U+00A0) after data-dir:, which YAML treats as ordinary "
       "text; replace it with an ASCII space"},
      {"name: m1\xc2\xa0\n",
       "line 1: found a no-break space (U+00A0) at the end of the value of name, which YAML treats "
       "as ordinary text; replace it with an ASCII space"},
      {"\xe3\x80\x80name: m1\n",
       "line 1: found an ideographic space (U+3000) at the start of the line, which YAML treats as "
       "ordinary text; replace it with an ASCII space"},
      {"name: \xe2\x80\x9cm1\xe2\x80\x9d\n",
       "line 1: found a typographic quote (U+201C) after name:, which YAML treats as ordinary "
       "text; replace it with an ASCII \""},
  };
  for (const auto& [text, why] : rows) {
    CHECK(read_config(text).error().message == "config file FILE: " + std::string(why));
  }
  CHECK(read_config("name: \"a\xc2\xa0\"  # b\xc2\xa0\n#\xc2\xa0x:\xc2\xa0y\n").has_value());
}

TEST_CASE("config file: keys that etcd's file lacks may hold anything, those in a map may not") {
  const auto s = read_config("raft-read-timeout: 10s\ndiscovery-dial-timeout: 3000000000\n");
  REQUIRE(s);
  CHECK_FALSE(s->given("raft-read-timeout"));
  CHECK(s->duration("discovery-dial-timeout") == 3'000'000'000);
  CHECK(s->warnings.size() == 2);
  CHECK_FALSE(read_config("peer-transport-security:\n  client-cert-auth: maybe\n").has_value());
}

TEST_CASE("config file: keys of TLS out of place count only where no etcd would start") {
  const std::string misplaced =
      "cert-file: /top\nclient-cert-auth: true\npeer-trusted-ca-file: /ca\n";
  const std::string https =
      "listen-client-urls: https://127.0.0.1:1\nlisten-peer-urls: https://127.0.0.1:2\n";
  const auto for_etcd =
      read_config(https +
                  "Client-Transport-Security: {cert-file: /c, tls-min-version: TLS1.3}\n"
                  "peer-transport-security: {auto-tls: true}\nclient-crl-file: /revoked\n" +
                  misplaced);
  REQUIRE(for_etcd);
  CHECK(for_etcd->text("cert-file") == "/c");
  CHECK_FALSE(for_etcd->given("client-cert-auth"));
  CHECK_FALSE(for_etcd->given("tls-min-version"));
  CHECK_FALSE(for_etcd->given("peer-trusted-ca-file"));
  CHECK(for_etcd->text("client-crl-file") == "/revoked");
  REQUIRE(for_etcd->warnings.size() == 5);
  CHECK(for_etcd->warnings.back().message.ends_with("peer-transport-security.trusted-ca-file"));
  CHECK_FALSE(read_config(misplaced)->given("cert-file"));

  const auto for_us = read_config(https + misplaced);
  REQUIRE(for_us);
  CHECK(for_us->text("cert-file") == "/top");
  CHECK(for_us->flag("client-cert-auth"));
  CHECK(for_us->given("peer-trusted-ca-file"));
  CHECK_FALSE(read_config(https + "cert-file: /top\nclient-cert-auth: maybe\n").has_value());
}

TEST_CASE("config file: the maps of sockets and discovery, and keys that have no flag") {
  const auto s = read_config(
      "socket-options: {reuse-port: true}\nclient-transport-security: {allowed-cn: [a, b]}\n"
      "discovery-config:\n  token: t\n  client:\n    endpoints: ['http://a:1', 'http://b:1']\n"
      "    secure: {cacert: /ca, server-name: n}\n    auth: {username: ann}\n");
  REQUIRE(s);
  CHECK(s->warnings.empty());
  CHECK(s->flag("socket-reuse-port"));
  CHECK(s->text("discovery-token") == "t");
  CHECK(s->text("discovery-endpoints") == "http://a:1,http://b:1");
  CHECK(s->text("discovery-cacert") == "/ca");
  CHECK(s->text("discovery-user") == "ann");
  CHECK(s->discovery_server_name == "n");
  CHECK(std::get<Options>(make_options(*s)).client_tls.allowed_common_names ==
        std::vector<std::string>{"a", "b"});
}

TEST_CASE("config file: of merged maps the first counts, and one that holds itself is refused") {
  CHECK(read_config("<<: [{name: a}, {name: b}]\n")->text("name") == "a");
  CHECK(read_config("<<: &a {<<: *a}\n").error().message ==
        "config file FILE: too many merged maps (<<); check for a map that merges itself");
}

TEST_CASE("config file: client URLs need no advertised ones beside them") {
  const auto s = read_config("listen-client-urls: http://127.0.0.1:1\n");
  REQUIRE(s);
  CHECK(std::holds_alternative<Options>(make_options(*s)));
}

TEST_CASE("config file: JSON will do") {
  const auto s = read_config(R"({"name":"j","max-wals":3})");
  REQUIRE(s);
  CHECK(s->number("max-wals") == 3);
}

TEST_CASE("config file: errors name the file and the key") {
  CHECK(read_config("heartbeat-interval: often\n").error().message ==
        "config file FILE: key heartbeat-interval: \"often\": parse error");
  CHECK(read_config("corrupt-check-time: 10m\n").error().message ==
        "config file FILE: key corrupt-check-time: \"10m\": expected a number of nanoseconds; "
        "write 600000000000");
  CHECK(read_config("name: {a: b}\n").error().message ==
        "config file FILE: key name: expected a single value, got a map");
  CHECK(read_config("- a\n").error().message ==
        "config file FILE: not a YAML map; write one `key: value` pair per line");
  CHECK(read_config("```yaml\nname: a\n```\n").error().message ==
        "config file FILE: line 1: unknown token: \"```yaml\"");
  CHECK(read_config("client-transport-security:\n\tcert-file: /c\n")
            .error()
            .message.ends_with("; line 2 begins with a tab, but YAML requires spaces"));
  CHECK(read_config("name: m\xfcller\n").error().message.find("line 1: the text \"name: m") !=
        std::string::npos);
  CHECK(read_config("name: m  # f\xfcr\n").has_value());
  CHECK(!read_config("a: [b\n"));
}

TEST_CASE("config file: it replaces flags and variables") {
  const TempFile file("name: from-file\n");
  PosixFileSystem files;
  const auto check = [&](const std::vector<std::string>& words,
                         const std::vector<std::string>& environment) {
    const auto got = read_settings(words, environment, files);
    REQUIRE(std::holds_alternative<Settings>(got));
    const auto& s = std::get<Settings>(got);
    CHECK(s.text("name") == "from-file");
    CHECK_FALSE(s.given("data-dir"));
    REQUIRE(s.warnings.size() == 1);
    CHECK(s.warnings[0].value == (words.empty() ? "ETCD_NAME" : "--data-dir ETCD_NAME"));
  };
  check({"--config-file", file.path(), "--data-dir=/d"}, {"ETCD_NAME=x"});
  check({}, {"ETCD_CONFIG_FILE=" + file.path(), "ETCD_NAME=x"});
  const auto absent = read_settings({"--config-file=/no/such"}, {}, files);
  REQUIRE(std::holds_alternative<Exit>(absent));
  CHECK(std::get<Exit>(absent).code == 1);
}

TEST_CASE("config file: a built-in level applies unless the file sets one") {
  PosixFileSystem files;
  const auto read35 = [&](const std::string& text) {
    const TempFile file(text);
    return std::get<Settings>(
        read_settings({"--config-file", file.path()}, {}, files, server::CompatLevel::k35));
  };
  CHECK(read35("").text("compat") == "3.5");
  CHECK(read35("compat: ''\n").text("compat") == "3.5");
  CHECK(read35("name: a\n").warnings.empty());
  const std::string gates = "feature-gates: InitialCorruptCheck=true\n";
  CHECK_FALSE(read35(gates).given("feature-gates"));
  CHECK(read35(gates + "compat: '3.6'\n").given("feature-gates"));
  CHECK(read35("compat: '3.6'\n").text("compat") == "3.6");
}
