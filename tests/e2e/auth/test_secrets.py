"""Passwords, their hashes and tokens appear in no log line, response or metric, nor in `walctl dump` without --raw."""
import pytest

from harness import Lab, b64, run, truss, walctl

ROOT, ALICE, CHANGED, WRONG = PASSWORDS = "pw-Qx7rootU", "pw-Qx7aliceU", "pw-Qx7changedU", "pw-Qx7wrongU"
HASH_PREFIXES = "$2a$04$", "$2a$10$"
DUMPS = ["dump", "dump --fields", "dump -o json", "dump --fields -o json"]


def use_secrets(member):
    """Sends requests that contain secrets, many of which fail. Returns the tokens and the text of the other responses."""
    def post(path, token, **body):
        return member.http(f"/v3/{path}", body, headers={"Authorization": token}).text

    setup = f"user add root:{ROOT}", "user grant-role root root", f"user add alice:{ALICE}", "auth enable"
    responses = [member.ctl(*command.split()).output for command in setup]
    root, alice = (member.call("auth/authenticate", name=name, password=password)["token"] for name, password in (("root", ROOT), ("alice", ALICE)))
    assert len(root) > 16
    return [root, alice, alice + "x"], "\n".join([
        *responses,
        member.ctl(f"--user=root:{ROOT}", "user", "passwd", "alice", "--interactive=false", stdin=CHANGED + "\n").output,
        member.ctl(f"--user=alice:{WRONG}", "get", "k", code=None).output,
        post("kv/range", alice + "x", key=b"k"), post("kv/range", alice, key=b"k"),
        post("auth/user/add", root, name="root", password=ROOT), post("auth/user/add", root, password=ROOT),
        member.http("/metrics").text, member.http("/debug/vars").text,
    ])


@pytest.fixture(scope="module", params=["3.4-simple", "3.6-simple", "3.6-jwt"])
def outputs(request):
    """The secrets, and everything that the member and walctl printed."""
    level, token_type = request.param.split("-")
    with Lab() as lab:
        key = lab.write("key", run("openssl", "genpkey", "-algorithm", "ed25519").out)
        member = lab.member(truss(level), "--log-level=debug", *[f"--auth-token=jwt,sign-method=EdDSA,priv-key={key}"] * (token_type == "jwt"))
        tokens, responses = use_secrets(member)
        member.stop()
        dumps = {form: walctl(*form.split(), member.data).output for form in DUMPS}
        return [*PASSWORDS, *HASH_PREFIXES, *tokens], {"log": member.log, "responses": responses, **dumps}


@pytest.mark.parametrize("place", ["log", "responses", *DUMPS])
def test_no_secret_is_shown(outputs, place):
    secrets, texts = outputs
    assert "auth" in texts[place].lower()
    # The last base64 digit depends on the bytes that follow the secret.
    forms = [form for secret in secrets for form in (secret, b64(secret).rstrip("=")[:-1])]
    assert [(form, line[:300]) for line in texts[place].split("\n") for form in forms if form in line] == []
