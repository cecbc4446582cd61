"""The tools say what their columns mean, and leave out nothing that an operator needs."""
from e2e.repair.directories import QUICK
from e2e.tools.test_kubernetes_data import on_terminal
from harness import TRUSS, snapctl, walctl


def test_the_log_labels_its_columns_and_fits_a_terminal(lab):
    member, long_key = lab.member(TRUSS, *QUICK), "/" + "directory/" * 9 + "é" * 70
    revision = member.put("short", "1")
    member.put(long_key, "2")
    member.put("short", ignore_value=True)
    member.stop()
    titles, first, *rest = on_terminal("walctl", "log", member.data, "--no-progress").splitlines()
    entries = walctl("log", member.data, "-o", "json").json_lines
    assert titles == "LOG INDEX  REVISION  OPERATION"
    assert first.split() == [str(entries[0]["index"]), str(revision), "put", '"short"', "1", "B"]
    assert max(map(len, rest)) <= 80 and long_key in "".join(line.strip() for line in rest)
    piped = walctl("log", member.data).lines
    assert len(piped) == 3 and piped[2].endswith('\tput "short" (same value)')


def test_a_grant_shows_who_gave_what_to_whom(lab):
    member = lab.member(TRUSS, *QUICK)
    member.enable_auth()
    member.call("auth/user/add", name="eve", password="eve")
    member.call("auth/user/grant", user="eve", role="root")
    member.call("auth/role/add", name="reader")
    member.call("auth/role/grant", name="reader", perm={"permType": "READ", "key": b"a", "range_end": b"b"})
    text = walctl("dump", member.data).out
    assert 'auth_user_grant_role "eve" role "root" by "root"' in text
    assert 'auth_role_grant_permission "reader" read ["a", "b") by "root"' in text


def test_a_rollback_lists_the_keys_that_were_added_since(lab):
    member = lab.member(TRUSS, *QUICK)
    revision = member.put("/app/kept", "old")
    for key in "/app/kept", "/app/added", "/other":
        member.put(key, "new")
    undelete = ["undelete", "--prefix=/app/", "--endpoints", member.endpoint]
    assert snapctl(*undelete, f"--rev={revision}", "--if-changed=overwrite").lines[-2:] == [
        "added: 1 (not in the source; undelete leaves them in the cluster)", "  /app/added"]
    assert member.items() == {"/app/kept": "old", "/app/added": "new", "/other": "new"}
    report = snapctl(*undelete, f"--rev={revision}", "-o", "json").json
    assert report["added"] == 1 and report["addedKeys"][0]["keyText"] == "/app/added"
    member.call("kv/deleterange", key=b"/app/kept")
    assert "added" not in snapctl(*undelete, "-o", "json").json  # The history of deletions says nothing about other keys.
