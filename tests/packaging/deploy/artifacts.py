"""Finds the files that `scripts/image --as-etcd` has built, and runs programs of the image as a container runtime would."""
import json
import os
import platform
import re
import shutil

from harness import SOURCE, Unavailable, namespaces, run
from harness.programs import ETCD_VERSIONS

ARCH = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
TRUSS_VERSION = re.search(r"project\(truss VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())[1]


def built(release, suffix=f"linux-{ARCH}.tar.gz"):
    tag = f"v{ETCD_VERSIONS[release]}"
    path = SOURCE / "build/archives" / tag / f"truss-{TRUSS_VERSION}-etcd-{tag}-{suffix}"
    assert path.exists(), f"{path} is missing; run scripts/image --as-etcd {release} {ARCH}"
    return path


def unpack_archive(release, directory):
    """Returns the directory that tools expect an archive of etcd to unpack to."""
    run("tar", "-xf", built(release), "-C", directory)
    return directory / f"etcd-v{ETCD_VERSIONS[release]}-linux-{ARCH}"


class Image:
    """The image of one release, found by its tag and unpacked with skopeo and umoci."""

    def __init__(self, lab, release):
        if not (shutil.which("skopeo") and shutil.which("umoci") and os.getuid() == 0):
            raise Unavailable("images are unpacked by root, with skopeo and umoci")
        self.lab, self.version = lab, ETCD_VERSIONS[release]
        layout, bundle = lab.unique_path("layout"), lab.unique_path("bundle")
        run("skopeo", "copy", f"oci-archive:{built(release, 'image.tar')}:localhost/truss/etcd:v{self.version}", f"oci:{layout}:image")
        run("umoci", "unpack", "--image", f"{layout}:image", bundle)
        self.root, self.process = bundle / "rootfs", json.loads((bundle / "config.json").read_text())["process"]


class Container:
    """A read-only root of an image, with volumes that belong to `user`. It shares the network of the test, which must be isolated."""

    def __init__(self, image, user, volumes):
        self.image, self.user, self.root = image, user, image.lab.unique_path("root")
        for inside in *volumes, "/proc":
            os.makedirs(f"{image.root}{inside}", exist_ok=True)
        namespaces.configure(["mount", "--mkdir", "-o", "bind,ro", image.root, self.root])
        image.lab.defer(namespaces.configure, ["umount", "--recursive", "--lazy", self.root])
        namespaces.configure(["mount", "-t", "proc", "proc", f"{self.root}/proc"])
        for inside, outside in volumes.items():
            outside.mkdir(parents=True, exist_ok=True)
            run("chown", "-R", f"{user}:{user}", outside)
            namespaces.configure(["mount", "--bind", outside, f"{self.root}{inside}"])

    def _command(self, words):
        return [shutil.which("unshare"), f"--root={self.root}", f"--wd={self.image.process['cwd']}", f"--setuid={self.user}",
                f"--setgid={self.user}", *words]

    def run(self, *words, **options):
        return run(*self._command(words), env=self._variables(), **options)

    def spawn(self, *words, env=None):
        return self.image.lab.spawn(*self._command(words), env=self._variables() | (env or {}))

    def _variables(self):
        return {"SSL_CERT_FILE": None, "SSL_CERT_DIR": None} | dict(line.split("=", 1) for line in self.image.process["env"])
