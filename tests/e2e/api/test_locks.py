"""The Lock and Election services grant, wait, proclaim and clean up as etcd's do."""
import json
import re
import select

from e2e.api.deadlines import until_deadline
from harness import wait_for
from harness.transcripts import HEADER_MASKS, PATCH_MASKS, Call, Step, comparison, request

LOCK, CAMPAIGN, OBSERVE = "/v3/lock/lock", "/v3/election/campaign", "/v3/election/observe"
B, E = {"name": b"b"}, {"name": b"e"}


def queued(name, count):
    def keys(session):
        return int(session.member.call("kv/range", key=f"{name}/".encode(), range_end=f"{name}0".encode()).get("count", 0))
    return Step(f"the queue of {name} has length {count}", lambda session: wait_for(lambda: keys(session) == count, f"{count} keys for {name}"))


def begin(name, path, body):
    return Step(f"{name} calls", lambda session: session.values.update({name: Call(session.member, path, body)}))


def finish(name):
    return Step(f"{name} gets its response", lambda session: session.values[name].finish())


def hang_up(name):
    return Step(f"{name} disconnects", lambda session: session.values[name].connection.close())


def campaign(session):
    output = Call(session.member, CAMPAIGN, E | {"value": b"one"}).finish()
    session.values["leader"] = json.loads(output.splitlines()[0])["leader"]
    return output


def as_leader(name, call, body, **changes):
    return Step(name, lambda session: Call(session.member, f"/v3/election/{call}", body | {"leader": session.values["leader"] | changes}).finish())


def observed(value):
    return Step(f"the observer sees {value}", lambda session: json.loads(session.values["observer"].response.readline())["result"]["kv"]["value"])


def observe_until_deadline(session):
    return re.findall(r'"value": ?"[^"]*"|[a-z ]*deadline[a-z ]*', until_deadline(session, OBSERVE, E))


LOCKS = [
    request(LOCK, {"name": b"a"}), request(LOCK, B | {"lease": "12345"}, name="a lock with an unknown lease"),
    request("/v3/lease/grant", {"ID": 0x7AB, "TTL": 600}),
    [request(LOCK, B | {"lease": str(0x7AB)}, name=name) for name in ("a lock with a lease", "the same lock again")],
    begin("quitter", LOCK, B), queued("b", 2), hang_up("quitter"), queued("b", 1),
    request(LOCK, B, {"Grpc-Timeout": "3S"}, name="a waiter reaches its deadline"), queued("b", 1),
    begin("waiter", LOCK, B), queued("b", 2), request("/v3/lock/unlock", {"key": b"b/7ab"}), finish("waiter"),
    request("/v3/lock/unlock", {}),
]
ELECTION = [
    Step("no leader", request("/v3/election/leader", E).action, "election: no leader"),
    begin("observer", OBSERVE, E), Step("campaign", campaign), observed("one"), request("/v3/election/leader", E),
    as_leader("proclaim", "proclaim", {"value": b"two"}), observed("two"),
    request("/v3/election/proclaim", {"value": b"two"}, name="proclaim without a leader key"),
    as_leader("proclaim with the wrong revision", "proclaim", {"value": b"two"}, rev="1"),
    begin("rival", CAMPAIGN, E | {"value": b"three"}), queued("e", 2), as_leader("resign", "resign", {}), finish("rival"), observed("three"),
    begin("quitter", CAMPAIGN, E | {"value": b"four"}), queued("e", 2), hang_up("quitter"), queued("e", 1),
    Step("an observer reaches its deadline", observe_until_deadline, "deadline"),
    Step("the first observer sees nothing more", lambda session: select.select([session.values["observer"].socket], [], [], 0)[0], r"^\[\]$"),
    hang_up("observer"),
]

test_same_as_etcd = comparison([LOCKS, ELECTION], masks=[*PATCH_MASKS, *HEADER_MASKS, (r'"(key|lease)":"[^"]*"', r'"\1":""')])
