"""The archive and the image have the names, programs, checksums and licences that etcd's tools rely on."""
import os
import shutil

import pytest

from deploy.artifacts import TRUSS_VERSION, Container, Image, built, unpack_archive
from harness import run
from harness.programs import ETCD_VERSIONS

pytestmark = [pytest.mark.long, pytest.mark.parametrize("release", ETCD_VERSIONS)]
TOOLS = ("walctl", "snapctl", "boltctl", "peerbench", "truss-snapctl", "truss-boltctl")


def assert_programs_and_licences(execute, documents, release):
    version = ETCD_VERSIONS[release]
    lines = execute("etcd", "--version").lines
    assert lines[0] == f"etcd Version: {version}" and f"Truss Version: {TRUSS_VERSION}" in lines
    for program in "etcdctl", "etcdutl":
        assert execute(program, "version").lines[0] == f"{program} version: {version}"
        assert "Apache License" in (documents / f"etcd-tools/go.etcd.io/etcd/{program}/v3/LICENSE").read_text()
    for program in TOOLS:
        assert TRUSS_VERSION in execute(program, "--version").out
    assert (documents / "truss/LICENSE").exists() and (documents / "truss/licences/libssl-dev").exists()


def test_the_checksums_cover_the_archive_and_the_image(release):
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=built(release).parent).lines
    assert {f"{built(release).name}: OK", f"{built(release, 'image.tar').name}: OK"} <= set(checked)


def test_the_archive(lab, release):
    top = unpack_archive(release, lab.dir)
    assert list(lab.dir.iterdir()) == [top]
    assert len(run("sha256sum", "--check", "SHA256SUMS", cwd=top).lines) == 3 + len(TOOLS)
    assert_programs_and_licences(lambda program, *words: run(top / program, *words), top / "share/doc", release)


@pytest.mark.isolated
def test_the_image(lab, release):
    image = Image(lab, release)
    assert image.process["args"] == ["/usr/local/bin/etcd"]
    assert os.stat(f"{image.root}{image.process['cwd']}").st_mode & 0o005 == 0o005
    assert_programs_and_licences(Container(image, 1000, {}).run, image.root / "usr/local/share/doc", release)

    (alone := lab.dir / "alone").mkdir()
    shutil.copy(image.root / "usr/local/bin/etcd", alone / "server", follow_symlinks=False)
    assert run("unshare", f"--root={alone}", "/server", "--version").lines[0] == f"etcd Version: {image.version}"
