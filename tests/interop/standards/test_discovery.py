import base64
import http.server
import json
import threading
import unittest
import urllib.parse

from subject import WORK, ours_alone, post, releases, serving, serving_tls, soon, start

ALONE = "--initial-cluster="


def make_token(registry):
    post(registry, "kv/put", key=base64.b64encode(b"/_etcd/registry/t/_config/size").decode(), value="MQ==")


@releases("3.6", "3.7")
class InACluster(unittest.TestCase):
    def test_https_alone_trusts_the_authorities_of_the_system(self):
        with serving_tls() as registry:
            make_token(registry)
            flags = ALONE, "--discovery-token=t", f"--discovery-endpoints=https://127.0.0.1:{registry.tls_port}"
            with serving(*flags, variables={"SSL_CERT_FILE": WORK + "/ca.pem"}):
                self.assertEqual(post(registry, "kv/range", key="AA==", range_end="AA==")["count"], "2")
            with start(*flags, variables={"SSL_CERT_FILE": WORK + "/sha1.pem"}) as distrustful:
                self.assertTrue(soon(lambda: "authority" in distrustful.text()), distrustful.text()[-1500:])

    def test_http_is_plain_beside_an_authority(self):
        with serving() as registry:
            make_token(registry)
            with serving(ALONE, "--discovery-token=t", "--discovery-endpoints=http://" + registry.endpoint,
                         f"--discovery-cacert={WORK}/ca.pem"):
                self.assertEqual(post(registry, "kv/range", key="AA==", range_end="AA==")["count"], "2")


class V2Service(http.server.BaseHTTPRequestHandler):
    """A cluster of one under /t. /far/ redirects to /near/ by a whole URL, and that to / by a path."""

    def answer(self, status, content, **fields):
        body = json.dumps(content).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(body), "X-Etcd-Index": 9, **fields}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        key, nodes = self.path.split("?")[0], self.server.nodes
        if key.startswith("/far/"):
            self.answer(301, {}, Location=f"http://{self.headers['Host']}/near{self.path[4:]}")
        elif key.startswith("/near/"):
            self.answer(307, {}, Location=self.path[5:])
        elif self.command == "GET":
            self.answer(200, {"node": {"value": "1"} if key.endswith("/size") else {"nodes": nodes}})
        elif nodes:
            self.answer(412, {"errorCode": 105, "message": "Key already exists"})
        else:
            nodes.append({"key": key, "value": urllib.parse.parse_qs(form)["value"][0], "createdIndex": 9})
            if not self.server.loses_answer:
                self.answer(201, {"node": nodes[0]})

    do_PUT = do_GET

    def log_message(self, *_):
        pass


@ours_alone
class ByTheV2Api(unittest.TestCase):
    def found(self, path, loses_answer, user=""):
        service = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), V2Service))
        service.nodes, service.loses_answer = [], loses_answer
        threading.Thread(target=service.serve_forever, daemon=True).start()
        self.addCleanup(service.shutdown)
        with serving(ALONE, f"--discovery=http://{user}127.0.0.1:{service.server_port}{path}") as founder:
            self.assertEqual([node["value"] for node in service.nodes], ["s1=" + founder.values["peer"]])
            return founder.text()

    def test_redirects_are_followed(self):
        self.found("/far/t", loses_answer=False)

    def test_a_registration_counts_whose_answer_was_lost(self):
        self.found("/t", loses_answer=True)

    def test_a_password_in_the_url_stays_out_of_the_log(self):
        self.assertNotIn("sesame", self.found("/t/", loses_answer=True, user="ann:sesame@"))
