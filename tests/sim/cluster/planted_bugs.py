#!/usr/bin/env python3
"""Shows that the cluster simulator can fail: it must find each of the bugs below with faults that Truss survives.
A bug that the simulator does not reach names the test that must find it instead.
A failed assertion also finds a bug, because it fails the seed or the test.

The bugs are planted in a copy of the sources under build/planted, never in the repository. The copy is compiled once
with all of them, and the variable TRUSS_PLANTED_BUG selects the one that is active. In a replacement, BUG is true
while that bug is active.
"""

import argparse
import functools
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[3]
SERVER = "libs/node/server/src/"
MVCC = "libs/store/mvcc/src/"
PROXY = "libs/node/proxy/src/"
SERVICES = "libs/node/api/src/services/"
LOST_COMMIT = SERVER + "consensus/lost_data/lost_commit_machine.cc"
STALE_MEMBER = ("tests-server_histories", "stale member:*")
PROXY_MODEL = ("tests-proxy_model", "*")
CRASH_SWEEP = ("tests-sim_server", "*")
ONE_HOLDER = ("tests-api_locks", "*")


class Bug(NamedTuple):
    name: str
    path: str
    original: str  # This text must occur exactly once in the file.
    replacement: str
    liveness: bool = False  # Whether a lack of progress counts as finding the bug.
    faults: str = "default"  # The value of --faults, for a bug that the default mix finds too rarely.
    test: tuple[str, str] | None = None  # A doctest program and a pattern of its test cases, which replace the simulator.
    check: str = ""  # The message of the TRUSS_DCHECK that must end the test. Only such a bug runs with those checks.


def unless_bug(name, path, statement, **fields):
    """Returns a bug that skips the statement."""
    return Bug(name, path, statement, f"if (!BUG) {statement}", **fields)


BUGS = [
    Bug("raft-votes-for-stale-log", "libs/raft/src/election.cc",
        "log_.is_up_to_date({m.index, m.log_term})", "(BUG || log_.is_up_to_date({m.index, m.log_term}))"),
    Bug("raft-votes-twice", "libs/raft/src/election.cc", "vote_ == m.from ||", "BUG || vote_ == m.from ||"),
    Bug("raft-reads-without-quorum", "libs/raft/src/reading.cc",
        "if (config_.read_mode == ReadMode::kLease ||", "if (BUG || config_.read_mode == ReadMode::kLease ||"),
    Bug("raft-reads-with-one-follower", "libs/raft/src/reading.cc",
        "tracker_.is_quorum(id(), m.from)", "(BUG || tracker_.is_quorum(id(), m.from))", faults="partition,pause"),
    Bug("raft-read-does-not-wait-for-apply", SERVER + "consensus/reads/read_index.cc",
        "parked_.begin()->first <= index", "(BUG || parked_.begin()->first <= index)"),
    Bug("raft-last-voter-reads-before-applying", SERVER + "consensus/reads/sole_member.h",
        "std::max(raft_.first_own, shared_commit_)", "std::max(raft_.first_own, BUG ? raft_.first_own : shared_commit_)"),
    Bug("raft-floods-member-that-cannot-store", SERVER + "consensus/loop/raft_policies.cc",
        "!responder.admit(message, load())", "!BUG && !responder.admit(message, load())"),
    Bug("raft-queues-entries-without-limit", SERVER + "consensus/loop/raft_policies.cc",
        "committed_index() > raft_.applied);", "committed_index() > raft_.applied && !BUG);"),
    unless_bug("snapshots-pile-up", SERVER + "snapshots/snapshots.cc", "remove_abandoned_before(message.snapshot.metadata.index);",
               test=("tests-server", "throttle: * pile up")),  # Random faults almost never abandon four transfers without a restart.
    Bug("wal-skips-sync", "libs/wal/src/wal.cc", "  w.sync_file(*w.tail().file);", "  if (!BUG) w.sync_file(*w.tail().file);"),
    Bug("wal-skips-directory-sync", "libs/wal/src/wal.cc", "if (options.sync) must(fs.sync_dir", "if (!BUG && options.sync) must(fs.sync_dir"),
    Bug("wal-does-not-sync-votes", SERVER + "consensus/replication/wal_thread.cc", "return moved ||", "return (moved && !BUG) ||"),
    Bug("wal-responds-before-sync", SERVER + "consensus/replication/wal_thread.cc", "if (must_sync) sync();",
        "if (must_sync && BUG) executor_.post([this] { sync(); });\n  if (must_sync && !BUG) sync();", test=CRASH_SWEEP),
    Bug("database-omits-consistent-index", MVCC + "backend/backend_commit.cc",
        "if (batch.consistent_index == 0) return {};", "if (BUG || batch.consistent_index == 0) return {};", test=CRASH_SWEEP),
    unless_bug("database-does-not-wait-for-wal", SERVER + "node.cc", "state_.backend->set_wal_gate(&gate);"),
    Bug("checkpoint-keeps-compacted-records", MVCC + "checkpoint/segment.cc",
        "if (selected_[read_record()])", "if (selected_[read_record()] || BUG)"),
    Bug("checkpoint-frees-overflow-pages", MVCC + "checkpoint/checkpoint_load.cc",
        "return place->pages;", "return BUG ? 1 : place->pages;"),
    Bug("leader-with-fault-stays", SERVER + "consensus/failover/faulty_leader.cc", "if (member_.status.is_leader &&",
        "if (!BUG && member_.status.is_leader &&", liveness=True),
    Bug("apply-repeats-entries-after-restart", SERVER + "apply/apply_loop.cc", "return !unapplied ||", "return (!unapplied && !BUG) ||"),
    Bug("apply-skips-entry-after-restart", SERVER + "apply/apply_loop.cc",
        "entry.index.value() > p_.backend.consistent_index();",
        "entry.index.value() > p_.backend.consistent_index() + (BUG && !cluster_.attached() && applied_.value() > 20);"),
    unless_bug("apply-keeps-old-leases-after-snapshot", SERVER + "apply/apply_snapshot.cc", "TRUSS_TRY(p_.lessor.restore());", liveness=True),
    unless_bug("apply-keeps-old-members-after-snapshot", SERVER + "apply/apply_snapshot.cc", "membership_.load(document);"),
    Bug("watch-repeats-event-after-full-queue", MVCC + "watch/watch_publish.cc",
        "responses_[i].events.front().kv->mod_revision;", "responses_[i].events.front().kv->mod_revision - BUG;"),
    Bug("watch-skips-event-after-snapshot", MVCC + "watch/watch_hub.cc", "told + 1);", "told + 1 + BUG);"),
    Bug("watch-reports-progress-too-early", MVCC + "watch/watch_hub.cc", "return is_live &&", "return (BUG || is_live) &&"),
    Bug("watch-ignores-compaction", MVCC + "watch/watch_catch_up.cc",
        "return source_->compact_revision();", "return BUG ? -1 : source_->compact_revision();"),
    unless_bug("lease-renewal-is-ignored", "libs/store/mvcc/lease/lessor.cc",
               "impl_->restart(*lease);\n  ++impl_->counters.renewed;\n  return lease->ttl;"),
    Bug("lease-is-shortened-by-election", SERVER + "apply/apply_loop.cc",
        "p_.lessor.promote(std::max(", "p_.lessor.promote(BUG ? -member_.config.election_timeout : std::max("),
    Bug("lease-is-renewed-without-quorum", SERVER + "serve/lease_requests.cc",
        "  p_.proposer.confirm_leader(", "  if (BUG) return done({});\n  p_.proposer.confirm_leader(",
        faults="partition"),
    Bug("lease-is-renewed-after-unapplied-revocation", SERVER + "serve/lease_requests.cc",
        "return member_.status.revocations.contains(", "return !BUG && member_.status.revocations.contains("),
    Bug("lease-of-etcd-leader-is-cut-short", SERVER + "consensus/loop/raft_policies.cc",
        "if (responder.leader_is_truss(", "if (BUG || responder.leader_is_truss("),
    unless_bug("lease-loses-keys-at-restart", "libs/store/apply/src/applied_state.cc", "store->set_lease_links(lessor.get());", liveness=True),
    unless_bug("recovery-ignores-received-snapshot", SERVER + "start/bootstrap.cc",
               "TRUSS_TRY(put_in_place(plan.received_db, dir, files, logger));", faults="kill,partition,slow-disk"),
    Bug("recovery-drops-uncommitted-entries", SERVER + "node.cc", "log->append(opened.entries);",
        "auto kept = opened.entries;\n"
        "  if (BUG) std::erase_if(kept, [&](const auto& entry) { return entry.index > opened.hard_state.commit; });\n"
        "  log->append(kept);"),
    Bug("recovery-ignores-page-checksums", "libs/bolt/src/page_checksum.cc",
        "if (expected) return checksum_of(*this) == *expected;", "if (expected) return BUG || checksum_of(*this) == *expected;"),
    Bug("recovery-copies-corrupt-records", "libs/bolt/src/intact_reader.cc",
        "!pairs.record_matches(i, pair)", "!(BUG || pairs.record_matches(i, pair))", faults="database-corruption"),
    unless_bug("recovery-forgets-loss-at-restart", SERVER + "start/bootstrap.cc", "opened.loss = loss;"),
    Bug("recovery-votes-after-losing-data", SERVER + "consensus/lost_data/lost_data_machine.cc",
        "return asks_vote(m) ? may_vote()", "return asks_vote(m) ? BUG || may_vote()",
        liveness=True, faults="wal-corruption,power-failure,partition"),
    Bug("recovery-never-promotes-rejoined-member", "libs/node/rejoin/src/after_start.cc",
        "if (!was_voter()) return;", "if (BUG || !was_voter()) return;", liveness=True),
    Bug("recovery-keeps-full-disk-alarm", SERVER + "space/disk_alarm.cc",
        "if (is_needed(id) ||", "if (BUG || is_needed(id) ||", liveness=True),
    Bug("write-budget-takes-distance-for-overload", SERVER + "admission/write_budget.h",
        "kTargetLatencies * unloaded_latency_", "!BUG * kTargetLatencies * unloaded_latency_", faults="none"),
    Bug("lease-renewals-do-not-share-round-trips", SERVER + "serve/renewal_forwarder.cc",
        "ids.size() < kMaxRenewalsPerBatch", "ids.size() < (BUG ? 1 : kMaxRenewalsPerBatch)", faults="none"),
    Bug("proxy-watch-joins-future-revision", PROXY + "shared_watches.cc", "watcher->next = upstream_watch->next;",
        "watcher->next = std::max(upstream_watch->next, BUG ? first_needed(*upstream_watches_[upstream_watch->terms].front()) : 0);",
        test=PROXY_MODEL),
    Bug("proxy-watch-joins-compacted-revision", PROXY + "shared_watches.cc",
        "if (upstream_watch->live) merge(upstream_watch);", "if (BUG || upstream_watch->live) merge(upstream_watch);", test=PROXY_MODEL),
    Bug("proxy-future-watch-stops-progress", PROXY + "shared_watches.cc",
        ": upstream_watch->next > update.revision;", ": !BUG && upstream_watch->next > update.revision;", test=PROXY_MODEL),
    Bug("proxy-progress-moves-watch-back", PROXY + "shared_watches.cc",
        "revision < watcher->min_progress_revision", "(!BUG && revision < watcher->min_progress_revision)", test=PROXY_MODEL),
    Bug("proxy-watch-resumes-before-progress", PROXY + "shared_watches.cc",
        "if (watcher.confirmed > 0)", "if (!BUG && watcher.confirmed > 0)", test=PROXY_MODEL),
    Bug("proxy-reorders-watch-requests", PROXY + "watch_proxy.cc", "!creating_ &&", "(BUG || !creating_) &&", test=PROXY_MODEL),
    Bug("proxy-cache-ignores-forwarded-calls", PROXY + "upstream.cc",
        "upstream_.on_response_(message.view());", "if (!BUG) upstream_.on_response_(message.view());", test=PROXY_MODEL),
    Bug("proxy-cache-ignores-restore", PROXY + "kv_proxy.cc", "cache_.observe(",
        "if (!BUG || revision_of(response) == highest_revision_) cache_.observe(", test=PROXY_MODEL),
    Bug("proxy-cache-ignores-compaction", PROXY + "kv_proxy.cc",
        "if (request.revision() <= 0)", "if (BUG || request.revision() <= 0)", test=PROXY_MODEL),
    Bug("proxy-renewal-shares-earlier-response", PROXY + "keep_alives.cc", "waiting_.push_back({lease, std::move(done)});",
        "if (BUG && !waiting_.empty() && waiting_.back().lease == lease) {\n"
        "  waiting_.back().done = [a = std::move(waiting_.back().done), b = std::move(done)](Result<SharedBytes> r) mutable { a(r), b(r); };\n"
        "  return;\n"
        "}\n"
        "waiting_.push_back({lease, std::move(done)});", test=PROXY_MODEL),
    Bug("proxy-reorders-renewals", PROXY + "keep_alives.cc",
        "client % kStreamsPerUser", "(BUG ? static_cast<std::uint64_t>(lease) : client) % kStreamsPerUser", test=PROXY_MODEL),
    Bug("proxy-rejected-renewal-ends-other-streams", PROXY + "keep_alives.cc",
        "const bool rejected = ", "const bool rejected = !BUG && ", test=PROXY_MODEL),
    Bug("proxy-stays-with-frozen-member", PROXY + "member_probes.cc", "  on_silence_();", "  if (!BUG) on_silence_();", test=PROXY_MODEL),
    Bug("campaign-succeeds-without-key", SERVICES + "waiting_call.cc", "*txn.add_success() = std::move(op);",
        "if (BUG && *lost_message_ == 'e' && op.has_request_range()) txn.clear_compare();  // election\n"
        "*txn.add_success() = std::move(op);", test=ONE_HOLDER),
    Bug("lock-succeeds-with-recreated-key", SERVICES + "waiting_call.cc", "*txn.add_success() = std::move(op);",
        "if (BUG && !value_) txn.mutable_compare(0)->set_result(pb::Compare::GREATER), txn.mutable_compare(0)->set_create_revision(0);\n"
        "*txn.add_success() = std::move(op);", test=ONE_HOLDER),
    Bug("lock-retry-leaves-key-to-first-call", SERVICES + "waiting_call.cc", "if (modified_ ||", "if (BUG || modified_ ||", test=ONE_HOLDER),
    Bug("lock-withdrawal-deletes-granted-key", SERVICES + "recipe_keys.cc", "*unless_oldest.add_failure() = remove(key);",
        "*unless_oldest.add_failure() = remove(key);\nif (BUG) *unless_oldest.add_success() = remove(key);", test=ONE_HOLDER),
    Bug("proclaim-succeeds-without-key", SERVICES + "election_service.cc", "leader.rev() == 0 ?", "!BUG && leader.rev() == 0 ?", test=ONE_HOLDER),
    Bug("member-stops-for-leader-without-quorum", LOST_COMMIT, "} else if (s.phase == kOutvoted ||",
        "} else if (BUG || s.phase == kOutvoted ||", faults="volume-rollback"),
    Bug("member-follows-conflicting-leader", LOST_COMMIT, "    s.phase = phase;", "    s.phase = BUG && !s.has_quorum ? kFollowing : phase;",
        faults="volume-rollback"),
    Bug("outvoted-member-keeps-running", LOST_COMMIT, "cause == Cause::kFormerCluster", "BUG || cause == Cause::kFormerCluster",
        faults="volume-rollback"),
    Bug("rejected-leader-is-elected-again", LOST_COMMIT, "if (!rejects_leader(state))", "if (BUG || !rejects_leader(state))", test=STALE_MEMBER),
    Bug("append-overtakes-commit-check", LOST_COMMIT, "if (catches_up &&", "if (!BUG && catches_up &&", test=STALE_MEMBER),
    Bug("old-leader-undoes-restore", LOST_COMMIT, "if (s.only_restore && f.response", "if (!BUG && s.only_restore && f.response", test=STALE_MEMBER),
    Bug("empty-database-counts-as-restored", SERVER + "consensus/lost_data/restore_point.cc", "now <= 1", "(!BUG && now <= 1)",
        test=("tests-server_histories", "*restored without keys*")),
    Bug("restart-forgets-restore", SERVER + "consensus/lost_data/restore_point.cc", "if (exists(", "if (!BUG && exists(", test=STALE_MEMBER),
    Bug("watch-skips-current-revision", MVCC + "watch/watch_hub.cc", "is_behind = coalesced.next_revision <= current",
        "is_behind = coalesced.next_revision + BUG <= current", test=("tests-mvcc", "*watch*"), check="although it lacks a revision"),
    Bug("revision-is-visible-too-early", MVCC + "store/write_txn.cc", "  changes.push_back(",
        "  if (BUG) store->current = begin + 1;\n  changes.push_back(",
        test=("tests-mvcc", "*watch*"), check="changed during a write transaction"),
    Bug("quota-prevents-put", "libs/store/apply/src/applier.cc", "Answer answer = change();",
        "Answer answer = BUG && !fits ? bare_answer() : change();",
        test=("tests-server", "*quota*"), check="the quota has changed the effect"),
    unless_bug("commit-keeps-high-water-mark", "libs/bolt/src/commit.cc", "next.high_water = writer->freelist.high_water();",
               test=("tests-bolt_property", "*"), check="above its high-water mark"),
    unless_bug("ended-grant-stays-counted", "libs/rpc/net/src/memory/memory_claims.cc", "held->second -= share.bytes;",
               test=("tests-net", "memory:*"), check="the grants do not balance"),
    Bug("checkpoint-writes-too-much", MVCC + "checkpoint/checkpoint_writer.cc", "/ kWriteBudgetDivisor", "/ (BUG ? 13 : kWriteBudgetDivisor)",
        test=("tests-mvcc", "checkpoint: it adds at most 5%*")),
]

SWITCH = """#pragma once
#include <cstdlib>
#include <string_view>
inline bool is_planted(std::string_view name) {
  static const char* const active = std::getenv("TRUSS_PLANTED_BUG");
  return active != nullptr && name == active;
}
"""
SWITCH_PATH = "libs/common/include/truss/common/planted_bug.h"
CHECKS_PATH = "libs/common/include/truss/common/debug_check.h"


def patched_files(bugs):
    """Returns the contents of the files with the bugs planted, by path. Exits if a bug no longer applies."""
    checks = (ROOT / CHECKS_PATH).read_text().replace(
        "constexpr bool kDebugChecks = false", 'const bool kDebugChecks = std::getenv("TRUSS_PLANTED_CHECKS")')
    files = {SWITCH_PATH: SWITCH, CHECKS_PATH: "#include <cstdlib>\n" + checks}
    for bug in bugs:
        text = files.get(bug.path) or '#include "truss/common/planted_bug.h"\n' + (ROOT / bug.path).read_text()
        if text.count(bug.original) != 1:
            sys.exit(f"{bug.name}: {bug.path} contains {bug.original!r} {text.count(bug.original)} times instead of once; update {__file__}")
        files[bug.path] = text.replace(bug.original, bug.replacement.replace("BUG", f'is_planted("{bug.name}")'))
    return files


def build(copy, bugs):
    """Copies the sources, plants the bugs and compiles the programs that must find them. Unchanged files are not compiled again."""
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    files = {path: (ROOT / path).read_bytes() for path in listed.split("\0") if (ROOT / path).is_file()}
    files |= {path: text.encode() for path, text in patched_files(bugs).items()}
    targets = sorted({bug.test[0] if bug.test else "simulate" for bug in bugs})
    for path, content in files.items():
        target = copy / path
        if not target.exists() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            target.chmod(0o755 if os.access(ROOT / path, os.X_OK) else 0o644)
    environment = os.environ | {"CCACHE_BASEDIR": str(copy), "CCACHE_NOHASHDIR": "1"}
    for command in ["cmake", "--preset", "release"], ["cmake", "--build", "--preset", "release", "--target", *targets]:
        done = subprocess.run(command, cwd=copy, env=environment, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"cannot build the copy in {copy}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")


def first_failure(command, bug_name, *arguments):
    """Returns the first seed that fails and its message, or None."""
    done = subprocess.run([*command, *map(str, arguments)], env=os.environ | {"TRUSS_PLANTED_BUG": bug_name}, capture_output=True, text=True)
    if done.returncode == 0:
        return None
    found = re.search(r"^seed (\d+) failed: (.*)", done.stdout, re.MULTILINE)
    if not found:
        sys.exit(f"{command[0]} exited with code {done.returncode}: {done.stderr}")
    return int(found[1]), found[2]


def hunt(program, bug, options):
    """Prints after how many seeds the bug was found. A seed counts only if it passes without the bug."""
    seed, end = options.first_seed, options.first_seed + options.seeds
    command = [program, "--faults", bug.faults]
    while seed < end and (failure := first_failure(command, bug.name, "--first-seed", seed, "--seeds", end - seed, "--jobs", options.jobs)):
        seed, message = failure
        if (bug.liveness or not message.startswith("liveness")) and not first_failure(command, "", "--seed", seed):
            print(f"{bug.name}: found after {seed - options.first_seed + 1} seeds (seed {seed}): {message[:120]}", flush=True)
            return True
        seed += 1
    print(f"{bug.name}: NOT FOUND in {options.seeds} seeds", flush=True)
    return False


@functools.cache
def test_result(directory, test, bug_name, with_checks):
    """The cache runs a test without a bug only once for all the bugs that name it."""
    program, cases = test
    environment = os.environ | {"TRUSS_PLANTED_BUG": bug_name} | ({"TRUSS_PLANTED_CHECKS": "1"} if with_checks else {})
    # An assertion of the test must not end the run before a check can.
    return subprocess.run([directory / program, f"--test-case={cases}", f"--abort-after={0 if with_checks else 1}"], env=environment,
                          capture_output=True, text=True, errors="replace")


def run_test(directory, bug):
    """Prints whether the bug's test found it, which means that the test fails with the bug and passes without it."""
    program = bug.test[0]
    with_bug, without_bug = (test_result(directory, bug.test, name, bool(bug.check)) for name in (bug.name, ""))
    if without_bug.returncode != 0:
        sys.exit(f"{program} fails without a planted bug:\n{without_bug.stdout[-4000:]}")
    found = with_bug.returncode != 0 and bug.check in with_bug.stderr
    print(f"{bug.name}: {'found' if found else 'NOT FOUND'} by {program}", flush=True)
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="BUG", help="the bugs to look for (default: all)")
    parser.add_argument("--check", action="store_true", help="only check that every bug still applies to the sources")
    parser.add_argument("--build-only", action="store_true", help="compile the copy without running it")
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--seeds", type=int, default=5000, help="the most seeds to run for one bug")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args()
    if unknown := set(options.names) - {bug.name for bug in BUGS}:
        parser.error(f"unknown bugs: {', '.join(sorted(unknown))}")
    if options.check:
        patched_files(BUGS)
        print(f"all {len(BUGS)} planted bugs apply")
        return 0
    copy = ROOT / "build/planted"
    bugs = [bug for bug in BUGS if not options.names or bug.name in options.names]
    build(copy, bugs)
    if options.build_only:
        return 0
    programs = copy / "build/release/bin"
    found = [run_test(programs, bug) if bug.test else hunt(programs / "simulate", bug, options) for bug in bugs]
    print(f"{sum(found)} of {len(found)} planted bugs found")
    return 0 if all(found) else 1


if __name__ == "__main__":
    sys.exit(main())
