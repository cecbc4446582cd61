"""Size flags, variables and config keys accept units."""
import pytest

from e2e.config.servers import Case, Server
from harness import boltctl, truss

QUOTA = "etcd_server_quota_backend_bytes"


@pytest.mark.parametrize("text, size", [("8GB", 8 * 10**9), ("2Gi", 2 << 30), ("0x4000000B", 0x4000000B), ("010000000000", 1 << 30)])
def test_a_flag(lab, text, size):
    assert lab.member(truss("3.6"), f"--quota-backend-bytes={text}").metrics()[QUOTA] == size


def test_a_variable(lab):
    assert lab.member(truss("3.6"), env={"ETCD_QUOTA_BACKEND_BYTES": "1.5GiB"}).metrics()[QUOTA] == 3 << 29


def test_a_config_key(lab):
    Server(lab, truss("3.6"), Case(config="quota-backend-bytes: 8GB")).process.wait_for_log('"quota-backend-bytes":8000000000')


@pytest.mark.parametrize("text", ["8GiG", "1.5", "-2Gi", "9999999TiB"])
def test_an_invalid_size_is_rejected(lab, text):
    process = Server(lab, truss("3.6"), Case(flags=[f"--quota-backend-bytes={text}"])).process
    assert process.wait() == 2 and f'invalid value "{text}" for flag -quota-backend-bytes' in process.log


def test_an_option_of_a_tool(lab):
    member = lab.member()
    member.stop()
    boltctl("compact", member.db, "--to", lab.dir / "copy.db", "--page-size=16Ki")
    assert int.from_bytes((lab.dir / "copy.db").read_bytes()[24:28], "little") == 16384
