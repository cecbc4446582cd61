"""`snapctl undelete` restores Kubernetes namespaces. These tests write the keys in the order in which Kubernetes does."""
import json
import zlib

import pytest

from e2e.backup.archive import Archive, against_etcd, compact
from e2e.repair.directories import QUICK
from e2e.security.test_peer_routes import crc32c
from harness import TRUSS, snapctl

SPACE = "/registry/namespaces/shop"
ACCOUNT = "/registry/serviceaccounts/shop/default"
WEB, REPLICAS, POD = "/registry/deployments/shop/web", "/registry/replicasets/shop/web-1", "/registry/pods/shop/web-1-a"
SECRET, TOY, SERVICE = "/registry/secrets/shop/db", "/registry/example.com/toys/shop/ball", "/registry/services/specs/shop/web"
REVOKED, EVENT = "/registry/rolebindings/shop/admin", "/registry/events/shop/started"
LOOK_ALIKE, VOLUME = "/registry/example.com/shop/branch", "/registry/persistentvolumes/disk"
ENCRYPTED = "k8s:enc:aescbc:v1:key1:"


def stored(kind, name, namespace="shop", owner=None, version="v1", uid=None):
    metadata = {"name": name, "namespace": namespace, "uid": uid or f"{kind}-{name}"}
    if owner:
        metadata["ownerReferences"] = [{"kind": owner[0], "name": owner[1], "uid": "-".join(owner)}]
    return json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata})


def marked(value):
    return value.replace('"metadata": {', '"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z", ')


# The dependents are older than their owners, as after an adoption.
CONTENTS = {
    SPACE: stored("Namespace", "shop", ""), ACCOUNT: stored("ServiceAccount", "default"),
    POD: stored("Pod", "web-1-a", owner=("ReplicaSet", "web-1")), REPLICAS: stored("ReplicaSet", "web-1", owner=("Deployment", "web")),
    WEB: stored("Deployment", "web"), SECRET: ENCRYPTED + "x", TOY: stored("Toy", "ball", version="example.com/v1"),
    SERVICE: stored("Service", "web")}


class Shop:
    """The namespace `shop` in a member."""

    def __init__(self, member, root="/registry", encrypted=False):
        self.member, self.root = member, root
        self.contents = {self.key(key): ENCRYPTED + value if encrypted else value for key, value in CONTENTS.items()}

    def key(self, key):
        return key.replace("/registry", self.root, 1)

    def remove(self, *keys):
        for key in keys:
            self.member.call("kv/deleterange", key=self.key(key).encode())

    def create(self):
        self.lease = self.member.call("lease/grant", TTL=600)["ID"]
        for key, value in self.contents.items():
            self.member.put(key, value)
        self.member.put(self.key(REVOKED), stored("RoleBinding", "admin"))
        self.member.put(self.key(EVENT), stored("Event", "started"), lease=self.lease)
        self.remove(REVOKED)
        return self

    def mark(self, key=SPACE):
        return self.member.put(self.key(key), marked(self.contents[self.key(key)]))

    def empty(self):
        self.mark(POD)
        self.remove(*list(CONTENTS)[1:], EVENT)
        self.member.call("lease/revoke", ID=self.lease)
        self.mark()

    def delete(self):
        """Returns the last revision before the mark."""
        revision = self.mark() - 1
        self.empty()
        self.remove(SPACE)
        return revision

    def undelete(self, *flags, code=0):
        return snapctl("undelete", "--endpoints", self.member.endpoint, "--command-timeout=60s", *flags, code=code)

    def restore(self, *flags, code=0):
        return self.undelete("--namespace=shop", *flags, code=code)


@pytest.fixture
def shop(lab):
    return Shop(lab.member(TRUSS, *QUICK)).create()


@against_etcd()
def test_a_namespace_returns_as_it_was_before_the_mark(lab, kind):
    shop = Shop(lab.member(kind, *QUICK)).create()
    shop.member.put(LOOK_ALIKE, stored("Shop", "branch", "", version="example.com/v1"))
    shop.member.put(VOLUME, stored("PersistentVolume", "disk", ""))
    revision = shop.delete()
    shop.remove(LOOK_ALIKE, VOLUME)
    plan = shop.restore("--dry-run")
    assert plan.lines[0] == f"namespace {SPACE}, as of revision {revision}" and VOLUME in plan.err and not shop.member.items()
    report = shop.restore("-o", "json").json
    assert shop.member.items() == CONTENTS
    order = [step["keyText"] for step in report["steps"] if step["step"] == "restore"]
    assert order[0] == SPACE and order.index(WEB) < order.index(REPLICAS) < order.index(POD)
    assert (report["leased"], report["unreadable"], report["namespaces"][0]["revision"]) == (1, 1, revision)
    shop.restore("--only", VOLUME, EVENT)
    assert set(shop.member.items()) == {*CONTENTS, VOLUME, EVENT}


def test_a_terminating_namespace_is_refused_and_its_snapshot_outlives_a_compaction(lab, shop):
    shop.mark()
    shop.empty()
    before = shop.member.items()
    assert "next: snapctl save" in shop.restore(code=5).err
    assert "is terminating" in shop.undelete("--prefix=/registry/secrets/", "--prefix=/registry/services/", code=1).err
    assert shop.member.items() == before
    snapctl("save", file := lab.dir / "terminating.db", "--endpoints", shop.member.endpoint)
    shop.restore("--from", file, code=5)
    compact(shop.member, shop.member.revision())
    shop.remove(SPACE)
    assert "use --from with a backup" in shop.restore(code=1).err
    shop.restore("--from", file)
    assert shop.member.items() == CONTENTS


def test_backups_and_revisions_select_their_state(lab, shop):
    archive = Archive(lab)
    archiver = archive.follow(shop.member)
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", shop.member.endpoint)
    revision = shop.delete()
    archive.reaches(shop.member.revision())
    archive.finish(archiver)
    assert "already marked" in shop.restore("--rev", revision + 1, code=5).err
    for flags in ["--from", file], ["--from", archive.address], ["--from", archive.address, "--rev", revision], ["--rev", revision]:
        shop.restore(*flags)
        assert shop.member.items() == CONTENTS
        shop.remove(*CONTENTS)
    shop.restore("--rev", revision - 1)
    assert REVOKED in shop.member.items()


def test_an_interrupted_restore_continues_and_overwrites_nothing(shop):
    shop.delete()
    written = {SPACE: CONTENTS[SPACE], ACCOUNT: stored("ServiceAccount", "default", uid="new"), WEB: CONTENTS[WEB]}
    for key, value in written.items():
        shop.member.put(key, value)
    shop.restore("--if-changed=refuse", code=5)
    shop.restore()
    assert shop.member.items() == CONTENTS | written


def test_the_dependents_of_a_recreated_owner_are_left_out(shop):
    shop.delete()
    shop.member.put(SPACE, stored("Namespace", "shop", "", uid="new"))
    shop.member.put(WEB, stored("Deployment", "web", uid="new"))
    assert "has lost its owner Deployment/web" in shop.restore(code=1).err
    assert set(shop.member.items()) == set(CONTENTS) - {REPLICAS, POD}


def test_the_latest_deletion_of_an_intact_namespace_counts(shop):
    first = shop.delete()
    shop.create().remove(TOY)
    shop.delete()
    shop.mark()
    shop.remove(SPACE)
    assert f"use --rev {first}" in shop.restore().err
    assert set(shop.member.items()) == set(CONTENTS) - {TOY}


def test_an_object_that_was_being_deleted_stays_deleted(shop):
    shop.mark(REPLICAS)
    shop.delete()
    assert shop.restore("-o", "json").json["marked"] == 2
    assert set(shop.member.items()) == set(CONTENTS) - {REPLICAS, POD}


def test_api_servers_with_other_prefixes_are_told_apart(shop):
    assert "no deletion" in shop.restore(code=1).err
    assert "found no namespace" in shop.undelete("--namespace=shoq", code=1).err
    other = Shop(shop.member, "/kubernetes.io").create()
    other.delete()
    assert "/kubernetes.io/namespaces/shop" in shop.restore("--dry-run").out
    shop.delete()
    assert SPACE in shop.restore(code=2).err
    shop.undelete("--namespace=/kubernetes.io/namespaces/shop")
    assert shop.member.items() == other.contents


def test_compressed_metadata_cannot_exhaust_the_memory(lab):
    member, plain = lab.member(TRUSS, *QUICK), stored("ConfigMap", "a" * (12 << 20), uid="a").encode().ljust(14 << 20)
    head, body = b"\0k8s\1", b"\x80\x80\x80\x07" + zlib.compress(plain)[2:-4]  # The varint is the length of `plain`.
    for number in range(6):
        member.put(f"/app/{number}", head + crc32c(head + body).to_bytes(4, "little") + body)
    member.call("kv/deleterange", key=b"/app/", range_end=b"/app0")
    assert "in parts" in snapctl("undelete", "--prefix=/app/", "--to", member.endpoint, code=5).err
    assert member.count() == 0
    snapctl("undelete", "--only=/app/0", "--to", member.endpoint)
    assert member.count() == 1


def test_the_mark_of_an_encrypted_namespace_is_inferred(lab):
    shop = Shop(lab.member(TRUSS, *QUICK), encrypted=True).create()
    revision = shop.mark() - 1
    shop.empty()
    assert "whether it is still terminating" in shop.restore(code=1).err
    shop.restore("--rev", revision, code=5)
    shop.remove(SPACE)
    assert "inferred" in shop.restore().err
    assert shop.member.items() == shop.contents


def test_a_prefix_never_reports_success_for_objects_that_are_deleted_again(shop):
    revision = shop.delete()
    result = shop.undelete(POD, code=1)
    assert "Kubernetes will delete it again" in result.err and f"{SPACE} does not exist" in result.err
    assert shop.member.items() == {POD: CONTENTS[POD]}
    assert f"marked {SPACE}" in shop.undelete(SPACE, "--rev", revision + 1, code=1).out
    assert "--namespace shop" in shop.undelete("--prefix=/registry/", f"--deleted-at={revision + 1}..{shop.member.revision()}").err
    assert shop.member.items() == CONTENTS


def test_one_object_that_would_be_deleted_again_stops_a_prefix_before_it_writes(shop):
    revision = shop.mark(SERVICE)
    shop.remove(POD, REPLICAS, SERVICE, TOY)
    selectors = f"--rev={revision}", "--prefix=/registry/example.com/"
    before = shop.member.items()
    for prefix, line in ("/registry/pods/", f"ownerless {POD}"), ("/registry/services/", f"marked {SERVICE}"):
        result = shop.undelete(*selectors, "--prefix", prefix, code=1)
        assert line in result.out and "nothing was written" in result.err and shop.member.items() == before
    shop.undelete(*selectors, "--prefix=/registry/pods/", "--prefix=/registry/replicasets/")
    assert set(shop.member.items()) == {*before, POD, REPLICAS, TOY}


def test_the_deletion_of_a_namespace_counts_as_one(shop):
    shop.delete()
    listed = shop.undelete("--prefix=/registry/", "-o", "json", code=5).json["deletions"]
    assert [(each["keyText"], each["keys"]) for each in listed] == [(REVOKED, 1), (SPACE, len(CONTENTS) + 1)]
    selectors = ["--prefix=/registry/namespaces/", "--prefix=/registry/example.com/", "--prefix=/registry/services/"]
    shop.undelete(*selectors)
    assert set(shop.member.items()) == {SPACE, TOY, SERVICE}
    shop.remove(TOY)
    shop.undelete(*selectors, code=5)


def test_repeated_selectors_add_up(lab, shop):
    snapctl("save", file := lab.dir / "backup.db", "--endpoints", shop.member.endpoint)
    selectors = ["--only", TOY, "--only", WEB, "--prefix=/registry/secrets/", "--prefix=/registry/services/", "--prefix=/registry/secrets/shop"]
    selected = sorted([WEB, TOY, SECRET, SERVICE])
    for source in file, shop.member.endpoint:
        assert snapctl("get", source, WEB, *selectors, "--keys-only").lines == selected
        assert sorted(change["keyText"] for change in snapctl("history", source, *selectors, "-o", "json").json_lines) == selected
    shop.remove(*list(CONTENTS)[1:])
    assert snapctl("diff", file, shop.member.endpoint, *selectors, "-o", "json", code=1).json["removed"] == 4
    for misplaced in file, shop.member.endpoint:
        shop.undelete(misplaced, *selectors, code=2)
    shop.undelete(*selectors, "--prefix=", "--only=", "--namespace=", f"--deleted-at=1..{shop.member.revision()}")
    assert set(shop.member.items()) == {*selected, SPACE, EVENT}
