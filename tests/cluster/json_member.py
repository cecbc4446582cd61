"""A member of either kind as a process, asked through its JSON gateway."""
import base64
import http.client
import json
import signal
import subprocess
import time
import urllib.request

# What a busy machine, a start or an election may bring about.
PASSING = ("timed out", "leader", "no answer", "proposal dropped", "connection", "not capable", "deadline")


def soon(condition, what):
    """Returns what `condition` gives once that is true."""
    until = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < until, f"waited in vain for {what}"
        time.sleep(0.02)
    return result


def passing(answer):
    return any(words in answer.get("error", "") for words in PASSING)


class Member:
    def __init__(self, name, command, folder, client_port, peer_port):
        self.name, self.command, self.port = name, command, client_port
        self.dir = f"{folder}/{name}"
        self.peer_url = f"http://127.0.0.1:{peer_port}"
        self.process = None

    def identity(self, cluster):
        """The flags that a start and a restore share."""
        return ["--name", self.name, "--data-dir", self.dir, "--initial-advertise-peer-urls", self.peer_url,
                "--initial-cluster", ",".join(f"{m.name}={m.peer_url}" for m in cluster)]

    def start(self, cluster):
        url = f"http://127.0.0.1:{self.port}"
        with open(self.dir + ".log", "ab") as log:
            self.process = subprocess.Popen(
                self.command + self.identity(cluster) +
                ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", self.peer_url],
                stdout=log, stderr=log)

    def stop(self, how=signal.SIGTERM):
        if self.process:
            self.process.send_signal(how)
            self.process.wait()

    def ask_once(self, path, request, token=None):
        """The answer, or {"error": text}. Bytes in `request` go as base64."""
        assert self.process.poll() is None, f"{self.name} has ended: {open(self.dir + '.log').read()[-1500:]}"
        body = json.dumps(request, default=lambda b: base64.b64encode(b).decode())
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            connection.request("POST", "/v3/" + path, body, {} if token is None else {"Authorization": token})
            response = connection.getresponse()
            answer = json.loads(response.read())
        except (OSError, ValueError, http.client.HTTPException) as error:
            return {"error": f"no answer: {error}"}
        finally:
            connection.close()
        return answer if response.status == 200 else {"error": answer["message"]}

    def hash_kv(self):
        """The hash and its revision, as peers ask for them."""
        request = urllib.request.Request(self.peer_url + "/members/hashkv", b'{"revision":0}', method="GET")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            answer = json.load(response)
        return answer["hash"], answer["header"]["revision"]

    def ask(self, path, request, token=None):
        """Asks again while what is in the way will pass."""
        def lasting():
            answer = self.ask_once(path, request, token)
            return None if passing(answer) else [answer]
        return soon(lasting, f"an answer of {self.name} to {path}")[0]
