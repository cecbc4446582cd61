"""No restore serves a key under other authentication settings than it was written under, unless a flag allows that."""
import pytest

from e2e.backup import s3
from e2e.backup.archive import against_etcd, new_member
from e2e.backup.relay import RequestHolder
from harness import TRUSS, GatewayError, MutualTls, b64, etcd, truss, wait_for

LOGIN = "--user=root:secret"


def add_root(member):
    member.call("auth/user/add", name="root", password="secret")
    member.call("auth/role/add", name="root")
    member.call("auth/user/grant", user="root", role="root")


def enable(member):
    member.call("auth/enable")
    member.log_in("root", "secret")


def dry_run(archive, *flags, code=0):
    return archive.command("restore", "--dry-run", "--data-dir", archive.lab.unique_path("new"), *flags, code=code)


@against_etcd()
@pytest.mark.parametrize("down", [False, True], ids=["running", "down"])
def test_keys_after_auth_enable_need_the_next_base(member, bucket, bucket_archive, down):
    archive = bucket_archive
    add_root(member)
    public = member.put("public", "1")
    archiver = archive.follow(member, LOGIN)
    bucket.backend.rule = lambda method, key, *_: method == "PUT" and key.endswith(".base") and s3.error(403, "AccessDenied")
    if down:
        archiver.kill()
    enable(member)
    secret = member.put("secret", "1")
    if down:
        archiver.launch()
    archive.reaches(secret)
    archiver.kill()
    assert f"--rev {public};" in dry_run(archive, code=5).err
    assert "authentication" in archive.drill(member, code=1)["error"]
    dry_run(archive, "--rev", public)
    dry_run(archive, "--allow-outdated-auth")
    bucket.backend.rule = lambda *_: None
    archiver = archive.follow(member, LOGIN)
    archive.wait_status(lambda status: status["spans"][0]["bases"] == 2, "a new base", archiver)
    archive.finish(archiver)
    archive.replace(member, archive.address)
    assert member.http("/v3/kv/range", {"key": b"secret"}).status != 200
    member.log_in("root", "secret")
    assert member.get("secret") == "1"


def put_unconfirmed(lab, member, archive, **fields):
    """Writes a key that an archiver receives, and holds its later requests. Returns the archiver, the relay and the revision."""
    member.put("first", "1")
    relay = RequestHolder(member.endpoint, b"unconfirmed")
    lab.defer(relay.close)
    archiver = archive.spawn([relay.address], every="1h")
    archiver.wait_for_log("stored .*base")
    revision = member.put("last", "unconfirmed", **fields)
    wait_for(relay.held.is_set, "the archiver's next request")
    return archiver, relay, revision


def test_the_first_key_of_an_empty_cluster_is_archived_if_the_cluster_dies(lab, archive):
    member = new_member(lab, TRUSS)
    archiver = archive.spawn([member], every="1h")
    archiver.wait_for_log("stored .*base")
    revision = member.put("first", "1")
    wait_for(lambda: member.log.count("successfully sent database snapshot") >= 2, "the archiver to check the key space")
    index = int(member.call("maintenance/status")["raftIndex"])
    # The next read of the settings is an entry, and shows that the check has ended.
    wait_for(lambda: (last := member.put("next", "1")) and int(member.call("maintenance/status")["raftIndex"]) - index > last - revision,
             "the archiver to read the settings")
    member.kill()
    archive.wait_status(lambda status: status["revision"] >= revision, "the last segment")


@pytest.mark.parametrize("changed", [False, True], ids=["unchanged", "changed"])
def test_the_last_keys_of_a_dead_cluster_are_restored_unless_a_change_shows(lab, member, archive, changed):
    lease = int(member.call("lease/grant", TTL=600)["ID"])
    archiver, relay, last = put_unconfirmed(lab, member, archive, lease=0 if changed else lease)
    if changed:
        add_root(member)
        member.put("in the next base", "1")
    member.kill()
    archive.wait_status(lambda status: status["revision"] >= last, "the last key to be stored", archiver)
    assert b64("last") in archive.records()
    dry_run(archive)
    relay.released.set()
    member.start()
    archive.finish(archiver)
    assert ("--allow-outdated-auth" in dry_run(archive, "--rev", last, "--timeline=1", code=5 if changed else 0).err) == changed
    dry_run(archive, "--rev", last - 1, "--timeline=1")


def test_keys_before_an_authentication_error_need_the_flag(lab, member, archive):
    add_root(member)
    _, relay, last = put_unconfirmed(lab, member, archive)
    enable(member)
    relay.released.set()
    archive.reaches(last)
    assert "--allow-outdated-auth" in dry_run(archive, "--rev", last, code=5).err
    dry_run(archive, "--rev", last, "--allow-outdated-auth")
    dry_run(archive, "--rev", last - 1)


@against_etcd()
def test_a_new_timeline_does_not_give_missed_keys_later_settings(member, archive):
    encrypt, decrypt = archive.keygen()
    add_root(member)
    enable(member)
    before = member.put("a", "1")
    archive.finish(archive.follow(member, LOGIN, *encrypt))
    secret = member.put("secret", "1")
    member.call("kv/deleterange", key=b"secret")
    member.call("auth/disable")
    archive.finish(archive.follow(member, LOGIN, *encrypt))
    assert "--allow-outdated-auth" in dry_run(archive, "--rev", secret, *decrypt, code=5).err
    dry_run(archive, "--rev", before, *decrypt)
    dry_run(archive, *decrypt)


@pytest.mark.parametrize("kind", [TRUSS, truss("3.5"), pytest.param(etcd("3.5"), marks=pytest.mark.long)], ids=str)
def test_a_new_password_is_restored(member, archive):
    add_root(member)
    enable(member)
    member.call("auth/user/add", name="app", password="old")
    archiver = archive.follow(member, LOGIN)
    member.call("auth/user/changepw", name="app", password="new")
    archive.wait_status(lambda status: status["spans"][0]["bases"] == 2, "a new base", archiver)
    archive.finish(archiver)
    archive.replace(member, archive.address)
    with pytest.raises(GatewayError, match="authentication failed"):
        member.call("auth/authenticate", name="app", password="old")


def test_auth_status_is_not_sent_to_a_cluster_with_a_member_of_3_4(lab, archive):
    new, old = lab.cluster(truss("3.5"), etcd("3.4"))
    archiver = archive.follow(new)
    new.put("a", "1")
    archive.finish(archiver)
    assert old.get("a") == "1"


@pytest.mark.parametrize("kind", [truss("3.4"), etcd("3.4")], ids=str)
def test_auth_enable_is_noticed_with_a_client_certificate_and_without_auth_status(lab, kind, archive):
    tls = MutualTls(lab.certificates)
    member = new_member(lab, kind, tls=tls)
    for words in ("user", "add", "root:secret"), ("user", "add", "client:secret"), ("role", "add", "root"):
        member.ctl(*words)
    for user in "root", "client":
        member.ctl("user", "grant-role", user, "root")
    archiver = archive.follow(member.client_url, *tls.client.flags)
    member.ctl("auth", "enable")
    archive.wait_status(lambda status: status["spans"][0]["bases"] == 2, "a new base", archiver)
    archive.finish(archiver)
    assert archiver.log.count("following") == 1
