#include "options.h"

#include <doctest/doctest.h>

#include "made_options.h"
#include "options/groups.h"

using namespace truss;
using namespace truss::member;

TEST_CASE("options: defaults are etcd's") {
  const Options o = options_of({});
  CHECK(o.server.name == "default");
  CHECK(o.server.data_dir == "default.etcd");
  CHECK(o.server.initial_cluster == server::InitialCluster{{"default", {"http://localhost:2380"}}});
  CHECK(o.listen_client_urls == std::vector<std::string>{"http://localhost:2379"});
  CHECK(o.net.max_receive_message_bytes == 2097152);
  CHECK(o.net.keepalive_interval == std::chrono::hours(2));
  CHECK(!o.server.compat);
  CHECK(!o.server.pre_vote);
  CHECK_FALSE(o.enable_ui);
  CHECK(o.api.watch_progress_notify_interval == std::chrono::minutes(10));
}

TEST_CASE("options: a name of one's own names the data directory and the cluster") {
  const Options o = options_of({"--name=m1", "--initial-advertise-peer-urls=http://10.0.0.1:2380"});
  CHECK(o.server.data_dir == "m1.etcd");
  CHECK(o.server.initial_cluster == server::InitialCluster{{"m1", {"http://10.0.0.1:2380"}}});
}

TEST_CASE("options: values reach their places") {
  const Options o =
      options_of({"--compat=3.4", "--pre-vote", "--snapshot-count=7", "--quota-backend-bytes=-1",
                  "--max-request-bytes=1000", "--heartbeat-interval=50", "--election-timeout=250",
                  "--auto-compaction-retention=2", "--cors=http://b:1,http://a:1",
                  "--log-level=debug", "--experimental-backend-bbolt-freelist-type=array",
                  "--experimental-watch-progress-notify-interval=1ms", "--enable-ui"});
  CHECK(o.server.compat == server::CompatLevel::k34);
  CHECK(o.server.pre_vote == true);
  CHECK(o.server.snapshot_count == 7);
  CHECK(o.server.quota_backend_bytes == -1);
  CHECK(o.net.max_receive_message_bytes == 1000 + 524288);
  CHECK(o.server.election_ticks() == 5);
  CHECK(o.server.auto_compaction == server::AutoCompaction::kPeriodic);
  CHECK(o.server.auto_compaction_retention == 2LL * 3600 * 1'000'000'000);
  CHECK(o.api.cors == std::vector<std::string>{"http://a:1", "http://b:1"});
  CHECK(o.log_level == LogLevel::kDebug);
  CHECK_FALSE(o.server.backend_freelist_map);
  CHECK(o.enable_ui);
  CHECK(o.api.watch_progress_notify_interval == std::chrono::milliseconds(100));
}

TEST_CASE("options: zero and less are the default, as in etcd, and too much is the most there is") {
  const Options standard = options_of({});
  for (const char* const value : {"0", "-1"}) {
    CAPTURE(value);
    const std::string number = std::string("=") + value;
    const std::string time = number + "s";
    const Options o =
        options_of({"--compaction-batch-limit" + number, "--compaction-sleep-interval" + time,
                    "--backend-batch-limit" + number, "--watch-progress-notify-interval" + time,
                    "--grpc-keepalive-timeout" + time});
    CHECK(o.server.compaction_batch_limit == standard.server.compaction_batch_limit);
    CHECK(o.server.compaction_sleep_interval == standard.server.compaction_sleep_interval);
    CHECK(o.server.backend_batch_limit == 0);
    CHECK(o.api.watch_progress_notify_interval == standard.api.watch_progress_notify_interval);
    CHECK(o.net.keepalive_timeout == standard.net.keepalive_timeout);
    CHECK(o.net.keepalive_interval == standard.net.keepalive_interval);
  }
  const Options zero = options_of({"--max-concurrent-streams=0", "--max-request-bytes=0",
                                   "--snapshot-catchup-entries=0", "--grpc-keepalive-interval=0",
                                   "--grpc-keepalive-timeout=1s", "--grpc-keepalive-min-time=0"});
  CHECK(zero.net.max_concurrent_streams == UINT32_MAX);
  CHECK(zero.server.max_request_bytes == standard.server.max_request_bytes);
  CHECK(zero.server.snapshot_catchup_entries == 5000);
  CHECK(zero.net.keepalive_timeout == std::chrono::seconds(20));
  CHECK(zero.net.keepalive_min_time == std::chrono::minutes(5));  // grpc-go's
  CHECK(
      options_of({"--quota-backend-bytes=9223372036854775807"}).server.backend_initial_mmap_bytes ==
      std::uint64_t{1} << 40);
  const Options much = options_of({"--max-txn-ops=4294967296", "--max-request-bytes=4294967296",
                                   "--auto-compaction-retention=9223372036854775807"});
  CHECK(much.server.max_txn_ops == UINT32_MAX);
  CHECK(much.net.max_receive_message_bytes > 4'000'000'000);
  CHECK(much.server.auto_compaction_retention > 0);
}

TEST_CASE("options: the longest duration leaves room to compute a deadline") {
  const std::string longest = "=2562047h47m16.854775807s";
  const Options o =
      options_of({"--grpc-keepalive-interval" + longest, "--grpc-keepalive-timeout" + longest,
                  "--raft-read-timeout" + longest, "--backend-batch-interval" + longest});
  for (const Duration time : {o.net.keepalive_interval, o.net.keepalive_timeout,
                              o.raft_read_timeout, o.server.backend_batch_interval}) {
    CHECK(time > std::chrono::years(10));
    CHECK(time < Duration::max() / 4);
  }
}

TEST_CASE("options: the machine's address is advertised where etcd listens everywhere") {
  PosixFileSystem files;
  const auto advertised = [&](const std::vector<std::string>& words) {
    auto settings = std::get<Settings>(read_settings(words, {}, files));
    settings.default_host = "10.1.2.3";
    const auto made = make_options(std::move(settings));
    return std::get<Options>(made).server;
  };
  const auto peer = advertised({"--name=m", "--listen-peer-urls=http://0.0.0.0:23800"});
  CHECK(peer.advertise_peer_urls == std::vector<std::string>{"http://10.1.2.3:23800"});
  CHECK(peer.initial_cluster == server::InitialCluster{{"m", {"http://10.1.2.3:23800"}}});
  const auto chosen = advertised({"--listen-peer-urls=http://0.0.0.0:23800",
                                  "--initial-advertise-peer-urls=http://127.0.0.1:23800"});
  CHECK(chosen.advertise_peer_urls == std::vector<std::string>{"http://127.0.0.1:23800"});
  CHECK(advertised({}).advertise_client_urls == std::vector<std::string>{"http://localhost:2379"});
}

TEST_CASE("options: TLS settings that do not restrict access are ignored if no URL uses https") {
  for (const char* word :
       {"--peer-cert-file=/c", "--auto-tls=true", "--peer-trusted-ca-file=/c",
        "--tls-max-version=TLS1.3", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}) {
    CAPTURE(word);
    CHECK(refusal_of({word}).empty());
  }
}

TEST_CASE("options: where the log goes") {
  PosixFileSystem files;
  const auto log_of = [&](const std::vector<std::string>& words) {
    return log_options(std::get<Settings>(read_settings(words, {}, files)));
  };
  const auto both = log_of({"--log-outputs=stdout,default,stderr", "--log-format=console"});
  REQUIRE(both);
  CHECK(both->outputs == std::vector<std::string>{"stderr", "stdout"});
  CHECK(both->on_stderr());
  CHECK(both->format == LogFormat::kConsole);
  const auto file =
      log_of({"--log-outputs=/l/x.log", "--enable-log-rotation",
              R"(--log-rotation-config-json={"maxsize": 2, "maxbackups": 3, "compress": true})"});
  REQUIRE(file);
  CHECK_FALSE(file->on_stderr());
  REQUIRE(file->rotation);
  CHECK(file->rotation->max_size_bytes == 2 << 20);
  CHECK(file->rotation->max_backups == 3);
  CHECK(file->rotation->compress);
  CHECK_FALSE(log_of({"--log-outputs=/l/x.log"})->rotation);
  for (const char* const bad : {"{", R"({"maxsize": "a"})", R"({"maxsize": -1})", "[]", ""}) {
    CAPTURE(bad);
    const auto refused = log_of({"--log-outputs=/l/x.log", "--enable-log-rotation",
                                 "--log-rotation-config-json=" + std::string(bad)});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.find("log rotation config") != std::string::npos);
  }
}

TEST_CASE("options: auto compaction") {
  CHECK(options_of({"--auto-compaction-retention=90m"}).server.auto_compaction_retention ==
        90LL * 60 * 1'000'000'000);
  const Options o =
      options_of({"--auto-compaction-mode=revision", "--auto-compaction-retention=9"});
  CHECK(o.server.auto_compaction == server::AutoCompaction::kRevision);
  CHECK(o.server.auto_compaction_retention == 9);
  CHECK(refusal_of({"--auto-compaction-retention=-1h"}) ==
        "member: --auto-compaction-retention must not be negative (set to -1h)\n");
  CHECK(options_of({}).server.auto_compaction == server::AutoCompaction::kOff);
}

TEST_CASE("options: what can't be, in one line") {
  const std::pair<std::vector<std::string>, const char*> rows[] = {
      {{"--listen-client-urls=http://127.0.0.1:1"},
       "member: --advertise-client-urls is required when --listen-client-urls is set explicitly\n"},
      {{"--heartbeat-interval=300"},
       "member: --election-timeout[1000ms] should be at least as 5 times as "
       "--heartbeat-interval[300ms]\n"},
      {{"--election-timeout=50001"},
       "member: --election-timeout[50001ms] is too long, and should be set less than 50000ms\n"},
      {{"--listen-peer-urls=http://example.org:1"},
       "member: expected IP in URL for binding (http://example.org:1)\n"},
      {{"--logger=bad"}, "member: unknown logger option \"bad\"\n"},
      {{"--auto-compaction-mode=x"}, "member: unknown auto-compaction-mode \"x\"\n"},
      {{"--compat=3.3"}, "member: --compat=3.3: must be 3.4, 3.5, 3.6, 3.7 or 3.8\n"},
      {{"--max-learners=-1"}, "member: --max-learners must not be negative (set to -1)\n"},
      {{"--compact-hash-check-time=0"},
       "member: --compact-hash-check-time must be >0 (set to 0s)\n"},
      {{"--corrupt-check-time=1s", "--experimental-corrupt-check-time=1s"},
       "member: cannot set --experimental-corrupt-check-time and --corrupt-check-time at the same "
       "time, please use --corrupt-check-time only\n"},
      {{"--feature-gates=InitialCorruptCheck=false", "--experimental-initial-corrupt-check"},
       "member: cannot specify both flags: --experimental-initial-corrupt-check=true and "
       "--feature-gates=InitialCorruptCheck=false at the same time, please just use "
       "--feature-gates=InitialCorruptCheck=false\n"},
      {{"--compat=3.5", "--logger=capnslog"}, "member: --logger=capnslog is removed in v3.5\n"},
      {{"--log-format=xml"}, "member: unknown log format: xml, supported values json, console\n"},
      {{"--enable-log-rotation"},
       "member: --log-outputs requires a single file path when --log-rotate-config-json is "
       "defined\n"}};
  for (const auto& [words, line] : rows) CHECK(refusal_of(words) == line);
}

TEST_CASE(
    "options: compactions are compared by either name of the feature, every minute or as told") {
  using std::chrono::minutes;
  CHECK(options_of({}).server.compact_hash_check_time == Duration(0));
  CHECK(options_of({"--feature-gates=CompactHashCheck=true"}).server.compact_hash_check_time ==
        minutes(1));
  CHECK(options_of({"--experimental-compact-hash-check-enabled", "--compact-hash-check-time=5m"})
            .server.compact_hash_check_time == minutes(5));
}

TEST_CASE("options: what would change safety or meaning is refused, never ignored") {
  for (const char* word : {"--proxy=on", "--enable-v2"}) {
    CAPTURE(word);
    const std::string line = refusal_of({word});
    CHECK(line.find("is not supported") != std::string::npos);
    CHECK(std::count(line.begin(), line.end(), '\n') == 1);
  }
  CHECK(refusal_of({"--listen-peer-urls=https://127.0.0.1:1"}).find("TLS") != std::string::npos);
  CHECK(refusal_of({"--auto-tls=false", "--auth-token=simple", "--proxy=off"}).empty());
}

TEST_CASE("options: what is slow, shown and done at the start") {
  const Options plain = options_of({});
  CHECK(plain.api.slow_call == std::chrono::milliseconds(300));
  CHECK(plain.raft_read_timeout == std::chrono::seconds(5));
  CHECK_FALSE(plain.api.tracing.has_value());
  CHECK(plain.server.auto_defrag_bytes > 0);
  CHECK(options_of({"--auto-defrag=false"}).server.auto_defrag_bytes == 0);
  const Options given = options_of(
      {"--warning-unary-request-duration=1s", "--raft-read-timeout=8s", "--memory-mlock",
       "--bootstrap-defrag-threshold-megabytes=3", "--feature-gates=StopGRPCServiceOnDefrag=true",
       "--enable-distributed-tracing", "--distributed-tracing-sampling-rate=100"});
  CHECK(given.api.slow_call == std::chrono::seconds(1));
  CHECK(given.raft_read_timeout == std::chrono::seconds(8));
  CHECK(given.memory_mlock);
  CHECK(given.bootstrap_defrag_threshold_bytes == 3u << 20);
  CHECK(given.api.unhealthy_in_defragmentation);
  REQUIRE(given.api.tracing.has_value());
  CHECK(given.api.tracing->sampling_per_million == 100);
  CHECK(refusal_of({"--enable-distributed-tracing", "--distributed-tracing-sampling-rate=-1"}) ==
        "member: tracing sampling rate must be positive\n");
}

TEST_CASE("options: https for clients wants a certificate, and http says that it ignores one") {
  CHECK(refusal_of({"--listen-client-urls=https://127.0.0.1:1",
                    "--advertise-client-urls=https://127.0.0.1:1"}) ==
        "member: TLS key/cert (--cert-file, --key-file) must be provided for client url "
        "https://127.0.0.1:1 with HTTPS scheme\n");
  CHECK(refusal_of({"--listen-metrics-urls=https://127.0.0.1:1"}).find("--cert-file") !=
        std::string::npos);
  const Options secure =
      options_of({"--listen-client-urls=https://127.0.0.1:1", "--cert-file=/c", "--key-file=/k",
                  "--advertise-client-urls=https://127.0.0.1:1"});
  CHECK(secure.client_tls.cert_file == "/c");
  CHECK_FALSE(secure.client_tls.demand_certificate);
  CHECK(secure.warnings.empty());
  const Options plain =
      options_of({"--cert-file=/c", "--key-file=/k", "--trusted-ca-file=/a", "--client-cert-auth",
                  "--listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:2",
                  "--advertise-client-urls=https://127.0.0.1:2"});
  CHECK(plain.client_tls.demand_certificate);
  CHECK(plain.warnings.size() == 2);
}

TEST_CASE("options: the comparisons of data between members, under their old and new names") {
  CHECK(options_of({"--corrupt-check-time=1h"}).server.corrupt_check_time == std::chrono::hours(1));
  CHECK(options_of({"--experimental-corrupt-check-time=5s"}).server.corrupt_check_time ==
        std::chrono::seconds(5));
  CHECK(options_of({"--experimental-initial-corrupt-check"}).server.initial_corrupt_check);
  CHECK(options_of({"--feature-gates=InitialCorruptCheck=true"}).server.initial_corrupt_check);
  CHECK_FALSE(options_of({}).server.initial_corrupt_check);
}

TEST_CASE("options: how users log in") {
  const Options usual = options_of({});
  CHECK(usual.api.auth_token == "simple");
  CHECK(usual.api.auth_token_ttl == std::chrono::seconds(300));
  CHECK(usual.server.bcrypt_cost == 10);
  const Options own = options_of(
      {"--auth-token=jwt,sign-method=HS256,priv-key=/k", "--auth-token-ttl=7", "--bcrypt-cost=4"});
  CHECK(own.api.auth_token == "jwt,sign-method=HS256,priv-key=/k");
  CHECK(own.api.auth_token_ttl == std::chrono::seconds(7));
  CHECK(own.server.bcrypt_cost == 4);
  const Options absurd = options_of({"--bcrypt-cost=32"});
  CHECK(absurd.server.bcrypt_cost == 10);
  REQUIRE(absurd.warnings.size() == 1);
  CHECK(absurd.warnings[0].value == "32");
}

TEST_CASE("options: what endangers nothing is accepted with a warning") {
  const Options o = options_of({"--discovery-fallback=proxy", "--logger=zap"});
  REQUIRE(o.warnings.size() == 1);
  CHECK(o.warnings[0].value == "--discovery-fallback=proxy");
}

TEST_CASE("options: the audit log is off by default, and invalid settings name their flag") {
  CHECK(options_of({}).api.audit_level == api::AuditLevel::kOff);
  const Options o = options_of({"--audit-log=all", R"(--log-rotation-config-json={"maxsize":1})"});
  CHECK(o.api.audit_level == api::AuditLevel::kAll);
  CHECK(o.audit_log_file == "stdout");
  CHECK(o.audit_log_rotation.max_size_bytes == 1 << 20);
  CHECK(refusal_of({"--audit-log=true"}).find("use off, writes or all") != std::string::npos);
  CHECK(refusal_of({"--audit-log=all", "--audit-log-file=/l", "--log-outputs=/l"})
            .find("--audit-log-file") != std::string::npos);
  CHECK(options_of({"--audit-log-file=/l"}).warnings.back().key == "audit-log-file");
}
