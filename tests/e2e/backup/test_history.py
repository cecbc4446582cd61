"""An archive holds one cluster, has one writer, and never joins two histories."""
import shutil
import time

import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, against_etcd, compact, freeze, leases, new_member, records, transact, twin_of, utc
from e2e.backup.relay import SentinelDropper
from harness import BIN, ETCD, TRUSS, b64, etcd, is_listening, wait_for
from harness.programs import ETCD_VERSIONS


def start_proxy(lab, member, *flags, kind=None):
    port = lab.port()
    address = f"127.0.0.1:{port}"
    kind = kind or member.kind
    program = BIN / "member" if kind.is_truss else kind.program
    lab.spawn(program, "grpc-proxy", "start", "--listen-addr", address, "--advertise-client-url", address, "--endpoints", member.client_url,
              "--data-dir", lab.unique_path("proxy"), *flags)
    wait_for(lambda: is_listening(port), "the proxy to listen")
    return address


@against_etcd()
def test_interruptions_leave_no_gap_but_a_compaction_does(member, archive):
    member.call("lease/grant", ID=1, TTL=1000)
    member.put("kept", "1")  # After the compaction, only this key identifies the cluster.
    archive.follow(member).kill()
    member.call("lease/revoke", ID=1)
    member.put("a", "while the archiver was down")
    archiver = archive.follow(member)
    member.kill()
    member.start().put("a", "after the member was down")
    archive.finish(archiver)
    assert [change["revision"] for change in archive.json_lines("history")] == [2, 3, 4]
    assert len(archive.reasons()) == 1
    compact(member, transact(member, {"b": "1"}, "a"))  # Old etcd releases no longer report this deletion to a watcher.
    archive.finish(archive.follow(member))
    assert "compacted revision 4" in archive.reasons()[1]
    assert archive.records() == records(member)
    archive.drill(member)
    assert leases(archive.replace(member, archive.address, "--timeline=1")) == {}


@pytest.mark.long
@pytest.mark.parametrize("keeps_a_key", [False, True])
def test_an_encrypted_archive_needs_a_surviving_key_after_a_gap(member, archive, keeps_a_key):
    encrypt, _ = archive.keygen()
    if keeps_a_key:
        member.put("kept", "1")
    member.put("a", "1")
    archive.finish(archive.follow(member, *encrypt))
    transact(member, {"b": "1"}, "a")
    compact(member, member.put("a", "created again"))
    if keeps_a_key:
        archive.finish(archive.follow(member, *encrypt))
    else:
        assert "none of the records" in archive.snapctl(*archive.archiver_words([member], *encrypt), code=5).err


@against_etcd()
def test_a_restored_cluster_begins_a_timeline(member, archive):
    member.put("a", "1")
    snapshot = archive.save(member)
    archiver = archive.follow(member)
    member.put("a", "first life")
    member.put("b", "alike")
    archive.finish(archiver)
    index = int(member.call("maintenance/status")["raftIndex"])
    # The cluster ID and the last revision are the same as before, and the term and index are not lower.
    archive.replace(member, snapshot, "--keep-revisions").put("a", "second life")
    member.put("b", "alike")
    while int(member.call("maintenance/status")["raftIndex"]) < index:
        member.call("auth/user/list")
    archiver = archive.follow(member)
    assert "revision 3 differ from the archived ones" in archive.reasons()[1]
    assert "--timeline" in archive.command("get", "--rev=4", code=2).err
    archive.replace(member, archive.address, "--timeline=1").put("c", "third life")
    archive.finish(archiver)
    assert "another ID" in archive.reasons()[2]
    keys = records(member)
    assert keys[b64("a")][0] == b64("first life")
    assert archive.records() == keys
    archive.drill(member)
    archive.replace(member, archive.address)
    assert (member.revision(), records(member)) == (4_000_000_000, keys)


@against_etcd(everyday=False)
@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
def test_equal_heartbeats_do_not_hide_a_restore(member, archive, encrypted):
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    member.put("a", "1")
    snapshot = archive.save(member)
    archive.finish(archive.follow(member, *encrypt))
    for life, heartbeats in enumerate((20, 40)):
        if life:
            archive.replace(member, snapshot, "--keep-revisions")
        member.put("flag", str(life))
        for _ in range(heartbeats):
            member.put("heartbeat", "alive")
        archive.finish(archive.follow(member, *encrypt))
    result, found = archive.extract(*decrypt)
    assert found == records(member) and "began automatically" in result.err


@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
def test_another_cluster_with_the_same_id_needs_a_flag(lab, member, archive, encrypted):
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    twin = twin_of(lab, member)
    archiver = archive.follow(member, *encrypt)
    member.put("cluster", "production")
    twin.put("cluster", "staging")
    archive.caught_up()
    words = archive.archiver_words([twin], "--keep=1s", *encrypt)
    assert "--new-timeline 2" in archive.snapctl(*words, code=5).err
    assert "must be stopped first" in archive.snapctl(*words, "--new-timeline=2", code=5).err
    archive.finish(archiver)
    for number in range(30):  # The twin is now ahead, and compaction has removed the revisions that differ.
        last = twin.put("counter", str(number))
    compact(twin, last)
    files = sorted(archive.address.glob("*/*"))
    assert "contradict" in archive.snapctl(*words, code=5).err
    assert sorted(archive.address.glob("*/*")) == files
    assert archive.records(*decrypt) == records(member)
    archive.finish(archive.follow(twin, "--new-timeline=2", *encrypt))
    assert archive.records(*decrypt) == records(twin)
    assert "--new-timeline 3" in archive.snapctl(*archive.archiver_words([member], "--new-timeline=2", *encrypt), code=5).err


def test_a_restored_copy_does_not_displace_the_running_cluster(lab, kind, member, archive):
    member.put("a", "1")
    archive.follow(member)
    copy = new_member(lab, kind, start=False)
    archive.command("restore", *copy.identity_flags)
    assert "must be stopped first" in archive.snapctl(*archive.archiver_words([copy.start()]), code=5).err


def test_a_snapshot_restore_with_a_new_id_continues_only_in_place(lab, kind, member, archive):
    member.put("a", "1")
    archive.finish(archive.follow(member))
    snapshot, copy = archive.save(member), new_member(lab, kind, start=False)
    archive.snapctl("restore", snapshot, *copy.identity_flags)
    assert "other endpoints" in archive.snapctl(*archive.archiver_words([copy.start()]), code=5).err
    archive.replace(member, snapshot, "--initial-cluster-token=new").put("b", "1")
    archive.finish(archive.follow(member))
    assert archive.records() == records(member)


@against_etcd(everyday=False)
def test_an_emptied_cluster_is_not_archived_until_it_is_restored(lab, member, archive):
    member.put("a", "1")
    archiver, keys = archive.follow(member), records(member)
    member.wipe()
    member.start()
    archiver.wait_for_log("does not belong to the archive .*it is empty")
    result, found = archive.extract()
    assert found == keys and "cannot continue" in result.err
    assert "cannot continue" in archive.command("status", code=1).out
    assert "cannot continue" in archive.drill(member, code=1)["error"]
    archive.replace(member, archive.address).put("b", "1")
    archive.finish(archiver)
    assert archive.records() == records(member)
    archive.command("verify")


@against_etcd()
def test_a_standby_takes_over_and_the_old_writer_stays_fenced(member, archive):
    member.put("a", "1")
    archivers = [archive.follow(member), archive.spawn([member])]
    archivers[1].wait_for_log("standing by: another archiver|following")
    for turn in range(2):
        writer = next(archiver for archiver in archivers if f"(pid {archiver.pid})" in archive.caught_up()["writer"])
        writer.pause()
        member.put("a", f"while the writer was frozen {turn}")
        if turn == 0:
            compact(member, member.put("a", "compacted"))
        archive.caught_up()
        writer.resume()
        member.put("a", f"after the writer woke up {turn}")
        archive.caught_up()
    assert [archiver.stop() for archiver in archivers] == [0, 0]
    archive.command("verify")
    assert archive.records() == records(member)


@against_etcd()
def test_a_writer_and_its_standby_exit_if_the_archive_vanishes(lab, member, archive):
    member.put("a", "1")
    archivers = [archive.follow(member), archive.spawn([member])]
    archivers[1].wait_for_log("standing by|following")
    for archiver in archivers:
        freeze(archiver)
    archive.address.rename(lab.dir / "unmounted")
    for archiver in archivers:
        archiver.resume()
        assert archiver.wait() == 4 and "has vanished" in archiver.log
    shutil.rmtree(archive.address, ignore_errors=True)  # A segment may have been on its way.
    (lab.dir / "unmounted").rename(archive.address)
    archive.finish(archive.follow(member))
    assert (len(archive.reasons()), archive.records()) == (1, records(member))


@pytest.mark.parametrize("vanished", [False, True], ids=["present", "vanished"])
def test_a_stop_fails_if_the_archive_has_vanished(lab, member, archive, vanished):
    member.put("a", "1")
    archiver = archive.spawn([member], every="1h")
    archiver.wait_for_log("stored .*base")
    if vanished:
        archive.address.rename(lab.dir / "unmounted")
    member.put("b", "1")
    assert (archiver.stop(), "has vanished" in archiver.log) == ((4, True) if vanished else (0, False))


@pytest.mark.parametrize("loss", ["emptied", "deleted"])
def test_an_archiver_exits_if_its_bucket_vanishes(member, bucket, bucket_archive, loss):
    archiver = bucket_archive.follow(member)
    with bucket.backend.lock:
        bucket.backend.objects.clear()
        if loss == "deleted":
            bucket.backend.rule = lambda *_: s3.error(404, "NoSuchBucket")
    assert archiver.wait() == 4 and "has vanished" in archiver.log
    assert not [name for name in bucket.backend.objects if name.endswith(".base")]


def test_a_destination_that_becomes_another_archive_is_left_alone(lab, member):
    twin, other, link = twin_of(lab, member), Archive(lab), lab.dir / "mount"
    twin.put("cluster", "staging")
    other.finish(other.follow(twin))
    files = sorted(other.address.glob("*/*"))
    member.put("cluster", "production")
    (lab.dir / "disk").mkdir()
    link.symlink_to(lab.dir / "disk")
    archive = Archive(lab, link)
    archiver = archive.follow(member, "--keep=1ms", "--keep-bases=1")
    for target, expected in (other.address, "does not belong"), (lab.dir / "disk", r"(?s)does not belong.*following"):
        (lab.dir / "next").symlink_to(target)
        (lab.dir / "next").rename(link)
        archiver.wait_for_log(expected)
    archive.finish(archiver)
    assert len(sorted(other.address.glob("*/*"))) == len(files) and other.records() == records(twin)
    assert archive.records() == records(member)


def test_a_destination_that_is_rolled_back_is_filled_again(lab, member, archive):
    archiver = archive.follow(member)
    freeze(archiver)
    shutil.copytree(archive.address, lab.dir / "copy")
    archiver.resume()
    archive.reaches(member.put("a", "1"))
    archive.caught_up()
    freeze(archiver)
    archive.address.rename(lab.dir / "newer")
    (lab.dir / "copy").rename(archive.address)
    archiver.resume()
    archive.finish(archiver)
    archive.command("verify")
    assert archive.records() == records(member)


@against_etcd(everyday=False)
def test_a_restore_behind_a_proxy_is_noticed(lab, member, archive):
    member.put("kept", "1")
    snapshot = archive.save(member)
    archiver = archive.follow(start_proxy(lab, member))
    for life in range(2):
        for number in range(10):
            member.put(f"undone/{life}/{number}", "x")
        archive.caught_up()
        archiver.pause()  # The archiver sees neither the outage nor the lower revision.
        archive.replace(member, snapshot, "--keep-revisions")
        for number in range(15 + 15 * life):
            member.put(f"new/{life}/{number}", "x")
        archiver.resume()
        archive.caught_up()
        assert archive.records() == records(member)
    archive.finish(archiver)
    archive.drill(member)


def repeat_history_behind_a_proxy(member, archive, address, *flags, suspension=0):
    """Restores the cluster while its archiver is suspended, and repeats all writes but one. Returns the archiver and the last old revision."""
    member.put("kept", "1")
    snapshot = archive.save(member)
    archiver = archive.follow(address, *flags)

    def write(flag, heartbeats):
        member.put("flag", flag)
        return [member.put("heartbeat", "alive") for _ in range(heartbeats)][-1]
    archiver.pause()  # The writes arrive together, so only the last few are read back.
    last = write("old", 30)
    archiver.resume()
    archive.reaches(last)
    archiver.pause()
    time.sleep(0.3 + suspension)  # A request that is still in flight would fail, and so reveal the restore.
    archive.replace(member, snapshot, "--keep-revisions")
    write("new", 60)
    probe = archive.lab.unique_path("probe", ".db")
    wait_for(lambda: archive.snapctl("save", probe, "--endpoints", address, code=None).code == 0, "the proxy to reconnect")
    archiver.resume()
    return archiver, last


@against_etcd()
def test_repeated_writes_do_not_hide_a_restore_behind_a_proxy(lab, member, archive):
    archiver, last = repeat_history_behind_a_proxy(member, archive, start_proxy(lab, member))
    status = archive.finish(archiver)
    assert archive.records() == records(member)
    assert [span["lastRevision"] for span in status["spans"]] == [last, member.revision()]
    archive.drill(member)


@pytest.mark.parametrize("kind", [etcd("3.4")], ids=str)  # Truss's proxy ends the call even if its request never arrives.
@pytest.mark.parametrize(("encrypted", "hash_every", "suspension"), [(False, "2s", 0), (True, "5m", 1.1)], ids=["interval", "pause"])
def test_revisions_are_withdrawn_if_a_proxy_hides_every_sign_of_a_restore(lab, member, archive, encrypted, hash_every, suspension):
    """Pauses cause at most one proof in a tenth of --hash-every. That time must fit into the test's timeout, but the whole interval must not."""
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    relay = SentinelDropper(start_proxy(lab, member))
    lab.defer(relay.close)
    archiver, _ = repeat_history_behind_a_proxy(member, archive, relay.address, "--hash-every", hash_every, *encrypt, suspension=suspension)
    archiver.wait_for_log("has withdrawn|transport is closing|the server is stopping")
    if "has withdrawn" not in archiver.log:
        pytest.skip("a failed request revealed the restore before anything was joined")
    for flags in ("--timeline=1",), ("--timeline=1", f"--rev={member.revision()}"):
        result, found = archive.extract(*flags, *decrypt, code=None)
        assert result.code > 1 and not found, result
    assert "has withdrawn" in archive.extract("--timeline=1", *decrypt, code=None)[0].err
    assert list(archive.records("--timeline=1", "--rev=2", *decrypt)) == [b64("kept")]
    if encrypted:  # The restored cluster needs --new-timeline.
        assert "has withdrawn" in archive.drill(member, *decrypt, code=1)["error"]
    else:
        archive.wait_status(lambda status: len(status["spans"]) == 2, "a new timeline", archiver)
        result, found = archive.extract()
        assert found == records(member) and "has withdrawn" in result.err


@pytest.mark.parametrize("kind", [etcd("3.4"), pytest.param(etcd("3.7"), marks=pytest.mark.long)], ids=str)
def test_an_endpoint_that_refuses_the_sentinel_is_not_used(lab, member, archive):
    member.put("a", "1")
    member.enable_auth()  # etcd's proxy does not pass on the token for the sentinel.
    proxy = start_proxy(lab, member)
    assert "refuses Election/Observe" in archive.snapctl(*archive.archiver_words([proxy], "--user=root:secret"), code=2).err
    assert not list(archive.address.glob("*/*"))
    archiver = archive.follow(f"{proxy},{member.endpoint}", "--user=root:secret")
    archive.finish(archiver)
    assert f"following {proxy}" not in archiver.log
    assert (len(archive.reasons()), archive.records()) == (1, records(member))


def test_the_proxy_of_truss_serves_an_archiver_that_logs_in(lab, member, archive):
    member.put("a", "1")
    member.enable_auth()
    archive.finish(archive.follow(start_proxy(lab, member), "--user=root:secret"))
    assert archive.records() == records(member)


def test_a_proxy_that_is_older_than_the_cluster_is_skipped(lab, member, archive):
    proxy = start_proxy(lab, member, kind=etcd("3.4"))
    for number in range(2):
        member.put("a", str(number))
        archiver = archive.follow(f"{proxy},{member.endpoint}")
        archive.finish(archiver)
        assert f"{proxy} does not serve AuthStatus" in archiver.log
    assert (len(archive.reasons()), archive.records()) == (1, records(member))


@against_etcd()
@pytest.mark.parametrize("retained", [2, 0], ids=["busy", "idle"])
def test_a_restart_after_a_compaction_continues_the_timeline(member, archive, retained):
    archiver = archive.follow(member)
    for _ in range(2):
        last = [member.put("a", str(number)) for number in range(4)][-1]
        archive.reaches(last)
        compact(member, last - retained)
        assert archiver.stop() == 0
        member.kill()
        member.start()
        archiver = archive.follow(member)
    archive.finish(archiver)
    assert (len(archive.reasons()), archive.records()) == (1, records(member))
    archive.drill(member)


@pytest.mark.long
@pytest.mark.parametrize("kind", [TRUSS, etcd("3.4")], ids=str)
@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
@pytest.mark.parametrize("retained", [2, 0], ids=["busy", "idle"])
def test_a_crash_after_a_compaction_continues_the_timeline(member, archive, encrypted, retained):
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    archiver = archive.follow(member, *encrypt, every="1s")
    for _ in range(2):
        last = [member.put("a", str(number)) for number in range(4)][-1]
        archive.reaches(last)
        compact(member, last - retained)
        for _ in range(2):  # The archiver renews its hash meanwhile.
            archive.caught_up()
        member.kill()
        member.start()
        archive.caught_up()
    member.put("b", "1")
    archive.finish(archiver)
    assert (len(archive.reasons()), archive.records(*decrypt)) == (1, records(member))
    archive.drill(member, *decrypt)


@against_etcd(everyday=False)
def test_a_hash_alone_tells_two_compacted_histories_apart(member, archive):
    member.put("kept", "1")
    snapshot = archive.save(member)
    archiver = archive.follow(member)
    compact(member, archive.reaches(member.put("a", "old"))["revision"])
    archive.finish(archiver)
    index = int(member.call("maintenance/status")["raftIndex"])
    compact(member, archive.replace(member, snapshot, "--keep-revisions").put("a", "new"))
    while int(member.call("maintenance/status")["raftIndex"]) < index + 10:
        member.call("auth/user/list")
    archiver = archive.follow(member)
    archive.finish(archiver)
    assert "is not the one archived" in archiver.log
    assert (len(archive.reasons()), archive.records()) == (2, records(member))


@against_etcd()
@pytest.mark.parametrize("cause", ["encryption", "compaction"])
def test_a_new_timeline_leaves_no_gap_while_the_cluster_has_the_revisions(member, archive, cause):
    encrypt, decrypt = archive.keygen() if cause == "encryption" else ((), ())
    member.put("kept", "1")
    states = {}
    for life in range(3):
        archiver = archive.follow(member, *encrypt)
        last = archive.reaches([member.put("a", str(number)) for number in range(3)][-1])["revision"]
        archiver.kill()
        member.put("missed", str(life))
        moment = utc(time.time() + 0.002)
        transact(member, {"b": str(life)}, "missed")
        states |= {revision: records(member, revision) for revision in range(last, last + 3)}
        if cause == "compaction":
            compact(member, last - 1)
    archive.finish(archive.follow(member, *encrypt))
    assert len(archive.reasons()) > 1
    assert {revision: archive.records("--rev", revision, *decrypt) for revision in states} == states
    assert f"--rev {last} " in archive.command("get", "--at", moment, *decrypt, code=2).err
    archive.drill(member, *decrypt)
    keys = records(member)
    assert records(archive.replace(member, archive.address, *decrypt)) == keys


@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
def test_a_second_crash_before_the_new_base_leaves_no_gap(member, bucket, bucket_archive, encrypted):
    archive = bucket_archive
    encrypt, decrypt = archive.keygen() if encrypted else ((), ())
    last = [member.put("a", str(number)) for number in range(4)][-1]
    archive.follow(member, *encrypt).kill()
    missed = member.put("a", "missed")
    member.put("a", "later")
    compact(member, last - 1)
    bucket.backend.rule = lambda method, key, *_: method == "PUT" and key.endswith(".base") and s3.error(403, "AccessDenied")
    archiver = archive.spawn([member], *encrypt)
    archiver.wait_for_log("AccessDenied")
    archiver.kill()
    bucket.backend.rule = lambda *_: None
    archive.finish(archive.follow(member, *encrypt))
    assert archive.records("--rev", missed, *decrypt) == records(member, missed)


def test_restarts_with_encryption_do_not_push_out_older_bases(member, archive):
    encrypt, decrypt = archive.keygen()
    for number in range(4):
        member.put("a", str(number))
        archive.follow(member, "--keep=1ms", "--keep-bases=2", *encrypt).kill()
    assert len(archive.reasons()) == 4
    assert archive.records("--rev=2", "--timeline=1", *decrypt)[b64("a")][0] == b64("0")


def test_stalls_and_compactions_do_not_end_a_timeline(lab, member, archive):
    member.put("a", "1")
    archiver = archive.follow(start_proxy(lab, member), "--hash-every=100ms")
    for number in range(3):
        compact(member, archive.reaches(member.put("a", str(number)))["revision"])
        archiver.pause()
        member.put("b", str(number))
        archiver.resume()
        archive.caught_up()
    archive.finish(archiver)
    assert (archiver.log.count("following"), archive.records()) == (1, records(member))


@pytest.mark.parametrize("kind", [ETCD, *(pytest.param(etcd(release), marks=pytest.mark.long) for release in ETCD_VERSIONS)], ids=str)
@pytest.mark.parametrize("key", ["tenant/a", "elsewhere"])
def test_etcds_proxy_with_a_namespace_is_rejected(lab, member, archive, key):
    proxy = start_proxy(lab, member, "--namespace=tenant/")
    archiver = archive.follow(proxy)
    member.put(key, "1")
    wait_for(lambda: "--namespace" in archive.command("status", code=None).out, "the archive to record the rejection")
    archiver.kill()
    archive.command("status", code=1)
    assert "--namespace" in archive.drill(member, code=1)["error"]
    assert "--namespace" in archive.command("get", code=5).err
    assert archive.records("--timeline=1") == {}
    assert "do not match its snapshot" in archive.snapctl(*Archive(lab).archiver_words([proxy]), code=2).err
    archive.finish(archive.follow(f"{proxy},{member.endpoint}"))
    assert archive.records() == records(member)


def test_a_truss_proxy_with_a_namespace_is_rejected(lab, member, archive):
    proxy = start_proxy(lab, member, "--namespace=tenant/")
    member.put("elsewhere", "1")
    assert "--namespace" in archive.snapctl(*archive.archiver_words([proxy]), code=2).err
    archive.finish(archive.follow(f"{proxy},{member.endpoint}"))
    assert archive.records() == records(member)


@against_etcd(everyday=False)
def test_endpoints_that_cannot_serve_are_skipped(lab, kind, archive):
    cluster = lab.cluster(kind)
    learner, member, stranger = cluster.add(kind, learner=True).launch(), cluster[0], new_member(lab, kind)
    wait_for(lambda: learner.http("/version"), "the learner to start")
    member.put("a", "1")
    member.enable_auth()
    archive.finish(archive.follow(f"{learner.endpoint},{member.endpoint}", "--user=root:secret"))
    member.put("a", "2")
    archive.finish(archive.follow(f"{stranger.endpoint},{learner.endpoint},{member.endpoint}", "--user=root:secret"))
    assert (len(archive.reasons()), archive.records()) == (1, records(member))
