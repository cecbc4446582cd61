"""No tool applies the uncommitted write of a deposed leader, even if the WAL record that replaced it is corrupt."""
import pytest

from e2e.repair.directories import QUICK, TORN_RECORD, DataDir, put_keys
from e2e.security.test_peer_routes import crc32c
from harness import ETCD, TRUSS, boltctl, snapctl, walctl
from harness.faults import flip_bit, overwrite

ENTRY, STATE = 2, 3


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*values):
    """Encodes numbers and bytes as consecutive protobuf fields, and omits None."""
    return b"".join(bytes([field << 3]) + varint(value) if isinstance(value, int) else bytes([field << 3 | 2]) + varint(len(value)) + value
                    for field, value in enumerate(values, 1) if value is not None)


def put(term, index, key):
    return ENTRY, message(0, term, index, message(index, None, None, message(key, b"value")))


def after_varint(data):
    return data[next((at + 1 for at, byte in enumerate(data) if byte < 128), 0):]


def with_records(segment, records):
    """Appends records to the bytes of a first WAL segment. Each record's CRC covers all payloads up to its own."""
    end, payloads = 0, b""
    while size := int.from_bytes(segment[end:end + 7], "little"):
        payloads += after_varint(after_varint(segment[end + 8:][3:size])[1:])
        end += 8 + size + -size % 8
    segment = segment[:end]
    for kind, payload in records:
        payloads += payload
        record = message(kind, crc32c(payloads), payload)
        padding = -len(record) % 8
        segment += len(record).to_bytes(7, "little") + bytes([padding and 128 | padding]) + record + bytes(padding)
    return segment + bytes(4096)


def deposed_leader(lab, replacements, kind=ETCD):
    """Returns a stopped member, its WAL segment, the segment's bytes, and the last index before three replaced entries."""
    member = lab.member(kind, *QUICK)
    put_keys(member, "key", 1, 3)
    member.stop()
    (member.data / "member/wal/last-sync").unlink(missing_ok=True)
    info = walctl("info", "-o", "json", member.data).json
    term, last = info["term"], info["lastIndex"]
    [wal] = member.wal_files
    segment = with_records(wal.read_bytes()[:1 << 16], [
        *(put(term, last + number, b"deposed") for number in (1, 2, 3)), (STATE, message(term + 1, 0, last)),
        *(put(term + 1, last + 1 + number, b"elected") for number in range(replacements)), (STATE, message(term + 1, 0, last + replacements))])
    wal.write_bytes(segment)
    return member, wal, segment, last


def apply_to_database(lab, member, segment):
    """Gives the member's database the entries that this WAL segment commits."""
    member.wal_files[0].write_bytes(segment)
    snapctl("cut", member.data, lab.dir / "applied.db")
    member.db.write_bytes((lab.dir / "applied.db").read_bytes()[:-32])  # A snapshot ends with its SHA-256 hash.


@pytest.mark.parametrize("replacements", [1, 3])
def test_a_replaced_write_stays_uncommitted(lab, replacements):
    member, wal, segment, last = deposed_leader(lab, replacements)
    boltctl("salvage", member.data, "--to", lab.dir / "control.db")
    assert b"elected" in (lab.dir / "control.db").read_bytes()

    wal.write_bytes(segment.replace(b"elected", b"dlected", 1))
    assert walctl("fsck", member.data, code=12).lines[1] == f"LOST {last + 1}..{last + 1}"
    walctl("repair", member.data, code=5)
    snapctl("cut", member.data, lab.dir / "cut.db", code=4)
    boltctl("salvage", member.data, "--to", lab.dir / "salvaged.db", code=1)
    contents = (lab.dir / "salvaged.db").read_bytes()
    assert b"key3" in contents and b"deposed" not in contents and not (lab.dir / "cut.db").exists()


def test_the_successors_of_a_replaced_write_stay_uncommitted(lab):
    member, wal, segment, _ = deposed_leader(lab, 1)
    apply_to_database(lab, member, segment)
    wal.write_bytes(segment.replace(b"elected", b"dlected", 1))
    snapctl("cut", member.data, lab.dir / "cut.db", code=4)
    boltctl("salvage", member.data, "--to", lab.dir / "salvaged.db", code=None)
    contents = (lab.dir / "salvaged.db").read_bytes()
    assert b"elected" in contents and b"deposed" not in contents and not (lab.dir / "cut.db").exists()
    walctl("repair", member.data, code=5)


@pytest.mark.parametrize("replacement", ["corrupt", "missing"])
def test_the_term_in_the_database_shows_a_replacement_whose_commit_is_not_in_the_wal(lab, replacement):
    """etcd applies an entry before it writes the new commit index to the WAL."""
    member, wal, deposed, last = deposed_leader(lab, 0, TRUSS)
    term = walctl("info", "-o", "json", member.data).json["term"]
    entry = message(0, term, last + 1)
    apply_to_database(lab, member, with_records(deposed, [(ENTRY, entry), (STATE, message(term, 0, last + 1))]))
    segment = with_records(deposed, [(ENTRY, entry), (STATE, message(term, 0, last))])
    wal.write_bytes(segment if replacement == "corrupt" else deposed)
    if replacement == "corrupt":
        flip_bit(wal, segment.rindex(entry) + len(entry) - 1)

    conflict = f"entry {last + 1} has term {term} in the database but term {term - 1} in the WAL"
    assert conflict in walctl("fsck", member.data, code=13).out
    walctl("repair", member.data, code=5)
    assert conflict in snapctl("cut", member.data, lab.dir / "cut.db", code=4).err and not (lab.dir / "cut.db").exists()
    assert conflict in boltctl("salvage", member.data, "--to", lab.dir / "salvaged.db", code=1).out


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=["without-term", "with-term"])
def test_a_torn_write_after_a_failed_election_replaces_no_entry(lab, kind):
    member, wal, segment, last = deposed_leader(lab, 0, kind)
    term = walctl("info", "-o", "json", member.data).json["term"]
    apply_to_database(lab, member, with_records(segment, [(STATE, message(term, 0, last + 3))]))
    wal.write_bytes(with_records(segment, [put(term - 1, last + 4, b"unapplied"), (STATE, message(term + 1, 0, last))]))
    overwrite(wal, DataDir(member.data).used_bytes(), TORN_RECORD)
    walctl("repair", member.data)
    assert walctl("info", "-o", "json", member.data).json["lastIndex"] == last + 4


def test_salvage_skips_the_writes_that_the_sync_record_shows_as_replaced(lab):
    member = lab.member(TRUSS, *QUICK)
    put_keys(member, "key", 1, 3)
    member.stop()
    info, [wal] = walctl("info", "-o", "json", member.data).json, member.wal_files
    database, segment = member.db.read_bytes(), wal.read_bytes()[:1 << 16]
    put_keys(member.start(), "later", 1, 5)
    member.stop()
    member.db.write_bytes(database)
    wal.write_bytes(with_records(segment, [put(info["term"], info["lastIndex"] + number, b"deposed") for number in (1, 2)]))
    boltctl("salvage", member.data, "--to", lab.dir / "salvaged.db", code=1)
    contents = (lab.dir / "salvaged.db").read_bytes()
    assert b"key3" in contents and b"deposed" not in contents
