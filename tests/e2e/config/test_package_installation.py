"""The package's installation script, in private mounts and with stand-ins for the commands that change the system."""
import socket
import subprocess

import pytest

from harness import SOURCE

STAND_IN = """#!/bin/sh
echo "$*" >>/run/calls
case "$*" in
  *is-active*) test -e /run/active ;;
  *is-enabled*) grep -q 'enable truss-member' /run/calls ;;
  *list-unit*) for pattern; do case $(cut -d ' ' -f 1 /run/units) in $pattern) cat /run/units ;; esac; done ;;
esac
"""
SIGNS_OF_ETCD = {
    "unit": "echo 'etcd.service disabled enabled' >/run/units",
    "unit before the first boot": "rmdir /run/systemd/system && echo 'etcd.service enabled enabled' >/run/units",
    "unit with another name": "mkdir -p /etc/systemd/system && echo 'ExecStart=/opt/bin/etcd --name a' >/etc/systemd/system/dcs.service",
    "static pod with another name": "mkdir -p /etc/kubernetes/manifests && echo ' image: k8s/etcd:3.6' >/etc/kubernetes/manifests/store.yaml",
    "Kubespray's settings": "touch /etc/etcd.env",
    "static pod": "mkdir -p /etc/kubernetes/manifests && touch /etc/kubernetes/manifests/etcd.yaml",
    "stopped static pod": "mkdir -p /etc/kubernetes/pki/etcd",
    "Debian's data": "mkdir -p /var/lib/etcd/default/member",
    "kubeadm's data": "mkdir -p /var/lib/etcd/member",
    "data that was moved aside": "mkdir -p /var/lib/etcd/member.old-1",
    "k3s": "mkdir -p /var/lib/rancher/k3s/server/db/etcd/member",
    "continued command": r"write /etc/systemd/system/dcs.service 'ExecStart=docker run \' '# Comment' '  --rm \' '  quay.io/coreos/etcd:v3.5'",
    "image in a variable": "write /etc/systemd/system/dcs.service Environment=IMAGE=etcd@sha256:0",
    "packaged unit": "write /usr/lib/systemd/system/dcs.service ExecStart=/usr/bin/etcd",
    "drop-in": "write /etc/systemd/system/dcs.service.d/run.conf ExecStart=/usr/bin/etcd",
    **{unit: f"write /run/units '{unit} disabled'" for unit in ("snap.k8s.etcd.service", "snap.microk8s.daemon-etcd.service")},
    **{path: f"write {path}" for path in ("/etc/default/etcd", "/etc/etcd/etcd.yml")},
    **{path: f"mkdir -p {path}/member" for path in ("/srv/etcd", "/var/lib/docker/volumes/a/_data")},
}
REINSTALLATION = f"sh '{SOURCE}/packaging/debian/preinst' install 0.5.0"

pytestmark = pytest.mark.isolated


def installation_calls(directory, setup, previous_version=""):
    for name in "systemctl", "deb-systemd-invoke", "adduser", "install":
        (directory / name).write_text(STAND_IN)
        (directory / name).chmod(0o755)
    script = f"""for path in /run /var/lib /srv /usr/lib/systemd /etc; do mount -n -t tmpfs tmpfs $path; done
        write() {{ file=$1; shift; mkdir -p "$(dirname "$file")"; printf '%s\\n' "$@" >"$file"; }}
        mkdir -p /run/systemd/system && touch /run/calls /run/units
        {setup}
        sh -s configure '{previous_version}' >&2
        cat /run/calls"""
    return subprocess.check_output(["unshare", "--mount", "sh", "-ec", script], env={"PATH": f"{directory}:/usr/bin:/bin"}, text=True,
                                   input=(SOURCE / "packaging/debian/postinst").read_text())


@pytest.mark.parametrize("sign", SIGNS_OF_ETCD)
def test_the_package_starts_nothing_beside_etcd(tmp_path, sign):
    assert "truss-member" not in installation_calls(tmp_path, SIGNS_OF_ETCD[sign])


def test_the_package_starts_nothing_if_the_client_port_is_in_use(tmp_path):
    with socket.create_server(("127.0.0.1", 2379)):
        assert "truss-member" not in installation_calls(tmp_path, "")


def test_the_package_starts_a_member_on_a_machine_without_etcd(tmp_path):
    assert "restart truss-member.service" in installation_calls(tmp_path, "").splitlines()


def test_an_upgrade_restarts_a_running_member_beside_old_etcd_data(tmp_path):
    setup = "mkdir -p /var/lib/etcd/member && systemctl enable truss-member && touch /run/active"
    assert "try-restart truss-member.service" in installation_calls(tmp_path, setup, "0.5.0").splitlines()


def test_an_upgrade_does_not_start_a_stopped_member_beside_etcd(tmp_path):
    calls = installation_calls(tmp_path, "mkdir -p /var/lib/etcd/member && systemctl enable truss-member", "0.5.0")
    assert not {"start", "restart"} & set(calls.split())


def test_an_upgrade_does_not_start_a_stopped_member(tmp_path):
    assert not {"start", "restart"} & set(installation_calls(tmp_path, "systemctl enable truss-member", "0.5.0").split())


def test_a_reinstallation_beside_etcd_disables_the_member(tmp_path):
    calls = installation_calls(tmp_path, f"systemctl enable truss-member; mkdir -p /var/lib/etcd/member; {REINSTALLATION}", "0.5.0")
    assert "disable truss-member" in calls and "start" not in calls


@pytest.mark.parametrize("state", ["enable", "disable"])
def test_a_reinstallation_without_etcd_starts_only_an_enabled_member(tmp_path, state):
    setup = f"""systemctl {state} truss-member; {REINSTALLATION}
        mkdir -p /var/lib/truss/member /usr/lib/systemd/system; cp '{SOURCE}'/packaging/*.service /usr/lib/systemd/system
        write /etc/systemd/system/truss-archive.service.d/to.conf 'ExecStart=snapctl archive --to /backups/etcd'
        write /etc/systemd/system/app.service ExecStart=/bin/app 'Description=An etcd client'
        write /run/units 'netcdf.service enabled'"""
    assert ("restart" in installation_calls(tmp_path, setup, "0.5.0").split()) == (state == "enable")
