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
  Settings out;
  TRUSS_TRY(member::read_config(text, out));
  return out;
}

std::string rejection_of(const std::string& text) {
  const auto read = read_config(text);
  return read ? "" : read.error().message;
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
      "common: &common\n  name: m1\n  max-wals: 2\n<<: *common\nmax-wals: 3\nmaxSnapshots: 2\n");
  REQUIRE(s);
  CHECK(s->text("name") == "m1");
  CHECK(s->number("max-wals") == 3);
  REQUIRE(s->warnings.size() == 2);
  CHECK(s->warnings[0].value == "common");
  CHECK(s->warnings[1].message ==
        "ignored an unknown key in the config file; did you mean max-snapshots at the top level?");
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
  CHECK(rejection_of("name: m1\ndata-dir:\u00a0/d\n") ==
        "line 2: could not find expected ':' while scanning a simple key; write `key: value`, with "
        "an ASCII space after the colon");
  CHECK(rejection_of("name: m1\u00a0\n") ==
        "line 1: key name: the value begins or ends with a no-break space (U+00A0), which YAML "
        "treats as text; use an ASCII space or quote instead");
  for (const char* key : {"tru\u017Fted-ca-file", "\u212Aey-file"}) {
    CHECK(rejection_of(std::string("client-transport-security:\n  ") + key + ": f\n")
              .contains("only looks like the letter s or k"));
  }
  CHECK(rejection_of("\ndata-dir: \u201c/d\u201d\n")
            .starts_with("line 2: key data-dir: the value begins"));
  CHECK(rejection_of("\u3000name: m1\n") ==
        "line 1: the key \"\\xe3\\x80\\x80name\" has no effect; write it as name at the top level, "
        "or "
        "remove it");
  CHECK(read_config("name: \"a\xc2\xa0\"  # b\xc2\xa0\n#\xc2\xa0x:\xc2\xa0y\n").has_value());
  CHECK(read_config("max-wals: 7\t# it was \u201c5\u201d\n")->number("max-wals") == 7);
}

TEST_CASE("config file: malformed YAML is rejected with the line where the mistake is") {
  const std::pair<const char*, const char*> rows[] = {
      {"name: a\ninitial-cluster-token: \"orders\ndata-dir: /d\n",
       "line 2: found unexpected end of stream while scanning a quoted scalar; close the quote"},
      {"name: 'a\ndata-dir: /d\n\n", "line 1: found unexpected end of stream"},
      {"name: a\nlog-outputs: [stderr\ndata-dir: /d\n", "line 2: did not find expected ',' or ']'"},
      {"name: a\ndata-dir:/srv/etcd\n", "line 2: could not find expected ':'"},
      {"name: a\n---\ndata-dir: /d\n", "line 2: a second YAML document"},
      {"  name: a\ndata-dir: /d\n", "line 2: "},
      {"name: a\ndata-dir: {{ dir }}\n", "line 2: a key is empty, a list or a map"},
      {"name: a\ncors: *\n", "line 2: did not find expected alphabetic or numeric character"},
      {"name: *a\n", "line 1: no complete value before this alias has the anchor &a"},
      {"name: a\n<<: text\n", "line 2: << can merge only maps"},
      {"name: a\r# f\xfcr\r", "line 2: invalid leading UTF-8 octet; save the file as UTF-8"},
      {"name: !!binary YQ==\n", "line 1: the tag !!binary"}};
  for (const auto& [text, start] : rows) {
    const std::string why = rejection_of(text);
    CHECK_MESSAGE(why.starts_with(start), why);
  }
  for (const char* const text : {"", "# nothing\n", "---\nname: a\n...\n", "name: a\n---\n"})
    CHECK(rejection_of(text) == "");
}

TEST_CASE("config file: nesting and aliases have limits") {
  CHECK(rejection_of("a: " + std::string(1 << 19, '[')).find("32 levels") != std::string::npos);
  std::string wide = "a0: &a0 [x, x]\n";
  std::string deep = "a0: &a0 x\n";
  for (int i = 1; i < 40; ++i) {
    const std::string head = "a" + std::to_string(i) + ": &a" + std::to_string(i);
    const std::string alias = "*a" + std::to_string(i - 1);
    wide += head + " [" + alias + ", " + alias + "]\n";
    deep += head + " [" + alias + "]\n";
  }
  CHECK(rejection_of(wide).find("more than 4 MiB") != std::string::npos);
  std::string merged = "x: &x {";
  for (int i = 0; i < 100'000; ++i) merged += "a,";
  CHECK(rejection_of(merged + "}\n<<: {<<: {<<: [*x, *x]}}").find("more than 4 MiB") !=
        std::string::npos);
  CHECK(rejection_of(deep).find("32 levels") != std::string::npos);
}

TEST_CASE("config file: a later key or merge replaces the whole earlier value") {
  const auto s = read_config(
      "wal-dir: /w\nclient-transport-security: {key-file: /k}\nname: a\nmax-wals: 1\n"
      "wal-dir:\nclient-transport-security: {cert-file: /c}\n<<: {name: b}\n"
      "data-dir: /d\nx: &n 2\ny: &n 3\nmax-wals: *n\n");
  REQUIRE(s);
  CHECK_FALSE(s->given("wal-dir"));
  CHECK_FALSE(s->given("key-file"));
  CHECK(s->text("cert-file") == "/c");
  CHECK(s->text("name") == "b");
  CHECK(s->number("max-wals") == 3);
}

TEST_CASE("config file: a replacement must not drop a restriction or the data directory") {
  const std::string strict = "client-transport-security: {trusted-ca-file: /ca}\n";
  const std::string open = "client-transport-security: {cert-file: /c}\n";
  for (const std::string& text :
       {strict + open, strict + "<<: {" + open + "}", "<<: {" + strict + "}\n" + open,
        strict + "client-transport-security:",
        strict + "client-transport-security: {trusted-ca-file: ''}",
        std::string(
            "client-transport-security: {client-cert-auth: true, <<: {client-cert-auth: false}}"),
        std::string("data-dir: /d\ndata-dir:"), std::string("data-dir: /d\n<<: {data-dir: /e}"),
        "<<: {" + strict + "}\n<<: {client-transport-security: {trusted-ca-file: ''}}",
        std::string("peer-transport-security: {allowed-cn: [a], <<: {allowed-cn: [a, b]}}"),
        std::string("<<: {data-dir: /d}\n<<: {data-dir: /e}"),
        std::string("name: a\n<<: {name: b}"), std::string("name: a\nname:"),
        std::string("peer-transport-security: {<<: {allowed-cn: [a]}, <<: {allowed-cn: [a, b]}}"),
        "<<: {" + strict + "}\nclient-transport-security: {trusted-ca-file: }",
        std::string("<<: {data-dir: /d}\ndata-dir: ''")}) {
    CHECK_MESSAGE(rejection_of(text).find("a merge (<<) replaces it") != std::string::npos, text);
  }
  CHECK(rejection_of("data-dir: /d\n\n<<: {data-dir: /e}").find("replaces it in line 3") !=
        std::string::npos);
  CHECK(rejection_of("Data-Dir: /d\ndata-dir: ''").find("in another case") != std::string::npos);
  for (const std::string& text :
       {open + strict, strict + strict,
        "<<: {" + strict + "}\nclient-transport-security: {trusted-ca-file: ''}",
        std::string(
            "client-transport-security: {<<: {client-cert-auth: true}, client-cert-auth: no}"),
        std::string("data-dir:\ndata-dir: /d\ndata-dir: /e"),
        std::string("<<: [{data-dir: /d}, {data-dir: /e}]"),
        std::string("<<: {name: a}\nname: default"),
        std::string("<<: {data-dir: /d, data-dir: /e}"),
        std::string("data-dir: /d\nname: a\n<<: {name: b}"),
        std::string("<<: {peer-transport-security: {<<: {allowed-cn: [a]}, allowed-cn: []}}"),
        std::string("peer-transport-security: {<<: [{allowed-cn: []}, {allowed-cn: [a]}]}"),
        std::string("peer-transport-security: {allowed-cn: [a]}\npeer-transport-security: {<<: "
                    "{allowed-cn: [b]}}"),
        std::string("data-dir: /d\n<<: {data-dir: /d}"),
        std::string("max-wals: [x]\nmax-wals: 1")}) {
    CHECK_MESSAGE(rejection_of(text).empty(), text);
  }
}

TEST_CASE("config file: an empty text replaces a default that is text") {
  const auto s =
      read_config("initial-cluster-token: ''\nlisten-peer-urls: ''\ninitial-cluster-state: ''\n");
  REQUIRE(s);
  CHECK(s->text("initial-cluster-token") == "");
  CHECK(s->text("listen-peer-urls") == "http://localhost:2380");
  CHECK(s->text("initial-cluster-state") == "new");
}

TEST_CASE("config file: lists stay lists, and a value of another shape is an error") {
  const auto s = read_config(
      "client-transport-security: {allowed-cn: ['Example, Ltd']}\n"
      "peer-transport-security: {allowed-cn: ['a,b', c]}\n");
  REQUIRE(s);
  CHECK(s->client_common_names == std::vector<std::string>{"Example, Ltd"});
  CHECK(s->list("peer-cert-allowed-cn") == std::vector<std::string>{"a,b", "c"});
  for (const std::string section : {"client-transport-security", "peer-transport-security"}) {
    for (const char* const item : {"", "''", "~", "cn: billing", "[a]"}) {
      CHECK(rejection_of(section + ":\n  allowed-cn:\n    - a\n    - " + item + "\n")
                .starts_with("line 4: key " + section + ".allowed-cn: an item is "));
    }
    CHECK(rejection_of(section + ": {allowed-cn: a}\n").find("expected a list") !=
          std::string::npos);
    CHECK(rejection_of(section + ":\n- client-cert-auth: true\n").find("expected a map") !=
          std::string::npos);
    CHECK(rejection_of(section + ": true\n").find("expected a map") != std::string::npos);
    CHECK(rejection_of(section + ": {allowed-cn: [], allowed-hostname: }\n") == "");
  }
  CHECK(rejection_of("listen-client-urls: ['http://a:1']\n").find("got a list") !=
        std::string::npos);
}

TEST_CASE("config file: keys of earlier releases may hold anything") {
  const auto s = read_config("enable-v2: [1]\ndebug: true\nlog-output: default\nproxy: 7\n");
  REQUIRE(s);
  CHECK(s->all().empty());
  CHECK(s->warnings.size() == 4);
  CHECK(read_config("compat: 3.4\ndebug: true\n")->flag("debug"));
}

TEST_CASE("config file: keys that etcd's file lacks take effect, and a bad timeout only warns") {
  const auto s =
      read_config("raft-read-timeout: 10s\nraft-write-timeout: 9000000000\nclient-crl-file: /r\n");
  REQUIRE(s);
  CHECK_FALSE(s->given("raft-read-timeout"));
  CHECK(s->duration("raft-write-timeout") == 9'000'000'000);
  CHECK(s->text("client-crl-file") == "/r");
  CHECK(s->warnings.size() == 1);
  CHECK_FALSE(read_config("peer-crl-file: [/r]\n").has_value());
  CHECK_FALSE(read_config("peer-transport-security:\n  client-cert-auth: maybe\n").has_value());
}

TEST_CASE("config file: a key without effect stops the start if the member must not miss it") {
  CHECK(rejection_of("name: a\nclient-cert-auth: true\n") ==
        "line 2: the key \"client-cert-auth\" has no effect; write it as client-cert-auth in the "
        "section client-transport-security, or remove it");
  for (const char* const text :
       {"data_dir: /d",
        "Max_Wals: 9",
        "max_wals: many",
        "clientCertAuth: yes",
        "allowed-cn: [a]",
        "allowed-hostname: a",
        "peer-trusted-ca-file: /ca",
        "client-transport-security.client-cert-auth: true",
        "client_transport_security: {cert-file: /c}",
        "clientTransportSecurity: {trusted-ca-file: /ca}",
        "client-transport-security: {client_cert_auth: true}",
        "client-transport-security: {crl-file: /r}",
        "peer-transport-security: {peer-client-cert-auth: true}",
        "client-transport-security: {peer-transport-security: {allowed-cn: [a]}}",
        "socket-options: {data-dir: /d}",
        "etcd: {data-dir: /d}",
        "tls: {client-cert-auth: true}",
        "x: &t {trusted-ca-file: /ca}\nclient-transport-securty: *t",
        "auto-tls: {trusted-ca-file: /ca}",
        "client-transport-security: {trusted-ca-file: /ca}\npeer-transport-securty: "
        "{trusted-ca-file: /ca}",
        "peer-transport-security: {peer-client-cert-auth: true, trusted-ca-file: /ca}",
        "discovery-endpoints: ['http://a:1']",
        "listen-client-urls: https://127.0.0.1:1\ncert-file: /c"}) {
    CHECK_MESSAGE(rejection_of(text).find("has no effect") != std::string::npos, std::string(text));
  }
}

TEST_CASE("config file: other keys without effect only warn") {
  for (const char* const text :
       {"max_wals: 5",
        "data_dir:",
        "data_dir: /d\ndata-dir: /d",
        "enable_v2: true",
        "maxWals: 9",
        "grpc_keepalive_timeout: 20000000000",
        "client-cert-auth: false",
        "client_cert_auth: no",
        "trusted-ca-file: ''",
        "allowed-cn: []",
        "cert-file: /c",
        "socket-reuse-port: true",
        "peer-skip-client-san-verification: true",
        "socket-options.reuse-port: true",
        "client-transport-security: {tls-min-version: TLS1.3}",
        "x-tls: &tls {client-cert-auth: true}",
        "x: {tls: &tls {client-cert-auth: true}, data-dir: &d /d}",
        "x: {name: a, wal-dir: /w}",
        "listen-peer-urls: https://127.0.0.1:1\npeer-transport-security: {peer-client-cert-auth: "
        "true, trusted-ca-file: /ca}",
        "client-cert-auth: true\nclient-transport-security: {client-cert-auth: yes}",
        "initial-cluster: a=http://a:1\ndiscovery-token: t"}) {
    CAPTURE(std::string(text));
    const auto s = read_config(text);
    REQUIRE(s);
    CHECK_FALSE(s->warnings.empty());
    CHECK_FALSE(s->given("peer-skip-client-san-verification"));
  }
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
  CHECK(s->client_common_names == std::vector<std::string>{"a", "b"});
}

TEST_CASE("config file: of merged maps the first counts, and one that holds itself is refused") {
  CHECK(read_config("<<: [{name: a}, {name: b}]\n")->text("name") == "a");
  CHECK(rejection_of("<<: &a {<<: *a}\n").starts_with("line 1: no complete value"));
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

TEST_CASE("config file: errors name the file, the line and the key") {
  CHECK(rejection_of("\nheartbeat-interval: often\n") ==
        "line 2: key heartbeat-interval: \"often\": expected a whole number in the range of the "
        "setting");
  CHECK(rejection_of("corrupt-check-time: 10m\n") ==
        "line 1: key corrupt-check-time: \"10m\": expected a number of nanoseconds; write "
        "600000000000");
  CHECK(rejection_of("name: {a: b}\n")
            .starts_with("line 1: key name: expected a single value, got a map"));
  CHECK(rejection_of("client-transport-security:\n\tcert-file: /c\n").find("indent with spaces") !=
        std::string::npos);
  const TempFile file("- a\n");
  PosixFileSystem files;
  Settings settings;
  CHECK(read_config_file(files, file.path(), settings).error().message ==
        "config file " + file.path() +
            ": line 1: not a YAML map; write one `key: value` pair per line");
}

TEST_CASE("config file: a restriction beside it stops the start, unless the file repeats it") {
  const TempFile file("client-transport-security: {trusted-ca-file: /ca}\n");
  PosixFileSystem files;
  const auto starts = [&](const std::string& flag, const std::string& variable) {
    return std::holds_alternative<Settings>(
        read_settings({"--config-file", file.path(), flag}, {variable}, files));
  };
  CHECK_FALSE(starts("--peer-client-cert-auth", ""));
  CHECK(starts("--client-cert-auth", ""));
  CHECK_FALSE(starts("--trusted-ca-file=/other", ""));
  CHECK_FALSE(starts("--name=a", "ETCD_PEER_CERT_ALLOWED_CN=a"));
  CHECK_FALSE(starts("--name=a", "ETCD_CLIENT_CRL_FILE=/r"));
  CHECK(starts("--trusted-ca-file=/ca", "ETCD_CLIENT_CERT_AUTH=false"));
  CHECK(starts("--peer-crl-file=", "ETCD_CERT_FILE=/c"));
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
